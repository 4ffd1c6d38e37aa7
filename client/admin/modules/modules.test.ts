import { createHash } from 'node:crypto'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { invalid } from '../../arguments.ts'
import { connectSession } from '../../connect.ts'
import { SINGLE_NODE_ADDRESS } from '../../in-process/addresses.ts'
import { startSingleNode } from '../../in-process/local-cluster.ts'
import { type EmbeddedDatabase, openLocal, startCluster } from '../../local.ts'
import type { WithSession } from '../background.ts'
import { administerModules } from './modules.ts'

const version = (n: number) => `module m;\n/// The version.\nexport program f(): int { return ${n}; }\n`
const hashOf = (n: number) => createHash('sha256').update(version(n)).digest('hex')

let db: EmbeddedDatabase

beforeEach(async () => {
  db = await openLocal()
  await db.modules.deploy(version(1), { ifHash: null })
})

afterEach(() => db.close())

test('a module can be replaced, listed, read and removed', async () => {
  expect(await db.modules.deploy(version(2))).toEqual({ name: 'm', hash: hashOf(2), previousHash: hashOf(1) })
  expect((await db.call('m.f')).value).toBe(2)
  const summary = { name: 'm', hash: hashOf(2), deployed: expect.any(Date), programs: [{ name: 'f', canWrite: false }] }
  expect(await db.modules.list()).toEqual([summary])
  const programs = [{ name: 'f', canWrite: false, signature: 'f(): int', doc: 'The version.' }]
  expect(await db.modules.get('m')).toEqual({ ...summary, programs, source: version(2) })
  expect([await db.modules.remove('m'), await db.modules.remove('m')]).toEqual([true, false])
  expect(await db.modules.get('m')).toBeNull()
})

test('redeploying has no effect, even with a byte order mark and CRLF line endings', async () => {
  const again = await db.modules.deploy(`\ufeff${version(1).replaceAll('\n', '\r\n')}`, { ifHash: null })
  expect(again).toEqual({ name: 'm', hash: hashOf(1), previousHash: hashOf(1) })
})

test('ifHash makes a change conditional, even with force', async () => {
  await expect(db.modules.deploy(version(2), { ifHash: null })).rejects.toThrow('already deployed')
  await expect(db.modules.deploy(version(2), { ifHash: hashOf(3), force: true })).rejects.toThrow(hashOf(1))
  await expect(db.modules.remove('m', { ifHash: hashOf(3) })).rejects.toThrow(hashOf(1))
  await db.modules.deploy(version(2), { ifHash: hashOf(1) })
  await db.modules.remove('m', { ifHash: hashOf(2) })
  await expect(db.modules.deploy(version(3), { ifHash: hashOf(2) })).rejects.toThrow('not deployed')
})

test("concurrent deployments cannot remove each other's programs", async () => {
  const sources = ['a', 'b', 'c'].map((name) => `${version(1)}export program ${name}() {}`)
  const results = await Promise.allSettled(sources.map((source) => db.modules.deploy(source)))
  const deployed = sources.filter((_, index) => results[index]?.status === 'fulfilled')
  expect(deployed).toEqual([(await db.modules.get('m'))?.source])
})

test.each([
  ['module m;\nexport program f( {}', { code: 'syntax_error', position: { line: 2 } }],
  [
    'module m; export program f() { put "k" 1 ttl 30; }',
    { code: 'invalid_argument', notes: [{ position: { line: 1 } }] },
  ],
  ['module m; program f() {}', { message: expect.stringContaining('export') }],
  [7, { code: 'invalid_argument' }],
])('%j is rejected even with force', async (source, error) => {
  await expect(db.modules.deploy(source as string, { force: true })).rejects.toMatchObject(error)
  expect((await db.call('m.f')).value).toBe(1)
})

test('a module survives the replacement of all members', async () => {
  await using cluster = await startCluster({ nodes: 1 })
  await cluster.modules.deploy(version(5))
  const founder = await cluster.leader()
  await cluster.add()
  await cluster.remove(founder)
  expect((await (await cluster.connect()).call('m.f')).value).toBe(5)
})

test('a type error prevents a deployment, but a warning does not', async () => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => emitWarning.mockRestore())
  const mistyped = `${version(2)}export program g(): int { return "x"; }`
  const found = [{ position: { line: 4 } }]
  await expect(db.modules.deploy(mistyped, { force: true })).rejects.toMatchObject({ notes: found })
  const doubtful = `${version(2)}export program g() { try { put "k" 1; } catch _ {} }`
  expect(await db.modules.deploy(doubtful)).toMatchObject({ warnings: found })
  expect(emitWarning).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('line 4'), expect.anything())
})

test('named types are stored and compared by structure, without being expanded', async () => {
  const shared = Array.from({ length: 20 }, (_, n) => `type T${n + 1} = {a: T${n}, b: T${n}, c: T${n}?};`).join('')
  const source = (leaf: string) =>
    `module n; type T0 = ${leaf}; ${shared} export program f(t: T20): [T20] { return []; }`
  await db.modules.deploy(source('{x: int}'))
  expect((await db.modules.get('n'))?.programs).toMatchObject([{ signature: 'f(t: T20): [T20]' }])
  await db.modules.deploy(source('{x: int, y: int?}').replaceAll('T', 'U'))
  await expect(db.modules.deploy(source('{x: int}'))).rejects.toThrow(
    'the parameter t changes, in the type U0, from {x: int, y: int?} to {x: int}',
  )
})

const COUNTS = 'module counts; key count("count", name: string): int; export program f() {}'

test('a first deployment that cannot read some records needs allowUnreadable', async () => {
  const emitted = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  onTestFinished(() => emitted.mockRestore())
  await db.put('count/a', 'many')
  await expect(db.modules.deploy(COUNTS)).rejects.toThrow('1 unreadable')
  const deployment = await db.modules.deploy(COUNTS, { allowUnreadable: true })
  expect(deployment).toMatchObject({ previousHash: null, unreadable: [{ name: 'count', misfits: 1 }] })
  expect(emitted.mock.calls).toEqual([[expect.stringMatching(/^counts cannot read.*"count\/a"/s), expect.anything()]])
  await db.put('count/b', 1)
  await expect(db.modules.deploy(COUNTS.replace(': int', ': string'))).rejects.toThrow('"count/b"')
})

test('verify rejects a prefix under which neither version declares a key', async () => {
  const verify = (prefix: string) => db.modules.verify(version(1), { previous: COUNTS, prefix })
  await db.put('count/a', 1)
  expect(await verify('count/')).toMatchObject({ misfits: 1 })
  await expect(verify('counts/')).rejects.toThrow('declares no keys with the prefix')
})

const EMPTY_STORE: WithSession = async (options, act) => {
  const cluster = await startSingleNode(null, {})
  onTestFinished(() => cluster.close())
  const session = await connectSession({ ...options, servers: SINGLE_NODE_ADDRESS }, undefined, cluster.dial)
  return act(session).finally(() => session.close())
}

test('a leader below the level of a module causes a request to upgrade', async () => {
  const modules = administerModules(async (request) => {
    if (request.type === 'deploy' && request.module === undefined) throw invalid('The request contains no module.')
    return { leader: '', why: '', temporary: false, modules: [] }
  }, EMPTY_STORE)
  await expect(modules.deploy(version(1))).rejects.toThrow('upgrade all nodes first')
})

test('allowBreaking and allowUnreadable each waive only their own check', async () => {
  const typed = (type: string) => `module t; key n("n"): ${type}; export program p(v: ${type}) { put n() v; }`
  const deploy = (options: object) => db.modules.deploy(typed('string'), { ...options, noteWarnings: false })
  await db.modules.deploy(typed('int'))
  await db.put('n', 1)
  await expect(deploy({ allowBreaking: true })).rejects.toThrow(/^the new version of t cannot read/)
  await expect(deploy({ allowUnreadable: true })).rejects.toThrow('could break its callers')
  expect(await deploy({ allowBreaking: true, allowUnreadable: true })).toMatchObject({ unreadable: [{ misfits: 1 }] })
})
