import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { openLocal } from '../../client/local.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { withTables } from '../../node/store/testing/damage.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster, withCluster } from '../support/cluster.ts'
import { CLIENT, fatalErrorOf } from '../support/commands.ts'
import { connect, PATIENT } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'

const MODULE = `module shop;
key user("user", id: int): {mail: string};
unique index byMail of user(mail);
export program add(ids: [int], mail: string) { for id in ids { put user(id) {mail: mail + str(id % 5000)}; } }`

const place = mkdtempSync(join(tmpdir(), 'decree-directory-restore-'))
const backup = join(place, 'backup.gz')
const tokenFile = join(place, 'token')
let token = ''

async function client(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await runClient(args)
  expect(status, stderr).toBe(0)
  return stdout
}

beforeAll(() =>
  withCluster(
    [],
    async ({ addresses }, db) => {
      await administer(addresses).modules.deploy(MODULE, PATIENT)
      for (let first = 0; first < 1_500; first += 300)
        await db.call('shop.add', { ids: Array.from({ length: 300 }, (_, n) => first + n), mail: 'm' })
      await db.run('put "a" 1; put "lease" 1 ttl 1h; put "owned" 1 ttl "lease";')
      await db.put('a', 'x'.repeat(100_000))
      for (let n = 0; n < 20; n += 1) await db.put(`${n}`.padEnd(1_024, '~'), n)
      token = (await client('--server-ip', addresses.join(), 'token', 'add', 'ops', '--admin')).trim()
      writeFileSync(tokenFile, token)
      await client('--server-ip', addresses.join(), '--token-file', tokenFile, 'backup', backup)
    },
    1,
  ),
)

afterAll(() => rmSync(place, { recursive: true }))

function contentOf(file: string) {
  const [head, ...entries] = String(gunzipSync(readFileSync(file)))
    .split('\n')
    .slice(0, -2)
    .map((line) => JSON.parse(line))
  return { head, tokens: entries.shift(), entries }
}

it('restores the same state as a running node does', async () => {
  const direct = join(place, 'direct')
  const replicated = join(place, 'replicated')
  const original = contentOf(backup)
  await (await openLocal({ directory: replicated })).close()
  for (const directory of [direct, replicated]) {
    await client('restore', backup, '--directory', directory)
    expect(await withTables(directory, (tables) => tables.count('expiries'))).toBe(3)
    await client('backup', `${directory}.gz`, '--directory', directory)
    const { head, tokens, entries } = contentOf(`${directory}.gz`)
    const { cluster, revision, format } = original.head
    expect(entries).toEqual(original.entries)
    expect(tokens).toMatchObject({ key: '\0access', value: original.tokens.value })
    expect(head).toMatchObject({ format, restoredFrom: { cluster, revision } })
    expect(head.cluster).not.toBe(cluster)
    expect(tokens.revision).toBeGreaterThan(revision + 1e9)
  }
})

it('a node that joins receives the entries, tokens, indexes and owners, and can serve them alone', async () => {
  await using cluster = new ProcessCluster(await freeAddresses(2), () => ({ prefix: [], options: [] }))
  const [first = '', second = ''] = cluster.addresses
  await client('restore', backup, '--directory', cluster.dataDirectory(first))
  const asFounder = ['--my-ip', first, '--node-ips', first, second, '--data-dir', cluster.dataDirectory(first)]
  expect(await fatalErrorOf(asFounder)).toContain('a new cluster of one node')
  cluster.start(first, { nodeIps: [first] })
  cluster.start(second, { options: ['--join'] })
  const asAdmin = ['--server-ip', cluster.addresses.join(), '--token-file', tokenFile]
  await waitFor('the first node to be removed', () => client(...asAdmin, 'member', 'remove', first, '--yes'))
  await expect(connect([second]).then((db) => db.get('a').finally(() => db.close()))).rejects.toMatchObject({
    code: 'not_allowed',
  })
  await using db = await connect({ servers: [second], token })
  expect(await db.count('user/')).toBe(1_500)
  await expect(db.call('shop.add', { ids: [5_001], mail: 'm' })).rejects.toThrow('byMail')
  await db.delete('lease')
  expect(await db.get('owned')).toBeNull()
  for await (const batch of db.watch('a', { after: BigInt(contentOf(backup).head.revision) })) {
    expect(batch.reset).toBe(true)
    break
  }
})

it('an interrupted restore leaves nothing to serve, and can be repeated or undone', async () => {
  const directory = join(place, 'interrupted')
  const undone = join(place, 'undone')
  const staging = join(directory, 'restoring.tmp')
  // The process kills itself when all files except the data file are in place.
  const hook = `import fs from "node:fs"; import { syncBuiltinESMExports } from "node:module"; const { renameSync } = fs;
    fs.renameSync = (from, to) => to === ${JSON.stringify(join(directory, 'data.mdb'))} ? process.kill(process.pid, 9) : renameSync(from, to);
    syncBuiltinESMExports()`
  const args = [
    `--import=data:text/javascript,${encodeURIComponent(hook)}`,
    CLIENT,
    'restore',
    backup,
    '--directory',
    directory,
  ]
  expect(await once(spawn(process.execPath, args, { stdio: 'ignore' }), 'exit')).toEqual([null, 'SIGKILL'])
  await expect(openLocal({ directory })).rejects.toThrow('has not finished; repeat it')
  cpSync(directory, undone, { recursive: true })
  await client('restore', '--undo', '--directory', undone)
  expect(readdirSync(undone)).toEqual([])
  await client('restore', backup, '--directory', directory)
  expect(existsSync(staging)).toBe(false)
  await client('backup', `${directory}.gz`, '--directory', directory)
  expect(contentOf(`${directory}.gz`).entries).toEqual(contentOf(backup).entries)
})

it('leaves a directory with other files alone, and lets no node start after a restore that has failed at the outset', async () => {
  const before = readdirSync(place)
  const foreign = await runClient(['restore', backup, '--directory', place])
  expect(foreign).toMatchObject({ status: 1, stderr: expect.stringContaining('do not belong to Decree') })
  expect(readdirSync(place)).toEqual(before)
  const restore = async (argument: string) =>
    (await runClient(['restore', argument, '--directory', join(place, 'new')])).status
  expect(await restore(`${backup}.typo`)).toBe(1)
  await expect(openLocal({ directory: join(place, 'new') })).rejects.toThrow('has not finished')
  expect([await restore('--undo'), await restore('--undo')]).toEqual([0, 1])
  expect(readdirSync(join(place, 'new'))).toEqual([])
})
