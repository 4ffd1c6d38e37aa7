import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { openLmdbStore } from '../index.ts'
import { hashOf, marks, merge } from '../testing/conformance.ts'

describe('the digest of a data file', () => {
  let directory: string
  let digest: string
  let data: string

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'decree-digest-'))
    digest = join(directory, 'compacted.tmp', 'digest')
    data = join(directory, 'data.mdb')
    const store = await openLmdbStore(directory)
    await store.write([merge(1, { entries: { a: 'A'.repeat(2_000_000) } }), marks(1)])
    await store.close()
  })

  afterEach(() => rmSync(directory, { recursive: true }))

  /** Changes one byte. */
  function damage(file: string, at: number): void {
    const bytes = readFileSync(file)
    bytes.writeUInt8(bytes.readUInt8(at) ^ 4, at)
    writeFileSync(file, bytes)
  }

  it('exists only while the store is closed', async () => {
    expect(existsSync(digest)).toBe(true)
    const store = await openLmdbStore(directory)
    expect(existsSync(digest)).toBe(false)
    await store.close()
    expect(existsSync(digest)).toBe(true)
  })

  it('makes every open fail if the file changed after shutdown', async () => {
    damage(data, readFileSync(data).length - 5)
    for (let attempt = 0; attempt < 2; attempt += 1) {
      await expect(openLmdbStore(directory)).rejects.toMatchObject({
        code: 'corrupt',
        message: `The data file in ${directory} is damaged: it has changed since the node was stopped.`,
      })
    }
  })

  it('is ignored if it is itself damaged', async () => {
    damage(digest, 9)
    const store = await openLmdbStore(directory)
    expect(await hashOf(store)).toHaveLength(64)
    await store.close()
  })

  it('is not written if the log contains writes that were not checkpointed', async () => {
    const store = await openLmdbStore(directory, { checkpointsOnClose: false })
    await store.write([merge(2, { entries: { b: 'B' } }), marks(2)])
    await store.close()
    expect(existsSync(digest)).toBe(false)
  })
})
