import { cpSync, existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import type { Database } from '../../client/index.ts'
import { destroyBlockWith, flipBitIn } from '../../node/store/testing/damage.ts'
import { flipBits } from '../support/bit-flips.ts'
import { type ProcessCluster, STABLE_LEADER_OPTIONS, withCluster } from '../support/cluster.ts'
import { fatalErrorOf } from '../support/commands.ts'
import { Load } from '../support/load.ts'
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
  `after each of ${FLIPS} bit flips, a stopped node still has every entry, unless it reports damage to its log`,
  async () => {
    expect(await flipBits(FLIPS, new Random(SEED))).toBeGreaterThan(0.9 * FLIPS)
  },
  FLIPS_MS,
)

/** Destroys the state of a stopped node, so that its data cannot be opened. */
function damage(cluster: ProcessCluster, address: string): void {
  destroyBlockWith(cluster.dataDirectory(address), 'state')
}

const logged = (cluster: ProcessCluster, address: string, text: string) =>
  waitFor(`${address} to log "${text}"`, () => {
    expect(cluster.output(address)).toContain(text)
    return true
  })

/** Waits until all writes are in the tables of every node. */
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
    expect(await fatalErrorOf(args)).toMatch(
      /^the file sorted-\S+ in \S+ is damaged at byte 0; start the node with --join to fetch its data from the other members\.$/,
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

it('every node corrects a flipped bit by itself', () =>
  withCluster([], async (cluster, db) => {
    await db.put('k', 'a noticeable value')
    await settle(cluster, db)
    await cluster.killAll()
    for (const address of cluster.addresses) flipBitIn(cluster.dataDirectory(address), 'noticeable')
    for (const address of cluster.addresses) cluster.start(address)
    await leaderOf(cluster.addresses)
    expect(await db.get('k')).toBe('a noticeable value')
    await settle(cluster, db)
    for (const address of cluster.addresses) await logged(cluster, address, 'no data was lost')
    expect(cluster.strays).toEqual([])
  }))

it('a running member stops at a lost block, and another one answers', () =>
  withCluster(STABLE_LEADER_OPTIONS, async (cluster, db) => {
    await db.put('k', 'a noticeable value'.padEnd(2 ** 20, '.'))
    // Later writes displace the value from the caches.
    for (let n = 0; n < 40; n += 1) await db.put(`other/${n}`, '.'.repeat(2 ** 20))
    await settle(cluster, db)
    const leader = await leaderOf(cluster.addresses)
    destroyBlockWith(cluster.dataDirectory(leader), 'noticeable')
    expect(await db.get('k')).toMatch(/^a noticeable value/)
    await expect(cluster.died).rejects.toThrow(/is damaged at byte \d+; start the node with --join/)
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
