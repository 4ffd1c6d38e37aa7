import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from 'lmdb'
import { expect, it } from 'vitest'
import { openLocal } from '../../client/local.ts'
import { flipBits } from '../support/bit-flips.ts'
import { Random } from '../support/random.ts'

it('after a bit flip on disk, a restarted node either has every entry or rejects its data', async () => {
  const { sound, refused } = await flipBits(15, new Random(1))
  expect(sound).toBeGreaterThan(0)
  expect(refused).toBeGreaterThan(0)
})

const BINARY = { encoding: 'binary', keyEncoding: 'binary', overlappingSync: false } as const

it('a database that reads a damaged entry fails, and cannot be opened again', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-damaged-'))
  try {
    const first = await openLocal({ directory })
    await first.put('a', 'A')
    // We will corrupt `a` in the LMDB file. A second write forces `a` out of the log and into that file.
    await first.put('b', 'B')
    await first.close()
    // A clean shutdown leaves a digest of the data file in `compacted.tmp`. Remove the digest, as if the node had
    // crashed. Otherwise the node would detect the damage at startup, before we could read the entry.
    rmSync(join(directory, 'compacted.tmp'), { recursive: true })
    const root = open<Uint8Array, Uint8Array>({ path: directory, noSubdir: false, ...BINARY })
    await root.openDB<Uint8Array, Uint8Array>('entries', BINARY).put(Buffer.from('a'), Buffer.from('garbage'))
    await root.close()
    const db = await openLocal({ directory })
    expect(await db.get('b')).toBe('B')
    await expect(db.get('a', { timeoutMs: 1_000 })).rejects.toMatchObject({
      message: expect.stringContaining('the entry of "a"'),
    })
    await db.close()
    await expect(openLocal({ directory })).rejects.toMatchObject({
      code: 'internal',
      message: `The record of the entry of "a" in ${directory} is damaged: its checksum is wrong; restore a backup into a new directory.`,
    })
  } finally {
    rmSync(directory, { recursive: true })
  }
})
