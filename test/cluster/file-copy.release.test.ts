import { expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { freeAddress, freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { closedLoop } from '../harness/callers/closed-loop.ts'
import { unpackPreviousServer } from '../released/released.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { SERVER } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { Relay } from '../support/relay.ts'
import { IS_SHORT } from '../support/rounds.ts'
import { commonState, leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const TEST_MS = 180_000
/** The values amount to 36 MiB, which exceeds the size from which a node offers its file. */
const KEYS = 144
const VALUE_BYTES = 2 ** 18
/** Slows the transfer down to at least a second, so that a test can interrupt it. */
const ROUND_TRIP_MS = 150
const BEGUN = 'copying the data file'
const COPIED = 'copied the data file'
const SENDING = 'sending the data file'

type Version = 'the previous release' | 'this build'

const textOf = (n: number) => `${n} `.padEnd(VALUE_BYTES, '.')

async function startFilled(versions: readonly Version[], onOutput?: (node: string, text: string) => void) {
  const servers = await freeAddresses(versions.length)
  const cluster = new ProcessCluster(servers, () => ({ prefix: [], options: STABLE_LEADER_OPTIONS }), onOutput)
  const scripts = { 'the previous release': unpackPreviousServer(cluster.directory), 'this build': SERVER }
  for (const [index, version] of versions.entries()) cluster.start(servers[index]!, { server: scripts[version] })
  return { cluster, servers, scripts }
}

async function fill(servers: readonly string[]): Promise<Database> {
  await leaderOf(servers)
  const db = await connect({ servers })
  await db.load(Array.from({ length: KEYS }, (_, n) => [`large/${n}`, textOf(n)] as const))
  return db
}

/** Writes and deletes keys until `work` has finished. */
async function whileWriting(db: Database, work: Promise<unknown>): Promise<void> {
  let count = 0
  let isDone = false
  const write = async () => {
    count += 1
    await db.run('put $new 1; delete $old;', { new: `small/${count}`, old: `small/${count - 20}` })
    return !isDone
  }
  await Promise.all([closedLoop(1, write), work.finally(() => (isDone = true))])
  expect(await db.count('small/')).toBe(Math.min(20, count))
}

it(
  'a new node copies the data file, and can then lead with all tokens, modules, expiry times and owners',
  async () => {
    const { cluster, servers } = await startFilled(['this build'])
    await using _ = cluster
    await using plain = await fill(servers)
    await plain.run('put "owner" 1 ttl 10m; put "owned" 1 ttl "owner"; put "brief" 1 ttl 10m;')
    await administer(servers).modules.deploy('module m; export program size(k: string) { return len(get k); }')
    const { secret: token } = await administer(servers).tokens.add({ name: 'ops', admin: true })
    await using db = await connect({ servers, token })
    const admin = administer({ servers, token })

    const added = await freeAddress()
    cluster.start(added, { nodeIps: [...servers, added] })
    await whileWriting(
      db,
      waitFor('the node to be added', () => admin.members.add(added)),
    )
    expect(cluster.output(added)).toContain(COPIED)

    await admin.handOff({ to: added })
    await expect(
      connect({ servers: [added] }).then((open) => open.get('owner').finally(() => open.close())),
    ).rejects.toMatchObject({ code: 'not_allowed' })
    expect((await db.call('m.size', { k: 'large/7' })).value).toBe(VALUE_BYTES)
    expect(await db.get('large/143')).toBe(textOf(143))
    await Promise.all([db.touch('owner', 1), db.touch('brief', 1)])
    await waitFor('the keys to expire', async () => !(await db.has('owned')) && !(await db.has('brief')))
    expect(cluster.strays).toEqual([])
  },
  TEST_MS,
)

const KILLS = [
  ['source', BEGUN],
  ['receiver', BEGUN],
  ['receiver', COPIED],
] as const

it(
  'a new node asks for rows without waiting for a timeout if the store is too small for a copy',
  async () => {
    const { cluster, servers } = await startFilled(['this build'])
    await using _ = cluster
    await leaderOf(servers)
    await using db = await connect({ servers })
    await db.put('small', 1)
    const added = await freeAddress()
    // With this setting, a request for rows times out only after the test has.
    cluster.start(added, { nodeIps: [...servers, added], options: ['--suspect', '60s'] })
    await waitFor('the node to be added', () => administer(servers).members.add(added))
    expect(cluster.output(added)).not.toContain(BEGUN)
    await commonState([...servers, added])
  },
  TEST_MS,
)

it.each(KILLS.slice(0, IS_SHORT ? 2 : undefined))(
  'a node joins although the %s is killed at "%s"',
  async (victim, line) => {
    let reached = (): void => undefined
    const isReached = new Promise<void>((resolve) => {
      reached = resolve
    })
    const { cluster, servers } = await startFilled(['this build', 'this build', 'this build'], (_, text) => {
      if (text.includes(line)) reached()
    })
    await using _ = cluster
    await using db = await fill(servers)
    const listen = await freeAddress()
    const relay = await Relay.open({ host: hostOf(listen), port: portOf(listen) }, ROUND_TRIP_MS, 'requests')
    const added = `127.0.0.1:${relay.port}`
    const start = () => cluster.start(added, { options: ['--join', '--listen', listen] })
    const disturb = async () => {
      await Promise.race([isReached, cluster.died])
      const killed =
        victim === 'receiver'
          ? added
          : await waitFor('the source', () => servers.find((node) => cluster.output(node).includes(SENDING)))
      await cluster.kill(killed)
      if (line === BEGUN) expect(cluster.output(added)).not.toContain(COPIED)
      if (killed === added) start()
      else cluster.start(killed)
      const isMember = async () => (await administer(servers).members.list()).members.length === 4
      await waitFor('the node to become a member', isMember, TEST_MS)
    }
    try {
      start()
      await whileWriting(db, disturb())
      await waitFor('equal data', () => commonState([...servers, listen]), TEST_MS)
    } finally {
      await relay.close()
    }
    expect(cluster.output(added)).toContain(COPIED)
    expect(cluster.strays).toEqual([])
  },
  TEST_MS,
)

it.each([
  ['this build', 'the previous release'],
  ['the previous release', 'this build'],
] as const)(
  'a node on %s copies the rows of a member on %s, without downloading files that it cannot use',
  async (own, other) => {
    const { cluster, servers, scripts } = await startFilled([other])
    await using _ = cluster
    await using db = await fill(servers)
    const added = await freeAddress()
    cluster.start(added, { server: scripts[own], options: ['--join'] })
    await waitFor('equal data', () => commonState([...servers, added]), TEST_MS)
    expect(cluster.output(added)).not.toContain(own === 'this build' ? COPIED : BEGUN)
    expect(await db.count('large/')).toBe(KEYS)
  },
  TEST_MS,
)
