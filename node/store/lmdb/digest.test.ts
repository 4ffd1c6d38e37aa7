import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { openDiskStore } from '../../index.ts'
import { hashOf, marks, merge } from '../../testing/conformance.ts'

describe('the digest that 0.2.0 leaves at shutdown', () => {
  let directory: string
  let digest: string
  let data: string

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'decree-digest-'))
    digest = join(directory, 'compacted.tmp', 'digest')
    data = join(directory, 'data.mdb')
    const store = await openDiskStore(directory)
    await store.write([merge(1, { entries: { a: 'A'.repeat(2_000_000) } }), marks(1)])
    await store.close()
    const file = readFileSync(data)
    const bytes = Buffer.alloc(16)
    bytes.writeUInt32LE(file.length, 0)
    bytes.writeUInt32LE(crc32(file), 8)
    bytes.writeUInt32LE(crc32(bytes.subarray(0, 12)), 12)
    mkdirSync(join(directory, 'compacted.tmp'))
    writeFileSync(digest, bytes)
  })

  afterEach(() => rmSync(directory, { recursive: true }))

  /** Changes one byte. */
  function damage(file: string, at: number): void {
    const bytes = readFileSync(file)
    bytes.writeUInt8(bytes.readUInt8(at) ^ 4, at)
    writeFileSync(file, bytes)
  }

  it('is removed once it has been verified', async () => {
    const store = await openDiskStore(directory)
    expect(existsSync(digest)).toBe(false)
    await store.close()
  })

  it('makes every open fail if the file changed after shutdown', async () => {
    damage(data, readFileSync(data).length - 5)
    for (let attempt = 0; attempt < 2; attempt += 1) {
      await expect(openDiskStore(directory)).rejects.toMatchObject({
        code: 'corrupt',
        message: `the data file in ${directory} is damaged: it has changed since the node was stopped.`,
      })
    }
  })

  it('is ignored if it is itself damaged', async () => {
    damage(digest, 9)
    const store = await openDiskStore(directory)
    expect(await hashOf(store)).toHaveLength(64)
    await store.close()
  })
})
