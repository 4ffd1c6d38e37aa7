import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import type { Database } from '../../client/index.ts'
import { openLocal } from '../../client/local.ts'
import { damageEntry } from '../../node/store/testing/damage.ts'
import { flipBits } from '../support/bit-flips.ts'
import { Random } from '../support/random.ts'
import { waitFor } from '../support/wait.ts'

it('after a bit flip on disk, a restarted node has every entry', async () => {
  expect(await flipBits(15, new Random(1))).toBe(15)
})

/** Runs `program` in a new database, and reopens the database after marking the entries of `keys` as lost. */
async function openDamaged(program: string, keys: readonly string[]): Promise<Database> {
  const directory = mkdtempSync(join(tmpdir(), 'decree-damaged-'))
  const first = await openLocal({ directory })
  await first.run(program)
  // A second write forces the entries out of the log and into the tables.
  await first.put('other', 'intact')
  await first.close()
  for (const key of keys) await damageEntry(directory, key, 'lose')
  const db = await openLocal({ directory, timeoutMs: 30_000 })
  onTestFinished(() => db.close().then(() => rmSync(directory, { recursive: true })))
  return db
}

it('a single node names a damaged key, and lets a program overwrite or delete it', async () => {
  const db = await openDamaged('put "a" 1000; put "b" 2;', ['a', 'b'])
  const failure = {
    code: 'internal',
    outcome: 'none',
    message: expect.stringMatching(/the entry of "a" .* is damaged/),
  }
  for (const program of ['get "a";', 'put "a" (get "a" ?? 0) + 10;', 'return scan "";']) {
    await expect(db.run(program)).rejects.toMatchObject(failure)
  }
  expect(await db.get('other')).toBe('intact')
  await db.run('put "a" 1; delete "b";')
  expect((await db.run('return scan "";')).value).toEqual([
    ['a', 1],
    ['other', 'intact'],
  ])
})

it('a damaged key does not keep its owner or other keys from expiring', async () => {
  const db = await openDamaged('put "a" 1 ttl 3000; put "b" 2 ttl 3001; put "c" 3 ttl "b";', ['a', 'c'])
  await waitFor('b to expire', async () => (await db.get('b')) === null, 50_000)
  await expect(db.get('a')).rejects.toThrow('damaged')
})
