import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { open } from 'lmdb'
import { expect, it } from 'vitest'
import { flipBits } from '../support/bit-flips.ts'
import { type ProcessCluster, withCluster } from '../support/cluster.ts'
import { fatalErrorOf } from '../support/commands.ts'
import { Load } from '../support/load.ts'
import { Random } from '../support/random.ts'
import { rounds } from '../support/rounds.ts'
import { commonState, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const SEED = 20
const FLIPS = rounds(500, 30)
const FLIPS_MS = 900_000

it(
  `after each of ${FLIPS} bit flips, a stopped node either still has every entry or rejects its data`,
  async () => {
    const outcomes = await flipBits(FLIPS, new Random(SEED))
    process.stdout.write(`bit flips with seed ${SEED}: ${JSON.stringify(outcomes)}\n`)
    expect(outcomes.sound).toBeGreaterThan(FLIPS / 10)
    expect(outcomes.refused).toBeGreaterThan(FLIPS / 10)
  },
  FLIPS_MS,
)

/** Flips a bit in the middle of a stopped node's data file. */
function damage(cluster: ProcessCluster, address: string): void {
  const file = join(cluster.dataDirectory(address), 'data.mdb')
  const bytes = readFileSync(file)
  const middle = bytes.length >> 1
  bytes.writeUInt8(bytes.readUInt8(middle) ^ 1, middle)
  writeFileSync(file, bytes)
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
      `The data file in ${data} is damaged: it has changed since the node was stopped; start the node with --join to fetch its data from the other members.`,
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

it('nodes that have all lost their data do not form a new cluster', () =>
  withCluster([], async (cluster, db) => {
    await db.put('a', 1)
    for (const address of cluster.addresses) {
      await cluster.kill(address, 'SIGTERM')
      damage(cluster, address)
    }
    for (const address of cluster.addresses) cluster.start(address, { options: ['--join'] })
    for (const address of cluster.addresses) {
      await waitFor('a node to report it', () => cluster.output(address).includes('no other node has any'))
      expect((await statusOf(address, false)).role).toBe('forming')
    }
  }))

it('a node that reads a damaged entry exits, and refuses to restart with the same data', () =>
  withCluster(
    [],
    async (cluster, db) => {
      const [address = ''] = cluster.addresses
      const data = cluster.dataDirectory(address)
      await db.put('a', 'A')
      // Key `a` must be in the data file before we can damage it. A second write makes the node apply the first one,
      // and `statusOf` then forces a checkpoint.
      await db.put('b', 'B')
      await statusOf(address)
      await cluster.kill(address)
      const root = open<Uint8Array, Uint8Array>({ path: data, noSubdir: false, ...BINARY })
      await root.openDB<Uint8Array, Uint8Array>('entries', BINARY).put(Buffer.from('a'), Buffer.from('garbage'))
      await root.close()
      cluster.start(address)
      await expect(db.get('a', { timeoutMs: 10_000 })).rejects.toMatchObject({ outcome: 'none' })
      expect(cluster.strays).toEqual([`${address} exited unexpectedly: exit status 1`])
      const said = `The record of the entry of "a" in ${data} is damaged: its checksum is wrong; restore a backup`
      expect(cluster.output(address)).toContain(said)
      expect(await fatalErrorOf(['--my-ip', address, '--node-ips', address, '--data-dir', data])).toContain(said)
    },
    1,
  ))

const BINARY = { encoding: 'binary', keyEncoding: 'binary', overlappingSync: false } as const
