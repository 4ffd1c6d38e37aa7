import { join } from 'node:path'
import { expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { DecreeError } from '../../client/index.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf } from '../../proto/transport/address.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { base64 } from '../support/frontends.ts'
import { connect } from '../support/patience.ts'
import { Random } from '../support/random.ts'
import { rounds, SEED } from '../support/rounds.ts'
import { commonState, leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'
import {
  AGES,
  call,
  checkEntries,
  checkQueries,
  READY,
  type Rows,
  rowsOf,
  SHOP,
  type User,
  user,
  users,
} from './shop.ts'
import { interruptDeployment, PATIENT } from './suite.ts'

const KILLS = rounds(12, 2)
const TTL_MS_MAX = 300

/** The failures that a killed node causes. */
const OUTAGES = ['timeout', 'unreachable', 'conflict', 'overloaded', 'session_expired']

/** Whether the operation has written. An operation returns false or throws if it was rejected or interrupted. */
type Operation = (random: Random) => Promise<unknown>

/** For each writer, how many unique values of its current operation may be taken. Only those justify a `duplicate`. */
const contested = new Map<Random, number>()
let freshValues = 0
const freshValue = () => `fresh${freshValues++}`
function uniqueValueOf(random: Random, choices: number): string {
  if (random.chance(0.4)) return freshValue()
  contested.set(random, (contested.get(random) ?? 0) + 1)
  return `e${random.below(choices)}`
}

// Few values, so that the writers often collide.
const idOf = (random: Random) => [random.pick(['x', 'y']), `k${random.below(15)}`] as const
const keyOf = (random: Random) => `user/${idOf(random).join('/')}`
const userOf = (random: Random): User => ({
  email: uniqueValueOf(random, 20),
  team: random.pick(['a', 'ab', 'b']),
  age: random.below(5),
  tags: Array.from({ length: random.below(4) }, () => random.pick(['p', 'q', 'r'])),
})

const SWAP = 'a = get $a; b = get $b; delete $a; put $b a; put $a b;'
const OWN = 'if !exists $owner { put $owner 1 ttl $ms; } put $key $value ttl $owner;'
const BIRTHDAY = `module birthday;
export program p(name: string, value: any) { put name merge(value, {age: (value.age + 1) % 5}) ttl keep; }`

it(`indexes equal their records while every API writes and nodes are killed (seed ${SEED})`, async () => {
  const servers = await freeAddresses(3)
  const httpOf = (node: string) => `${hostOf(node)}:8080`
  const etcdOf = (node: string) => `${hostOf(node)}:2379`
  await using cluster = new ProcessCluster(servers, (node) => ({
    prefix: [],
    options: ['--rotate', 'off', '--suspect', '1s', '--http', httpOf(node), '--etcd', etcdOf(node)],
  }))
  for (const node of servers) cluster.start(node)
  await leaderOf(servers)
  const admin = administer(servers)
  await using db = await connect({ servers, noteWarnings: false })
  // These records make a build take several steps.
  await db.load(users(100))
  await admin.modules.deploy(SHOP, PATIENT)
  await db.load([
    ['user/x/k0', user('e0')],
    ['user/x/k1', user('e1')],
  ])
  const file = join(cluster.directory, 'backup.gz')
  await admin.backup(file, PATIENT)

  const send = async (method: string, url: string, body: object) => {
    const headers = { 'content-type': 'application/json', connection: 'close' }
    // A request to a killed node fails.
    const response = await fetch(`http://${url}`, { method, headers, body: JSON.stringify(body) }).catch(() => null)
    const text = await response?.text().catch(() => '')
    if (response?.status === 409) throw new DecreeError('duplicate', text ?? '')
    expect([undefined, 200, 201, 503, 504], text).toContain(response?.status)
    return response?.ok === true
  }
  const ttlOf = (random: Random) => 1 + random.below(TTL_MS_MAX)
  let migrations = 0
  const operations: Record<string, Operation> = {
    library: (random) => (random.chance(0.3) ? db.delete(keyOf(random)) : db.put(keyOf(random), userOf(random))),
    expiry: (random) => db.put(keyOf(random), userOf(random), { ttlMs: ttlOf(random) }),
    owners: (random) => {
      const owner = `lease/${random.below(3)}`
      if (random.chance(0.2)) return db.delete(owner)
      return db.run(OWN, { owner, ms: ttlOf(random), key: keyOf(random), value: userOf(random) })
    },
    program: (random) => db.run(SWAP, { a: keyOf(random), b: keyOf(random) }),
    stored: (random) => {
      const [org, id] = idOf(random)
      const value = userOf(random)
      return random.chance(0.2) ? call(db, 'dropTeam', { org, name: value.team }) : call(db, 'save', { org, id, value })
    },
    transact: (random) => {
      const from = keyOf(random)
      const to = keyOf(random)
      return db.transact(async (tx) => {
        const value = await tx.get(from)
        tx.delete(from)
        tx.put(to, value)
      })
    },
    reuse: async (random) => {
      const from = `user/z/${freshValue()}`
      const to = `user/z/k${random.below(5)}`
      const value = user(freshValue())
      await db.put(from, value)
      await db.change(from, () => random.pick([null, user(freshValue())]))
      await db.put(to, value)
      await db.delete(from)
    },
    http: (random) => send('PUT', `${httpOf(random.pick(servers))}/v1/kv/${keyOf(random)}`, userOf(random)),
    etcd: (random) => {
      const path = random.pick(['put', 'deleterange', 'deleterange'])
      const seat = `seat/r${random.below(3)}/${path === 'put' ? uniqueValueOf(random, 5) : `e${random.below(5)}`}`
      const key = path === 'put' ? seat : random.pick([seat, keyOf(random)])
      return send('POST', `${etcdOf(random.pick(servers))}/v3/kv/${path}`, { key: base64(key) })
    },
    import: async (random) => {
      const lines = Array.from({ length: 5 }, () => JSON.stringify({ key: keyOf(random), value: userOf(random) }))
      const { stdout } = await runClient(['--server-ip', servers.join(','), 'import', '-', '--json'], lines.join('\n'))
      const { status, code, stored, rejected = 0 } = JSON.parse(stdout)
      if (status === 'error') expect(OUTAGES).toContain(code)
      expect(rejected).toBeLessThanOrEqual(contested.get(random) ?? 0)
      return stored > 0
    },
    migrate: () => admin.migrate('user/y/', BIRTHDAY, { progressKey: `migration/${migrations++}` }),
    restore: async (random) => (await admin.restorePrefix(file, 'user/x/', { exact: random.chance(0.5) })).written > 0,
    build: async (random) => {
      await admin.modules.remove('ages', PATIENT)
      await admin.modules.removeIndex('ages.byAge', PATIENT)
      await (random.chance(0.5) ? interruptDeployment(admin.modules, AGES) : admin.modules.deploy(AGES, PATIENT))
    },
  }

  /** The operations that have written since the latest kill. */
  const succeeded = new Set<string>()
  let duplicates = 0
  let isDone = false
  const tolerate = (error: unknown, mayCollide = false): false => {
    if (!(error instanceof DecreeError && (error.code === 'duplicate' ? mayCollide : OUTAGES.includes(error.code))))
      throw error
    if (error.code === 'duplicate') duplicates += 1
    return false
  }
  const write = async (names: readonly string[]) => {
    const random = new Random(SEED).stream(names.join())
    while (!isDone) {
      for (const name of random.shuffled(names)) {
        contested.delete(random)
        const result = await operations[name]!(random).catch((error) => tolerate(error, contested.has(random)))
        if (result !== false) succeeded.add(name)
      }
    }
  }
  const check = (rows: Rows) => expect(checkEntries(rows)).toMatchObject(READY)
  const inspect = async () => {
    while (!isDone) {
      const rows = await rowsOf(servers).catch(tolerate)
      if (rows !== false) check(rows)
    }
  }
  const kill = async () => {
    const random = new Random(SEED).stream('kills')
    const waitForAll = async () => {
      succeeded.clear()
      await waitFor('every API to write', () => isDone || succeeded.size === Object.keys(operations).length, 90_000)
    }
    for (let round = 0; round < KILLS && !isDone; round += 1) {
      await waitForAll()
      const victim = round % 2 === 0 ? await leaderOf(servers) : random.pick(servers)
      await cluster.kill(victim)
      cluster.start(victim)
    }
    await waitForAll()
  }
  const writers = [
    ['library', 'expiry', 'owners', 'http'],
    ['program', 'stored', 'transact', 'etcd', 'reuse'],
    ['import', 'migrate', 'restore'],
    ['build'],
  ]
  const tasks = [...writers.map(write), inspect(), kill()].map((task) => task.finally(() => (isDone = true)))
  await Promise.allSettled(tasks)
  await Promise.all(tasks)
  expect(duplicates).toBeGreaterThan(0)

  await admin.modules.deploy(AGES, PATIENT)
  const isExpiring = 'for k, v in scan "" { if expires k != null { return true; } } return false;'
  await waitFor('all expiries', async () => (await db.run(isExpiring)).value === false)
  await waitFor('equal data', () => commonState(servers))
  const rows = await rowsOf(servers)
  expect(checkEntries(rows)).toEqual({ ...READY, 'ages.byAge': 'ready' })
  await checkQueries(db, rows)
  expect(cluster.strays).toEqual([])
}, 600_000)
