import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { ROOT, runOrThrow } from './project.ts'

const directory = mkdtempSync(join(tmpdir(), 'decree-keyv-'))

afterAll(() => rmSync(directory, { recursive: true, force: true }))

/**
 * A script that exercises the adapter with Keyv 6, which the test installs separately. Keyv 6 cannot be a dependency,
 * because it requires a newer Node.js version than Decree does.
 */
const SCRIPT = `
import { Keyv } from 'keyv'
import { KeyvDecree } from '${ROOT}/dist/package/keyv.js'
import { openLocal } from '${ROOT}/dist/package/local.js'

const db = await openLocal()
const open = (namespace) => new Keyv({ store: new KeyvDecree(db), namespace, throwOnErrors: true })
const [users, others] = [open('users'), open('users/others')]
await others.set('ann', 0)
await users.set('ann', { letters: 3 }, 60_000)
await users.setMany([{ key: 'ben', value: 4, ttl: 1 }, { key: 'cleo', value: 5 }])
while (await users.has('ben')) await new Promise(setImmediate)
const entries = []
for await (const entry of users.iterator()) entries.push(entry)
const read = await users.getMany(['cleo', 'ben'])
const deleted = [await users.delete('cleo'), await users.delete('cleo')]
await users.set('x'.repeat(2_000), 6, 1e13)
const long = await users.get('x'.repeat(2_000))
const deletedMany = await users.deleteMany(['nobody', 'ann'])
await users.clear()
const stored = []
for await (const { key } of db.scan('')) stored.push(key)
console.log(JSON.stringify({ entries, read, deleted, long, deletedMany, stored, left: [await users.get('ann') ?? null, await others.get('ann')] }))
await db.close()
`

test('the Keyv adapter works with Keyv 6', async () => {
  await runOrThrow(directory, ['npm', 'install', '--prefer-offline', '--no-audit', '--no-fund', 'keyv@6.1.0'])
  const output = await runOrThrow(directory, [process.execPath, '--input-type=module', '--eval', SCRIPT])
  expect(JSON.parse(output)).toEqual({
    entries: [
      ['ann', { letters: 3 }],
      ['cleo', 5],
    ],
    read: [5, null],
    deleted: [true, false],
    long: 6,
    deletedMany: [false, true],
    // This key format must not change, because released versions already store entries with it.
    stored: ['keyv/users/others::ann'],
    left: [null, 0],
  })
})
