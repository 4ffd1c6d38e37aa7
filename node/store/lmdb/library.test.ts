import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { LMDB_VERSION, readFresh } from './library.ts'

it('LMDB_VERSION matches package.json', () => {
  const { dependencies } = JSON.parse(readFileSync(new URL('../../../package.json', import.meta.url), 'utf8'))
  expect(LMDB_VERSION).toBe(dependencies.lmdb)
})

it('a read fails only if it leaves the buffer unchanged, whatever byte the value begins with', () => {
  for (let byte = 0; byte < 256; byte += 1) {
    const buffer = Object.assign(new Uint8Array(1), { isGlobal: true })
    for (const _ of ['a new buffer', 'a known buffer'])
      expect(readFresh('data', () => buffer.fill(byte))?.[0]).toBe(byte)
    expect(() => readFresh('data', () => buffer)).toThrow('loaded the package lmdb twice')
  }
})
