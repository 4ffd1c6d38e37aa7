import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { openLmdbStore } from '../../index.ts'
import { checkMetaPages } from './meta.ts'

describe('the meta pages of a data file', () => {
  let directory: string
  let file: string
  let sound: Buffer

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'decree-meta-'))
    file = join(directory, 'data.mdb')
    const store = await openLmdbStore(directory)
    for (let counter = 1; counter <= 20; counter += 1) {
      await store.write([{ type: 'promised', ballot: { counter, node: '0123456789abcdef' } }])
      // The file must be valid even while the store is open, because a process can crash without closing the store.
      expect(look()).toBeNull()
    }
    await store.close()
    sound = readFileSync(file)
  })

  afterAll(() => rmSync(directory, { recursive: true }))

  function look(): string | null {
    const descriptor = openSync(file, 'r')
    try {
      return checkMetaPages(descriptor)
    } finally {
      closeSync(descriptor)
    }
  }

  function lookAt(bytes: Buffer): string | null {
    writeFileSync(file, bytes)
    return look()
  }

  it('are accepted in every state that lmdb leaves them in', () => {
    expect(lookAt(sound)).toBeNull()
    expect(lookAt(Buffer.alloc(0))).toBeNull()
  })

  const PLACES: readonly (readonly [what: string, at: number, length: number])[] = [
    ['the page type', 18, 2],
    ['the magic number', 24, 4],
    ['the version', 28, 4],
    ['the page size', 48, 4],
    ['the flags field of the free-page list', 52, 2],
    ['the commit number', 152, 8],
    ['the whole page', 0, 4096],
  ]

  // If the meta pages were not validated, each kind of damage would make lmdb crash or fall back to an older commit.
  it.each(PLACES)('are rejected if %s is damaged in either page', (_, at, length) => {
    for (const page of [0, 1]) {
      for (const damage of [Buffer.alloc(length), Buffer.alloc(length, 0xff), Buffer.alloc(length, 0xa5)]) {
        const bytes = Buffer.from(sound)
        damage.copy(bytes, page * 4096 + at)
        expect(lookAt(bytes)).toMatch(/corrupt|damaged|version|truncated/)
      }
    }
  })

  it('are rejected if the newer one contains invalid page numbers', () => {
    const newer = sound.readBigUInt64LE(152) > sound.readBigUInt64LE(4096 + 152) ? 0 : 4096
    const places = [
      [88, 0n],
      [88, 1_000_000n],
      [136, 1n],
      [136, BigInt(sound.length / 4096)],
      [144, 0n],
      [144, 2n ** 60n],
    ] as const
    for (const [at, value] of places) {
      const bytes = Buffer.from(sound)
      bytes.writeBigUInt64LE(value, newer + at)
      expect(lookAt(bytes)).toMatch(/damaged/)
    }
  })

  it('are rejected if the file is truncated', () => {
    expect(lookAt(sound.subarray(0, 100))).toBe('is truncated: it has only 100 bytes')
    expect(lookAt(sound.subarray(0, 5_000))).toBe('is truncated: it has only 5000 bytes')
    expect(lookAt(sound.subarray(0, 8_192))).toMatch(/^is truncated: it has only 8192 bytes, and page \d+ is missing$/)
  })
})
