import { expect, it, onTestFinished } from 'vitest'
import type { DecreeError } from '../../client/index.ts'
import { startCluster } from '../../client/local.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { startWithFrontends } from '../support/frontends.ts'
import { DRY, describeStores } from './filled-stores.ts'

const PROFILED = { ...DRY, profile: true } as const

const MODULE = `module m;
program load(id: int): int {
  return get $"n/{id}" ?? abort "missing";
}
program twice(id: int): int {
  return load(id) + load(id);
}
export program f(id: int, rounds: int) {
  for _ in range(rounds) {
    put "sum" twice(id);
  }
}`

describeStores((_, filled) => {
  it('a profile divides the cost of a dry run among lines and helpers, and changes nothing else', async () => {
    const db = await filled(1)
    await db.modules.deploy(MODULE)
    const plain = await db.call('m.f', { id: 100, rounds: 3 }, DRY)
    const profiled = await db.call('m.f', { id: 100, rounds: 3 }, PROFILED)
    const { profile, ...rest } = profiled
    expect([rest, profiled.cost, await db.get('sum')]).toStrictEqual([{ ...plain }, plain.cost, null])
    const costOf = (...lines: number[]) =>
      profile!.lines.reduce((sum, { line, cost }) => sum + (lines.includes(line) ? cost : 0), 0)
    expect(profile!.lines[0]).toStrictEqual({ line: 3, cost: costOf(3) })
    expect(costOf(3, 6, 8, 9, 10)).toBe(plain.cost)
    expect(profile!.helpers).toEqual([
      { name: 'twice', calls: 3, cost: costOf(3, 6) },
      { name: 'load', calls: 6, cost: costOf(3) },
    ])
    const aborted = await db.call('m.f', { id: 7, rounds: 3 }, PROFILED)
    expect(aborted).toMatchObject({ status: 'aborted', profile: { helpers: [{ calls: 1 }, { calls: 1 }] } })
  })

  it('the error for an exceeded budget mentions profiles, and contains one on request', async () => {
    const db = await filled(1)
    await db.modules.deploy(MODULE)
    const args = { id: 100, rounds: 9_000 }
    const plain: DecreeError = await db.call('m.f', args, DRY).catch((error) => error)
    expect([plain.message, plain.profile]).toEqual([expect.stringContaining('--profile'), undefined])
    const { message, profile }: DecreeError = await db.call('m.f', args, PROFILED).catch((error) => error)
    expect(message).toContain(`a cost of ${profile!.lines.reduce((sum, { cost }) => sum + cost, 0)} exceeds`)
  })
})

it('a profile lists the 100 most expensive lines, and needs a dry run', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  const db = await cluster.connect()
  const { profile } = await db.run(`${'log(1);\n'.repeat(120)}get "a";`, {}, PROFILED)
  expect([profile?.lines.length, profile?.lines[0]?.line]).toEqual([100, 121])
  await expect(db.run('put "a" 1;', {}, { profile: true } as object)).rejects.toThrow('profile needs dryRun')
  expect((await db.run('profile = 1; return profile;', {}, DRY)).value).toBe(1)
})

it("a token can profile its own programs, but not a stored program's source", async () => {
  await using cluster = await startCluster({ nodes: 1 })
  await cluster.modules.deploy(MODULE)
  const admin = await cluster.connect({ token: (await cluster.tokens.add({ name: 'ops', admin: true })).secret })
  const { secret } = await cluster.tokens.add({ name: 'app', read: [''], call: ['m.f'] })
  const app = await cluster.connect({ token: secret })
  const args = { id: 1, rounds: 1 }
  expect((await admin.call('m.f', args, PROFILED)).profile).toBeDefined()
  expect((await app.call('m.f', args, DRY)).status).toBe('aborted')
  await expect(app.call('m.f', args, PROFILED)).rejects.toThrow(/administrator's token$/)
  expect((await app.run('get "a";', {}, PROFILED)).profile).toBeDefined()
  const denied: DecreeError = await app.run('put (get "a" ?? "b") 1;', {}, PROFILED).catch((error) => error)
  expect([denied.code, denied.profile]).toEqual(['not_allowed', undefined])
})

it('the command line and HTTP show a profile, and commit nothing', async () => {
  const { address, admin, db, http, stop } = await startWithFrontends()
  onTestFinished(stop)
  await admin.modules.deploy(MODULE)
  await db.put('n/1', 1)
  const client = (...args: string[]) => runClient(['--server-ip', address, '--profile', ...args])
  const post = async (url: string, payload: object) =>
    (await http.inject({ method: 'POST', url: `${url}?profile=true`, payload })).json().profile
  const table = /^ +\d+ {2}line 3\n.* in [\d,]+ calls of load\n/s
  expect((await client('call', 'm.f', 'id=1', 'rounds=1')).stderr).toMatch(table)
  expect((await client('-e', 'put "sum" 1;')).stderr).toMatch(/^ +(\d+) {2}line 1\ncost: \1 of/)
  expect((await client('-e', 'for _ in range(90000) {}')).stderr).toMatch(/line 1\nerror: a cost of/)
  await expect(client('delete', 'n/1', '--yes')).rejects.toThrow('--profile cannot be used with delete')
  expect(await post('/v1/dry-run', { program: 'put "sum" 1;' })).toMatchObject({ lines: [{ line: 1 }], helpers: [] })
  expect((await post('/v1/dry-run/m.f', { id: 1, rounds: 9_000 })).helpers).toHaveLength(2)
  expect(await db.get('sum')).toBe(null)
})
