import { createWriteStream, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { BEING_DELETED_EXPIRY } from '../../../lang/keys.ts'
import { openLocal } from '../../local.ts'
import { runClient } from '../../testing/run-client.ts'
import { encodeValue } from '../../value.ts'
import { writeBackup } from './backup.ts'
import { shiftExpiry } from './source.ts'

let directory: string
let file: string

/** Creates a backup that was taken midway through deleting `s/gone` and the keys that it owns. */
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'decree-half-deleted-'))
  file = join(directory, 'backup.gz')
  const entries = [
    { key: 'k/gone', owner: 's/gone' },
    { key: 'k/live', owner: 's/live' },
    { key: 's/gone', expiresMs: BEING_DELETED_EXPIRY },
    { key: 's/live' },
  ].map((entry) => ({
    value: encodeValue(1, ''),
    version: 0,
    slot: 1,
    revision: 1,
    created: 1,
    expiresMs: 0,
    owner: '',
    ...entry,
  }))
  const head = { cluster: 'c', slot: 1, revision: 1, timeMs: Date.now(), expires: true, tokens: false, tracked: true }
  const chunks = async function* () {
    yield { state: { ...head, entries: entries.length }, entries }
  }
  await writeBackup(chunks(), createWriteStream(file))
})

afterAll(() => rmSync(directory, { recursive: true }))

test.each([
  ['', ['k/live', 's/live']],
  ['k/', ['k/live']],
])('exporting %j from a backup skips a half-deleted owner and its keys', async (prefix, keys) => {
  const { stdout } = await runClient(['export', prefix, '--from', file])
  expect(stdout.match(/[ks]\/\w+/g)).toEqual(keys)
})

test('shifting expiry times neither changes nor creates a deletion marker', () => {
  const shifted = (expiresMs: number, ms: number) => shiftExpiry({ expiresMs }, ms).expiresMs
  expect([shifted(BEING_DELETED_EXPIRY, 500), shifted(BEING_DELETED_EXPIRY, -500), shifted(0, 500)]).toEqual([
    BEING_DELETED_EXPIRY,
    BEING_DELETED_EXPIRY,
    0,
  ])
  expect([shifted(100, 500), shifted(100, -500)]).toEqual([600, BEING_DELETED_EXPIRY + 1])
})

test.each([
  ['is absent', '', ['k/live', 's/live']],
  ['was created again', 'put "s/gone" 2;', ['k/live', 's/gone', 's/live']],
])('restoring a prefix skips the keys of a half-deleted owner that %s', async (name, program, keys) => {
  const data = join(directory, name)
  const run = async (text: string) => {
    await using db = await openLocal({ directory: data })
    return (await db.run(text)).value
  }
  await run(program)
  for (const prefix of ['s/', 'k/']) {
    expect(await runClient(['restore', file, prefix, '--directory', data])).toMatchObject({ status: 0 })
  }
  expect(await run('keys = []; for key, value in scan "" { keys += [key]; } return keys;')).toEqual(keys)
})
