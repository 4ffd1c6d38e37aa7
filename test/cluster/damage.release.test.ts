import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { ACCESS_KEY } from '../../node/access/index.ts'
import { changeFile, changeTable, damageEntry, flipBitIn } from '../../node/store/testing/damage.ts'
import { flipBits } from '../support/bit-flips.ts'
import { type ProcessCluster, withCluster } from '../support/cluster.ts'
import { fatalErrorOf } from '../support/commands.ts'
import { Load } from '../support/load.ts'
import { connect } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { commonState, leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const SEED = 20
const FLIPS = rounds(500, 30)
const FLIPS_MS = 900_000
/** On a busy machine, a node can take longer to start than a call's default timeout. */
const AFTER_START = { timeoutMs: 30_000 }

it(
  `after each of ${FLIPS} bit flips, a stopped node either still has every entry or reports the damage`,
  async () => {
    const outcomes = await flipBits(FLIPS, new Random(SEED))
    process.stdout.write(`bit flips with seed ${SEED}: ${JSON.stringify(outcomes)}\n`)
    expect(outcomes.sound).toBeGreaterThan(FLIPS / 10)
    expect(outcomes.refused).toBeGreaterThan(FLIPS / 10)
  },
  FLIPS_MS,
)

/** Destroys the second meta page of a stopped node's data file, so that the file cannot be opened. */
function damage(cluster: ProcessCluster, address: string): void {
  changeFile(cluster.dataDirectory(address), (bytes) => bytes.fill(0, 4096, 8192))
}

const logged = (cluster: ProcessCluster, address: string, text: string) =>
  waitFor(`${address} to log "${text}"`, () => {
    expect(cluster.output(address)).toContain(text)
    return true
  })

/** Waits until all writes are in the data file of every node. */
async function settle(cluster: ProcessCluster, db: Database): Promise<void> {
  await db.put('last', 1)
  await waitFor('equal states', () => commonState(cluster.addresses))
}

it('a node with damaged data explains how to recover, and rejoins its cluster with --join', () =>
  withCluster([], async (cluster, db) => {
    const [address = ''] = cluster.addresses
    const load = new Load(db)
    await load.progress(100)
    expect(await cluster.kill(address, 'SIGTERM')).toBe(0)
    damage(cluster, address)
    const data = cluster.dataDirectory(address)
    const args = ['--my-ip', address, '--node-ips', ...cluster.addresses, '--data-dir', data]
    expect(await fatalErrorOf(args)).toBe(
      `the data file in ${data} is damaged: its first pages are inconsistent; start the node with --join to fetch its data from the other members.`,
    )
    cluster.start(address, { options: ['--join'] })
    await waitFor('the node to be a member again', async () => {
      const { id, members } = await statusOf(address, false)
      return members.length === 3 && members.some((member) => member.id === id)
    })
    await load.progress(100)
    await load.verify()
    await waitFor('equal states', () => commonState(cluster.addresses))
    expect(existsSync(join(data, 'damaged', 'data.mdb'))).toBe(true)
    expect(cluster.strays).toEqual([])
  }))

it('a node keeps data that it cannot open until both other members are running', () =>
  withCluster([], async (cluster, db) => {
    const [address = '', absent = ''] = cluster.addresses
    await db.put('a', 1)
    await Promise.all([cluster.kill(address), cluster.kill(absent)])
    damage(cluster, address)
    cluster.start(address, { options: ['--join'] })
    await logged(cluster, address, 'keeping the damaged data')
    await expect(statusOf(address)).rejects.toThrow('waiting to be rebuilt')
    expect(existsSync(join(cluster.dataDirectory(address), 'damaged'))).toBe(false)
    cluster.start(absent)
    expect(await db.get('a', AFTER_START)).toBe(1)
    await waitFor('equal states', () => commonState(cluster.addresses))
  }))

it('with damage on every node, each row with a good copy is repaired, and only the lost row fails', () =>
  withCluster([], async (cluster, db) => {
    await db.run('for n in range(0, 4) { put ("k" + str(n)) "value-" + str(n); }')
    await settle(cluster, db)
    // Node n keeps the only copy of key n.
    for (const [index, address] of cluster.addresses.entries()) {
      await cluster.kill(address)
      for (const n of [0, 1, 2, 3]) if (n !== index) flipBitIn(cluster.dataDirectory(address), `value-${n}`)
    }
    for (const address of cluster.addresses) cluster.start(address)
    await leaderOf(cluster.addresses)
    for (const n of [0, 1, 2]) expect(await db.get(`k${n}`)).toBe(`value-${n}`)
    await expect(db.get('k3')).rejects.toThrow(/"k3" .* is damaged, and no other node has a copy/)
    await db.put('k3', 'new')
    await settle(cluster, db)
    expect(cluster.strays).toEqual([])
  }))

it('a single node drops a session that it cannot read, and the client opens a new one', () =>
  withCluster(
    [],
    async (cluster, db) => {
      const [address = ''] = cluster.addresses
      await settle(cluster, db)
      await cluster.kill(address)
      await changeTable(cluster.dataDirectory(address), 'sessions', (rows) => rows.clearSync())
      cluster.start(address)
      await logged(cluster, address, 'all damaged records have been replaced')
      await settle(cluster, db)
      expect(cluster.strays).toEqual([])
    },
    1,
  ))

it('damaged access tokens are repaired, and admit no client without a token', () =>
  withCluster([], async (cluster) => {
    const { addresses } = cluster
    const { secret: token } = await administer(addresses).tokens.add({ name: 'root', admin: true })
    const db = await connect({ servers: addresses, token })
    onTestFinished(() => db.close())
    await db.put('a', 1)
    const hashes = async () =>
      (await administer({ servers: addresses, token }).status({ hash: true })).nodes.map(
        (node) => node.reached && node.state?.hash,
      )
    const agree = () =>
      waitFor('equal states', async () => (await hashes()).every((hash, _, [first]) => hash && hash === first))
    await agree()
    await cluster.killAll()
    const [sound = '', ...damaged] = addresses
    for (const address of damaged) {
      await damageEntry(cluster.dataDirectory(address), ACCESS_KEY, 'remove')
      cluster.start(address)
    }
    for (const address of damaged) await logged(cluster, address, 'found damaged records')
    await expect(statusOf(damaged[0] ?? '')).rejects.toThrow('access token')
    cluster.start(sound)
    expect(await db.get('a', AFTER_START)).toBe(1)
    await agree()
    expect(cluster.strays).toEqual([])
  }))

/** Copies a node's data directory, and returns a function that stops the node and puts the copy back. */
async function snapshotDisk(cluster: ProcessCluster, address: string): Promise<() => Promise<void>> {
  const data = cluster.dataDirectory(address)
  await cluster.kill(address, 'SIGTERM')
  cpSync(data, `${data}-copy`, { recursive: true })
  cluster.start(address)
  return async () => {
    await cluster.kill(address)
    cluster.loseDisk(address)
    cpSync(`${data}-copy`, data, { recursive: true })
  }
}

it('a node that was reverted to an older copy exits when a peer remembers its votes', () =>
  withCluster([], async (cluster, db) => {
    const [reverted = '', witness = '', absent = ''] = cluster.addresses
    await settle(cluster, db)
    const revert = await snapshotDisk(cluster, reverted)
    await cluster.kill(absent)
    for (let n = 0; n < 5; n += 1) await db.put('a', n, AFTER_START)
    await revert()
    cluster.start(reverted)
    await expect(cluster.died).rejects.toThrow(`is an older copy: it lacks votes that ${witness} has seen`)
  }))

it('nodes that disagree about a chosen slot stop serving, and name the slot', () =>
  withCluster([], async (cluster, db) => {
    const [reverted = '', witness = '', absent = ''] = cluster.addresses
    await settle(cluster, db)
    const revert = await snapshotDisk(cluster, reverted)
    await cluster.kill(absent)
    for (let n = 0; n < 5; n += 1) await db.put('a', 'first history', AFTER_START)
    await Promise.all([cluster.kill(witness), revert()])
    for (const address of [reverted, absent]) cluster.start(address)
    for (let n = 0; n < 10; n += 1) await db.put('a', 'second history', AFTER_START)
    cluster.start(witness)
    for (const address of cluster.addresses) await logged(cluster, address, 'disagree about a chosen slot')
    await expect(db.get('a')).rejects.toThrow(/disagree about slot \d+/)
    expect(cluster.strays).toEqual([])
  }))
