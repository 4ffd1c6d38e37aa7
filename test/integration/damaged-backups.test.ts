import {
  cpSync,
  createWriteStream,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { saveBackup } from '../../client/admin/backup/backup.ts'
import { receiveBackup } from '../../client/admin/backup/source.ts'
import { administer } from '../../client/admin.ts'
import { openLocalData } from '../../client/in-process/local-data.ts'
import type { Database } from '../../client/index.ts'
import { openLocal } from '../../client/local.ts'
import { startServer } from '../../client/server.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { ACCESS_KEY } from '../../node/access/index.ts'
import { FULL_MODULE_PREFIX } from '../../node/codec/modules.ts'
import { changeFile, damageEntry, destroyBlockWith, flipBitIn } from '../../node/store/testing/damage.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'
import { connect } from '../support/patience.ts'

const root = mkdtempSync(join(tmpdir(), 'decree-salvage-'))
const crashed = join(root, 'crashed')
const file = join(root, 'backup.gz')
const newDirectory = () => mkdtempSync(join(root, 'data-'))
const STORED = { a: 'first value', big: 'x'.repeat(20_000), lease: 'owner value', owned: 'o' }
const LATEST = { ...STORED, logged: 'logged value', last: 'last value' }

async function start(dataDir = newDirectory(), address?: string) {
  const [myIp = ''] = address === undefined ? await freeAddresses(1) : [address]
  const server = await startServer({ myIp, nodeIps: [myIp], dataDir, logLevel: 'silent' })
  const db = await connect(server.address)
  const stop = () => db.close().then(() => server.stop())
  return { address: server.address, db, admin: administer(server.address), dataDir, stop }
}

/** Starts a node whose tables contain `STORED`. */
async function startFilled() {
  const node = await start()
  await node.db.load([...Object.entries(STORED), ['gone', 1]])
  await node.admin.backup(file)
  await node.db.run('put "owned" "o" ttl "lease"; delete "gone";')
  await node.admin.backup(file)
  return node
}

/** Restarts a node after marking some of its entries as lost. */
async function restartWithout(node: Awaited<ReturnType<typeof start>>, ...keys: string[]) {
  await node.stop()
  for (const key of keys) await damageEntry(node.dataDir, key, 'lose')
  const restarted = await start(node.dataDir, node.address)
  onTestFinished(restarted.stop)
  return restarted
}

async function restore(): Promise<Database> {
  const directory = newDirectory()
  expect(await runClient(['restore', file, '--directory', directory])).toMatchObject({ status: 0 })
  const db = await openLocal({ directory })
  onTestFinished(() => db.close())
  return db
}

async function contentOf(db: Database) {
  const found: Record<string, unknown> = {}
  for await (const { key, value } of db.scan('')) found[key] = value
  return found
}

const salvage = (directory: string) => runClient(['backup', '--skip-damaged', '--directory', directory, file])

beforeAll(async () => {
  const node = await startFilled()
  await node.db.put('logged', LATEST.logged)
  await node.db.put('last', LATEST.last)
  cpSync(node.dataDir, crashed, { recursive: true, filter: (path) => !path.includes('held-by-') })
  await node.stop()
})

afterAll(() => rmSync(root, { recursive: true }))

it('--skip-damaged lists a damaged owner and module, and saves the rest', async () => {
  const node = await startFilled()
  await node.admin.modules.deploy('module shop; export program one() { return "module text"; }')
  const backup = (...args: string[]) => runClient(['--server-ip', node.address, 'backup', file, ...args])
  expect(await backup('--skip-damaged')).toMatchObject({ status: 0 })
  await restartWithout(node, 'lease', `${FULL_MODULE_PREFIX}shop`)
  expect(await backup()).toMatchObject({ status: 1, stderr: expect.stringMatching(/the entry of .*--skip-damaged/) })
  const { status, stdout } = await backup('--skip-damaged')
  expect(stdout).toMatch(/skipped: "lease".*module "shop".*owned by "lease".*lacks 3 entries/s)
  expect(status).toBe(5)
  const db = await restore()
  expect(await contentOf(db)).toEqual({ ...STORED, lease: undefined })
  await db.put('lease', 1)
  await db.delete('lease')
  expect(await db.get('owned')).toBe(null)
})

it.each([false, true])('a stream gets a complete backup from the sound node (skipDamaged: %s)', async (skipDamaged) => {
  const nodes = [await restartWithout(await startFilled(), 'a'), await startFilled()] as const
  onTestFinished(nodes[1].stop)
  const addresses = nodes.map(({ address }) => address)
  const pieces = receiveBackup(
    { servers: addresses, credentials: PLAIN_CREDENTIALS },
    { addresses, revision: 0, skipDamaged },
  )
  expect(await saveBackup(pieces, createWriteStream(file))).toMatchObject({ entries: 4 })
})

it('a directory is read only once its node has stopped, and skipped tokens cause a warning', async () => {
  const node = await startFilled()
  const { secret } = await node.admin.tokens.add({ name: 'operator', admin: true })
  // A backup moves the token into the tables.
  await administer({ servers: [node.address], token: secret }).backup(file)
  expect(await salvage(node.dataDir)).toMatchObject({ status: 1, stderr: expect.stringContaining('in use') })
  await node.stop()
  await damageEntry(node.dataDir, ACCESS_KEY, 'lose')
  expect(await salvage(node.dataDir)).toMatchObject({ status: 5, stdout: expect.stringContaining('every client') })
})

const WITHOUT_LAST = { ...LATEST, last: undefined }
const inLog = (change: (bytes: Buffer) => unknown) => (directory: string) =>
  changeFile(join(directory, 'journal-1'), change)
const cutLog = (directory: string) => {
  const path = join(directory, 'journal-1')
  truncateSync(path, readFileSync(path).indexOf('last value'))
}
const without = (pattern: RegExp) => (directory: string) => {
  for (const name of readdirSync(directory)) if (pattern.test(name)) rmSync(join(directory, name))
}

it.each<[string, (directory: string) => unknown, number, object]>([
  ['no damage', () => undefined, 0, LATEST],
  ['a flipped bit', (directory) => flipBitIn(directory, 'xxxx'), 0, LATEST],
  ['a lost state', (directory) => destroyBlockWith(directory, 'state'), 5, LATEST],
  ['no lists', without(/^list-/), 5, LATEST],
  ['no sorted files', without(/^sorted-/), 5, LATEST],
  ['no log header', inLog((bytes) => bytes.fill(0, 0, 4096)), 5, LATEST],
  ['a lost log tail', inLog((bytes) => bytes.fill(0, bytes.indexOf('last value'))), 5, WITHOUT_LAST],
  ['a truncated log', cutLog, 5, WITHOUT_LAST],
])('a directory with %s is saved without being modified', async (_, damage, status, expected) => {
  const directory = newDirectory()
  cpSync(crashed, directory, { recursive: true })
  damage(directory)
  writeFileSync(join(directory, 'damage-found'), 'The data is damaged.')
  const files = () => readdirSync(directory).map((each) => [each, readFileSync(join(directory, each), 'latin1')])
  const before = files()
  expect(await salvage(directory)).toMatchObject({ status, stderr: '' })
  expect(files()).toEqual(before)
  expect(await contentOf(await restore())).toEqual(expected)
})

it('a node rejects a 17th concurrent backup until another one finishes', async () => {
  const data = await openLocalData(newDirectory())
  onTestFinished(data.close)
  const backups = Array.from({ length: 16 }, () => data.backup())
  await Promise.all(backups.map((backup) => backup.next()))
  await expect(data.backup().next()).rejects.toThrow('16 backups are already in progress')
  await backups[0]!.return(undefined)
  expect(await saveBackup(data.backup(), file)).toMatchObject({ entries: 0 })
})
