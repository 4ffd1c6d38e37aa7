import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { openLocalData } from '../../in-process/local-data.ts'
import type { Database } from '../../index.ts'
import { openLocal } from '../../local.ts'
import type { Request } from '../../program/requests.ts'
import { runClient } from '../../testing/run-client.ts'
import { saveBackup } from '../backup/backup.ts'
import { openBackup } from '../backup/reader.ts'
import { shiftExpiry } from '../backup/source.ts'
import { createBulkRequester } from './programs.ts'
import { restorePrefix } from './restore.ts'

const HOUR_MS = 3_600_000
/** Enough entries to span multiple scan pages and several write batches. */
const COUNT = 600

let place: string
let directory: string
let file: string

beforeEach(async () => {
  place = mkdtempSync(join(tmpdir(), 'decree-prefix-'))
  directory = join(place, 'data')
  file = join(place, 'b.gz')
  await change(async (db) => {
    await db.load(Array.from({ length: COUNT }, (_, n) => [`u/${String(n).padStart(4, '0')}`, { n }]))
    await db.load([
      ['t', 'before'],
      ['v', 'behind'],
    ])
    await db.put('u/session', 's', { ttlMs: HOUR_MS })
    await db.put('u/short', 's', { ttlMs: 1 })
  })
  await client('backup', file)
})

afterEach(() => rmSync(place, { recursive: true }))

async function change(act: (db: Database) => Promise<unknown>): Promise<void> {
  await using db = await openLocal({ directory })
  await act(db)
}

async function client(...args: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await runClient([...args, '--directory', directory])
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  return stdout
}

async function incomplete(...args: readonly string[]): Promise<string> {
  const { status, stdout } = await runClient([...args, '--directory', directory])
  expect(status).toBe(5)
  return stdout
}

const ENTRIES = `
  found = [];
  for key, value in scan $prefix { if key != "u/short" { found = append(found, [key, value, expires key]); } }
  return found;
`

/** Returns the entries under `prefix`. Omits the short-lived key `u/short`, which could be deleted at any moment. */
async function entries(prefix = ''): Promise<readonly (readonly [string, unknown, unknown])[]> {
  await using db = await openLocal({ directory })
  return (await db.run(ENTRIES, { prefix })).value as unknown as readonly (readonly [string, unknown, unknown])[]
}

test('restores a prefix with its expiry times, and leaves other keys unchanged', async () => {
  const before = await entries('u/')
  await change(async (db) => {
    await db.run('for key, value in scan "u/" limit 500 { delete key; }')
    await db.run('delete "u/session"; delete "t"; put "u/0550" "changed"; put "u/new" 1; put "v" "changed";')
  })
  const changed = await entries()
  expect(JSON.parse(await client('restore', file, 'u/', '--check', '--json'))).toMatchObject({
    ...{ status: 'done', missing: 501, different: 1, added: 1, written: 0 },
  })
  expect(await entries()).toEqual(changed)
  expect(await client('restore', file, 'u/')).toMatch(
    /^501 entries of "u\/" restored as of \S+Z; 1 entry different, 1 entry added since, and left as they are; --exact /,
  )
  expect(await entries()).toEqual([
    ...before.map((entry) => (entry[0] === 'u/0550' ? ['u/0550', 'changed', null] : entry)).slice(0, COUNT),
    ['u/new', 1, null],
    before.at(-1),
    ['v', 'changed', null],
  ])
  expect(await client('restore', file, 'u/', '--exact')).toMatch(
    /^2 entries of "u\/" restored, replaced or deleted as /,
  )
  expect(await entries('u/')).toEqual(before)
  expect(await client('restore', file, 'u/', '--exact')).toMatch(/^0 entries /)
  expect((await entries()).at(-1)).toEqual(['v', 'changed', null])
})

/** Returns the owner of each key that starts with `prefix`. */
async function owners(prefix: string): Promise<unknown> {
  await using db = await openLocal({ directory })
  const text = 'found = {}; for key, value in scan $prefix { found[key] = entry(key).owner; } return found;'
  return (await db.run(text, { prefix })).value
}

test('owned keys are restored with their owners, unless the owner is missing', async () => {
  // "s/a" comes before its owner "s/z" in the backup. The owners "kept" and "lost" are outside the restored prefix.
  await change((db) =>
    db.run(`
      put "s/z" 1; put "kept" 1; put "lost" 1;
      put "s/a" 1 ttl "s/z"; put "s/b" 1 ttl "kept"; put "s/c" 1 ttl "lost";`),
  )
  await client('backup', file)
  await change((db) => db.run('delete scan "s/"; delete "lost";'))
  const counts = { saved: 4, missing: 3, owned: 1 }
  expect(JSON.parse(await client('restore', file, 's/', '--check', '--json'))).toMatchObject({ ...counts, written: 0 })
  expect(await owners('s/')).toEqual({})
  expect(await incomplete('restore', file, 's/')).toMatch(
    /^3 entries of "s\/" restored [^;]*; 1 owned key cannot be restored/,
  )
  expect(await owners('s/')).toEqual({ 's/a': 's/z', 's/b': 'kept', 's/z': null })
})

test('keys that have expired with their owner do not make a restore incomplete', async () => {
  await change((db) => db.run('put "lease" 1 ttl 1h; put "s/a" 1 ttl "lease"; put "s/b" 1 ttl "lease";'))
  const data = await openLocalData(directory)
  const aged = async function* () {
    for await (const chunk of data.backup())
      yield { ...chunk, entries: chunk.entries.map((entry) => shiftExpiry(entry, -2 * HOUR_MS)) }
  }
  await saveBackup(aged(), file)
  await data.close()
  await change((db) => db.delete('lease'))
  const restored = await client('restore', file, 's/', '--exact', '--json')
  expect(JSON.parse(restored)).toMatchObject({ status: 'done', owned: 2, expired: 2 })
})

test('an exact restore corrects owners, and keeps an added key that still owns other keys', async () => {
  await change((db) => db.run('put "p/a" 1; put "p/b" 1 ttl "p/a"; put "p/c" 1;'))
  await client('backup', file)
  await change((db) =>
    db.run(`
      put "p/0" 1; put "p/b" 1 ttl "p/0"; put "p/c" 1 ttl "p/0"; put "p/d" 1 ttl "p/0";
      put "p/new" 1; put "q" 1 ttl "p/new";`),
  )
  expect(JSON.parse(await incomplete('restore', file, 'p/', '--exact', '--json'))).toMatchObject({
    ...{ different: 2, added: 3, written: 4, kept: 1, concurrent: 0, status: 'incomplete' },
  })
  expect(await owners('p/')).toEqual({ 'p/a': null, 'p/b': 'p/a', 'p/c': null, 'p/new': null })
  expect(await owners('q')).toEqual({ q: 'p/new' })
})

test('an exact restore requires confirmation to destroy entries if the backup may be the wrong one', async () => {
  const other = join(place, 'other')
  const restore = (...args: readonly string[]) => runClient(['restore', file, ...args, '--directory', other])
  {
    await using db = await openLocal({ directory: other })
    await db.run('put "t" "theirs"; put "t2" 1; put "w/1" 1;')
  }
  expect(await restore('t', '--exact')).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(
      /deletes 1 entry of "t" and replaces 1 entry, but the backup is from a different cl.*--yes/,
    ),
  })
  expect((await restore('t', '--check')).stdout).toContain('1 entry different, 1 entry added')
  expect(await restore('v', '--exact'), 'nothing is destroyed').toMatchObject({ status: 0 })
  expect((await restore('t', '--exact', '--yes')).stdout).toMatch(/^2 entries of "t" restored, replaced or deleted/)

  await change((db) => db.put('w/1', 1))
  const { stderr } = await runClient(['restore', file, 'w/', '--exact', '--directory', directory])
  expect(stderr).toContain('but the backup contains no entries with this prefix.')
  expect(await entries('w/')).toHaveLength(1)
})

test('reports that the backup has no entries under the prefix', async () => {
  expect(await client('restore', file, 'users/')).toMatch(/^nothing to restore: .* no entries of "users\/"/)
  expect(JSON.parse(await client('restore', file, 'users/', '--check', '--json'))).toMatchObject({ saved: 0 })
})

test('reports concurrent writes, and does not overwrite them', async () => {
  await change((db) => db.run('delete "u/0001"; delete "u/0002"; put "u/0003" "changed"; put "u/new" 1;'))
  const data = await openLocalData(directory)
  const session = await data.connect()
  const backup = await openBackup(file)
  const { request, driver } = createBulkRequester(session)
  const meddling: Request = async (program) => {
    if ('text' in program && program.text.includes('put key')) {
      const text = 'put "u/0001" "theirs"; put "u/0003" "theirs"; put "u/new" "theirs"; delete "u/0000";'
      await request({ text, parameters: [] })
    }
    return request(program)
  }
  const found = await restorePrefix({ request: meddling, driver, aheadMs: 0 }, backup, 'u/', { exact: true })
  await backup.close()
  session.close()
  await data.close()
  expect(found).toEqual({
    saved: expect.any(Number),
    missing: 2,
    different: 1,
    added: 1,
    owned: 0,
    written: 1,
    kept: 0,
    concurrent: 4,
    expired: 0,
  })
  const values = new Map((await entries('u/')).map(([key, value]) => [key, value]))
  expect(['u/0001', 'u/0002', 'u/0003', 'u/new'].map((key) => values.get(key))).toEqual([
    ...['theirs', { n: 2 }, 'theirs', 'theirs'],
  ])
})

test('uses cluster time, not the local clock, to decide which entries have expired', async () => {
  await change((db) => db.delete('u/session'))
  const data = await openLocalData(directory)
  const session = await data.connect()
  const backup = await openBackup(file)
  const { request, driver } = createBulkRequester(session)
  const late: Request = (program) =>
    request(
      'text' in program ? { ...program, text: program.text.replace('return now()', 'return now() + 2h') } : program,
    )
  const check = (by: Request) => restorePrefix({ request: by, driver, aheadMs: 0 }, backup, 'u/', { check: true })
  const now = await check(request)
  const then = await check(late)
  await backup.close()
  session.close()
  await data.close()
  expect([now.missing, then.missing]).toEqual([1, 0])
})

test('exports a backup as JSON lines or CSV without a cluster', async () => {
  const { status, stdout, stderr } = await runClient(['export', 'u/', '--from', file])
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  const lines = stdout.split('\n').filter((line) => !line.includes('short'))
  expect(lines).toHaveLength(COUNT + 2)
  expect(lines[0]).toBe('{"key":"u/0000","value":{"n":0}}')
  expect(JSON.parse(lines[COUNT] ?? '')).toEqual({ key: 'u/session', value: 's', $expires: expect.any(Number) })
  const table = await runClient(['export', 'u/00', '--from', file, '--format', 'csv', '--columns', 'n'])
  expect(table.stdout.split('\n').slice(0, 3)).toEqual(['key,n', 'u/0000,0', 'u/0001,1'])
  const sessions = await runClient(['export', 'u/s', '--from', file, '--format', 'csv'])
  expect(sessions.stdout).toMatch(/^key,value,\$expires\nu\/session,s,\d{4}-/)
})

test('rejects invalid usage before writing anything', async () => {
  const rejected = await runClient(['restore', file, '', '--exact', '--directory', directory])
  expect(rejected).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/cannot overwrite an entire live cluster; specify a pre/),
  })
  writeFileSync(file, 'letter')
  expect((await runClient(['restore', file, 'u/', '--directory', directory])).stderr).toMatch(/is not a backup/)
  expect((await runClient(['export', '--from', file])).stderr).toMatch(/is not a backup/)
  for (const args of [
    ['restore', file, '--check'],
    ['restore', file, 'u/', '--check', '--exact'],
    ['restore', file, 'u/', '--undo'],
    ['export', '--from', file, '--server-ip', '127.0.0.1'],
  ]) {
    await expect(runClient(args), args.join(' ')).rejects.toThrow(/^--/)
  }
})
