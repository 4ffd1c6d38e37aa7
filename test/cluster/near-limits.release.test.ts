import { afterAll, afterEach, expect, it, vi } from 'vitest'
import { administer } from '../../client/admin.ts'
import type { Database } from '../../client/index.ts'
import { openLocal } from '../../client/local.ts'
import { connectPostgres } from '../../client/postgres.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const emitted = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
const warnings = () => emitted.mock.calls.map(([message]) => message)
afterEach(() => void emitted.mockClear())

const database = await PostgresServer.start()
afterAll(() => database.stop())

const QUIET = { noteWarnings: false }
const keys = Array.from({ length: 3_000 }, (_, index) => `seat/${index}`)
const fill = (db: Database) => db.load(keys.map((key) => [key, 1] as const))
const moduleNamed = (name: string) => `module ${name};
  export program count(): int { return len(scan "seat/"); }
  export program bump(n: int) { for k, _ in scan "seat/" limit n { put k (get k) + version k; } }`

it.each(['memory', 'postgres'])('a store in %s reports costs, and warns once per program', async (name) => {
  await using db = name === 'postgres' ? await connectPostgres(database.url(), { schema: 'direct' }) : await openLocal()
  await fill(db)
  await db.modules.deploy(moduleNamed(name))

  const tried = await db.run('get "a"; abort 1;', {}, { dryRun: true })
  expect(tried.cost).toBe(27)
  expect(tried).toStrictEqual({ status: 'aborted', value: 1, reads: new Map(), writes: [] })
  expect((await db.call(`${name}.bump`, { n: 1_200 }, { dryRun: true })).cost).toBeGreaterThan(50_000)

  await db.call(`${name}.bump`, { n: 100 })
  await db.call(`${name}.count`, {}, QUIET)
  await db.run('return len(scan "seat/" limit 4000);')
  // The README promises that this fits into the budget.
  await db.run('for k in $keys { put k (get k) + 1; }', { keys }, QUIET)
  expect(warnings()).toEqual([])

  for (const n of [1_200, 1_300]) await db.call(`${name}.bump`, { n })
  expect(Object.keys(await db.call(`${name}.count`))).toEqual(['status', 'revision', 'reads', 'value', 'complete'])
  expect(warnings()).toEqual([
    expect.stringMatching(`used \\d+ of 100000 cost units.*#reads-that-grow in: ${name}.bump$`),
    expect.stringMatching(`scanned 3000 of at most 4000 entries.* in: ${name}.count$`),
  ])
})

it('deleting an owner of many keys causes no warning', async () => {
  await using db = await openLocal()
  await db.put('lease', 1)
  for (const half of [keys.slice(0, 1_500), keys.slice(1_500)])
    await db.run('for k in $half { put k 1 ttl "lease"; }', { half }, QUIET)
  expect((await db.run('delete "lease";', {}, { dryRun: true })).cost).toBeGreaterThan(50_000)
  await db.run('delete "lease";')
  expect(warnings()).toEqual([])
})

it.each(['a cluster that forwards', 'a gateway'])(
  '%s names heavy programs without revealing text or sizes',
  async (kind) => {
    const postgres = kind === 'a gateway' ? database : undefined
    const all = await freeAddresses(6)
    const addresses = all.slice(0, postgres ? 1 : 2)
    const httpOf = (address: string) => all[all.indexOf(address) + 2]!
    const metricsOf = (address: string) => all[all.indexOf(address) + 4]!
    await using cluster = new ProcessCluster(addresses, (address) => ({
      prefix: [],
      ...(postgres && { store: postgres.url() }),
      options: [
        ...(postgres ? [] : [...STABLE_LEADER_OPTIONS, '--forward']),
        '--http',
        httpOf(address),
        '--metrics',
        metricsOf(address),
      ],
    }))
    for (const address of addresses) cluster.start(address)
    const leader = await leaderOf(addresses)
    const servers = addresses.find((address) => address !== leader) ?? leader
    const findings = async (token?: string) =>
      (await administer({ servers, token }).doctor()).findings.flatMap(({ code, observed }) =>
        code === 'program-near-limit' ? [observed] : [],
      )
    const program = 'secret = scan "seat/"; return len(secret);'
    const post = async (route: string) => {
      const request = {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ program }),
      }
      return (await fetch(`http://${httpOf(servers)}/v1/${route}`, request)).json()
    }

    await waitFor('the HTTP port', async () => (await fetch(`http://${httpOf(servers)}/v1/count`)).ok)
    await using db = await connect({ servers })
    await fill(db)
    await db.getMany(keys)
    await administer(servers).modules.deploy(moduleNamed('seats'))
    await db.call('seats.count', {}, QUIET)
    expect(await post('run?warnings=false')).not.toHaveProperty('warning')
    const { cost } = await db.run(program, {}, { dryRun: true })
    expect(await post('dry-run')).toMatchObject({ cost })
    const { stderr } = await runClient(['--server-ip', servers, '--dry-run', '-e', program])
    expect(stderr).toContain(`cost: ${cost} of 100000\nwarning: the program scanned 3000`)
    expect(await findings()).toEqual([])

    expect(await post('run')).toMatchObject({ value: 3_000, warning: expect.stringContaining('scanned 3000') })
    await expect(db.call('seats.bump', { n: 3_000 })).rejects.toThrow('docs/indexes.md#reads-that-grow')
    const { secret: admin } = await administer(servers).tokens.add({ name: 'ops', admin: true })
    const { secret: token } = await administer({ servers, token: admin }).tokens.add({ name: 'app', call: ['seats.*'] })
    await using restricted = await connect({ servers, token })
    await restricted.call('seats.count')
    expect(warnings()).toEqual([])
    expect(await findings(token)).toEqual([])
    expect(await findings(admin)).toEqual([
      expect.stringContaining('seats.bump used 100'),
      expect.stringMatching(/ \w{8} \(secret = scan \?; return len\(secret\);\) scanned 3000/),
      expect.stringContaining('seats.count scanned 3000'),
    ])
    const metrics = await (await fetch(`http://${metricsOf(leader)}/metrics`)).text()
    expect(metrics).toContain('decree_program_limit_ratio{program="seats.count"} 0.75')
    expect(metrics).not.toContain('secret')
  },
)
