import { hash } from 'node:crypto'
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { limits, type Value } from '../../../lang/index.ts'
import { SYNTAX_MARKERS } from '../../../proto/wire/entries-format.ts'
import { LEVEL, MODULE_MARKER } from '../../../proto/wire/features.ts'
import { MODULE_LIMITS, type ModuleRequest, NO_MODULE } from '../../../proto/wire/modules.ts'
import { type Caller, callerWith, type Token } from '../../access/index.ts'
import { modulesResponse } from '../../api/index.ts'
import { GRANTS_KEY, keysOfModule } from '../../codec/modules.ts'
import { sessionName } from '../../codec/session-name.ts'
import { encodePatch, type PatchEntry } from '../../store/index.ts'
import { kindOfText } from '../program-text.ts'
import type { Request, Respond, Response } from '../requests.ts'
import { createTestLeader, type TestLeader } from '../testing/lead.ts'
import { deploymentOf, storedModule } from '../testing/stored-module.ts'

const ADMIN = callerWith('admin secret')
const SERVICE = callerWith('service secret')

const BANK = storedModule(`module bank;
export program add(cents: int) { put "total" (get "total") + cents; return get "total"; }
export program total() { return get "total"; }
export program parse() { put "tried" true; return int(get "secret"); }
export program count(prefix: string) { return len(scan prefix); }
export program read(name: string) { return get name; }
export program clear(prefix: string) { delete scan prefix; }
export program page() { return len(scan "a/" after (get "secret")); }`)

const READ_ONLY_BANK = storedModule('module bank; export program add(cents: int) { return "read"; }')

/** Builds a module whose program is nested so deeply that it must be parsed on the parser thread. */
const nested = (result: number) =>
  storedModule(`module deep; export program run() { return ${'('.repeat(13)}${result}${')'.repeat(13)}; }`)

let leader: TestLeader
let requests = 0

beforeEach(async () => {
  leader = await createTestLeader()
  return leader.close
})

async function responseTo(send: (respond: Respond) => void): Promise<Response> {
  const responses: Response[] = []
  send((response) => responses.push(response))
  await leader.decree()
  expect(responses).toHaveLength(1)
  return responses[0] as Response
}

const manage = (request: ModuleRequest, caller = ADMIN) =>
  responseTo((respond) => leader.executor.administer({ type: 'modules', request, caller }, respond, 0))
const deploy = (module = BANK, expectedHash?: string) => manage({ type: 'deploy', module, expectedHash })
const remove = (expectedHash?: string) => manage({ type: 'remove', name: 'bank', expectedHash })
const modulesOf = async (request: ModuleRequest) => (await modulesResponse('', await manage(request))).modules

function addToken(name: string, { hash }: Caller, rights: Partial<Token>): Promise<Response> {
  const token = { name, hash, read: [], write: [], isAdmin: false, expiresMs: null, ...rights }
  return responseTo((respond) =>
    leader.executor.administer({ type: 'tokens', request: { type: 'add', token }, caller: ADMIN }, respond, 0),
  )
}

const revoke = () =>
  responseTo((respond) =>
    leader.executor.administer(
      { type: 'tokens', request: { type: 'revoke', name: 'service' }, caller: ADMIN },
      respond,
      0,
    ),
  )

/** Recreates the `SERVICE` token with the given permissions. */
async function grant(call: readonly string[], rights: Partial<Token> = {}): Promise<Response> {
  await addToken('admin', ADMIN, { isAdmin: true })
  await revoke()
  return addToken('service', SERVICE, { call, ...rights })
}

function requestOf(text: string, parameters: Record<string, Value> = {}, caller = SERVICE): Request {
  const kind = kindOfText(text, new Map(Object.entries(parameters)))
  return { session: `xrequest ${++requests}`, number: 1, acked: 0, deadlineMs: 1_000, caller, kind }
}

const send = (request: Request) => responseTo((respond) => leader.executor.submit(request, respond, 0))
const run = (...args: Parameters<typeof requestOf>) => send(requestOf(...args))

const COMMITTED = { type: 'committed' }

describe('deployment', () => {
  it('stores a module, lists its summary, and removes it', async () => {
    await deploy()
    const stored = { ...BANK, hash: hash('sha256', BANK.source, 'hex'), deployedMs: leader.wallClockMs }
    expect(await modulesOf({ type: 'get', name: 'bank' })).toEqual([stored])
    const programs = BANK.programs.map((program) => ({ ...program, text: '' }))
    expect(await modulesOf({ type: 'list' })).toEqual([{ ...stored, source: '', programs }])
    await remove()
    expect(await modulesOf({ type: 'get', name: 'bank' })).toEqual([])
    expect(Array.from(leader.view.scan('', ''), ([key]) => key)).toEqual([GRANTS_KEY, MODULE_MARKER])
  })

  it('checks the expected hash, and accepts a retry', async () => {
    const bankHash = hash('sha256', BANK.source, 'hex')
    expect(await deploy(BANK, bankHash)).toMatchObject({ message: expect.stringContaining('is not deployed') })
    await deploy(BANK, '')
    expect(await deploy(BANK, '')).toMatchObject({ ...COMMITTED, revision: 1 })
    expect(await deploy(READ_ONLY_BANK, '')).toMatchObject({ message: expect.stringContaining(bankHash) })
    expect(await deploy(READ_ONLY_BANK, bankHash)).toMatchObject(COMMITTED)
    expect(await remove(bankHash)).toMatchObject({ code: 'invalid_argument' })
    await remove()
    expect(await remove(bankHash)).toMatchObject(COMMITTED)
  })

  it('needs an administrator', async () => {
    await grant(['bank.*'], { read: [''], write: [''] })
    expect(await manage({ type: 'deploy', module: BANK }, SERVICE)).toMatchObject({ code: 'not_allowed' })
    expect(await manage({ type: 'get', name: 'bank' }, SERVICE)).toMatchObject({ code: 'not_allowed' })
  })

  it.each([
    ['name', { name: 'a.b' }, 'invalid_argument'],
    ['program name', { programs: [{ name: 'x'.repeat(65), canWrite: false, text: '' }] }, 'invalid_argument'],
    ['source size', { source: ' '.repeat(limits.moduleBytesMax + 1) }, 'limit_exceeded'],
    ['total size', { description: ' '.repeat(MODULE_LIMITS.storedBytesMax) }, 'limit_exceeded'],
    ['program count', { programs: Array(limits.exportsMax + 1).fill(BANK.programs[0]) }, 'limit_exceeded'],
  ])('rejects an invalid %s', async (_, change, code) => {
    expect(await deploy({ ...BANK, ...change })).toMatchObject({ code })
    expect(leader.view.features.has('modules')).toBe(false)
  })

  it('keeps the list of all programs small', async () => {
    const programs = Array(limits.exportsMax).fill({ name: 'p'.repeat(64), canWrite: false, text: '' })
    for (let n = 0; n < 52; n += 1) expect(await deploy({ ...BANK, name: `m${n}`, programs })).toMatchObject(COMMITTED)
    expect(await deploy({ ...BANK, programs })).toMatchObject({ code: 'limit_exceeded' })
    expect(await deploy({ ...BANK, name: 'm0', programs, source: 'changed' })).toMatchObject(COMMITTED)
  })

  it('limits the number of modules, but allows replacing one at the limit', async () => {
    for (let count = 1; count < MODULE_LIMITS.modulesMax; count += 1) await deploy({ ...BANK, name: `m${count}` })
    expect(await deploy()).toMatchObject(COMMITTED)
    expect(await deploy({ ...BANK, name: 'more' })).toMatchObject({ code: 'limit_exceeded' })
    expect(await deploy(READ_ONLY_BANK)).toMatchObject(COMMITTED)
  })

  it('replaces or removes a module while the disk is full, but adds none', async () => {
    await deploy()
    leader.executor.shortage = 'the disk is full'
    expect(await deploy({ ...BANK, name: 'more' })).toMatchObject({ code: 'overloaded' })
    expect(await deploy(READ_ONLY_BANK)).toMatchObject(COMMITTED)
    expect(await remove()).toMatchObject(COMMITTED)
  })

  it.each(['module', 'typedModule', 'keyedModule'])(
    'writes the same marker for a module in the field %s',
    async (field) => {
      expect(await manage({ type: 'deploy', module: undefined, [field]: BANK })).toMatchObject(COMMITTED)
      expect([...SYNTAX_MARKERS.keys()].filter((key) => leader.view.get(key) !== undefined)).toEqual([MODULE_MARKER])
    },
  )

  it('deploys a module only once all members have reached its level', async () => {
    const send = (level: number) => manage({ type: 'deploy', ...deploymentOf(BANK, [], level) })
    leader.outdatedBelow = LEVEL
    expect(await send(LEVEL)).toMatchObject({ code: 'version_mismatch' })
    leader.outdatedBelow = Number.POSITIVE_INFINITY
    expect(await send(LEVEL + 1)).toMatchObject({ message: NO_MODULE })
    expect(await send(LEVEL)).toMatchObject(COMMITTED)
  })

  it('changes the format only when a module or a grant is first stored', async () => {
    await grant([])
    await remove()
    await run('call bank.total', {}, ADMIN)
    expect(leader.view.features.has('modules')).toBe(false)
    await grant(['bank.*'])
    expect(leader.view.features.has('modules')).toBe(true)
  })
})

describe('a call by name', () => {
  beforeEach(async () => {
    await run('put "secret" "hunter2";')
    await deploy()
    await grant(['bank.*'])
  })

  it.each([
    ['the program becomes read-only', () => deploy(READ_ONLY_BANK)],
    ['the parameters change', () => deploy(storedModule('module bank; export program add() { put "a" 1; }'))],
    ['the module is removed', () => remove()],
    ['the grant is narrowed', () => grant(['bank.total'])],
    ['the token loses all grants', () => grant([])],
  ])('returns its recorded result after %s', async (_, change) => {
    const request = requestOf('call bank.add', { cents: 5n })
    const first = await send(request)
    expect(first).toMatchObject({ value: 5n, reads: new Map() })
    await change()
    expect(await send(request)).toEqual(first)
    expect(await run('call bank.add', { cents: 5n })).not.toMatchObject({ value: 10n })
  })

  it.each([
    ['only read', () => deploy(READ_ONLY_BANK), { value: 'read' }],
    ['found no program', () => remove(), { code: 'unknown_program' }],
    [
      'had wrong arguments',
      () => deploy(storedModule('module bank; export program add() {}')),
      { code: 'unknown_parameter' },
    ],
    ['had no grant', () => grant(['bank.total']), { code: 'not_allowed' }],
  ])('is not executed by a delayed duplicate if the first attempt %s', async (_, change, expected) => {
    await change()
    const request = requestOf('call bank.add', { cents: 5n })
    expect(await send(request)).toMatchObject(expected)
    await deploy()
    await grant(['bank.*'])
    expect(await send(request)).toMatchObject(expected)
    expect(leader.view.get('total')).toBeUndefined()
  })

  it('has an unknown outcome if it is retried with a revoked token', async () => {
    const request = requestOf('call bank.add', { cents: 5n })
    await send(request)
    await revoke()
    expect(await send(request)).toMatchObject({ code: 'not_allowed', outcome: 'unknown' })
  })

  it('needs a session unless it is read-only, in which case it cannot write and leaves no record', async () => {
    const { sessions } = leader.view.rowCounts
    expect(await send({ ...requestOf('call bank.total'), session: 'r1' })).toMatchObject({
      code: 'protocol_error',
    })
    expect(await send({ ...requestOf('readonly call bank.total'), session: 'r1' })).toMatchObject(COMMITTED)
    expect(await run('readonly call bank.add', { cents: 5n })).toMatchObject({ code: 'protocol_error' })
    expect(leader.view.rowCounts.sessions).toBe(sessions)
  })

  it('needs a grant, whatever keys the token may use and whether or not the program exists', async () => {
    await grant(['bank.tot', 'ban.*'], { read: [''], write: [''] })
    for (const name of ['bank.total', 'bank.absent', 'absent.total']) {
      const rejection = { code: 'not_allowed', message: `the access token may not call ${name}` }
      expect(await run(`call ${name}`, { wrong: 1n })).toMatchObject(rejection)
      expect(await run(`readonly call ${name}`)).toMatchObject(rejection)
    }
  })

  it('gives its token no access to keys, but allows the empty program and idempotency claims', async () => {
    for (const text of ['get "total";', 'put "total" 1;', 'return scan "";', BANK.programs[1]?.text ?? '']) {
      expect(await run(text)).toMatchObject({ code: 'not_allowed' })
    }
    expect(await run('')).toMatchObject(COMMITTED)
    const claim = (request: string) => requestOf('for key in [] { delete key; } return $request;', { request })
    await send({ ...claim('first'), session: 'xclaim' })
    expect(await send({ ...claim('second'), session: 'xclaim' })).toMatchObject({ value: 'first' })
  })

  it('names the parameter and its type if an argument is wrong', async () => {
    const message = expect.stringMatching(/cents.*int/)
    expect(await run('call bank.add', { cents: 'five' })).toMatchObject({ code: 'type_error', message })
    expect(await run('call bank.add')).toMatchObject({ code: 'missing_parameter', message })
    expect(leader.redacted).toEqual([])
  })

  it('logs error details, but omits them from the response and the recorded result', async () => {
    const request = requestOf('call bank.parse')
    const response = await send(request)
    expect(leader.redacted).toMatchObject([{ program: 'bank.parse', details: expect.stringContaining('hunter2') }])
    const { id, code, details } = leader.redacted[0] ?? {}
    const message = `bank.parse failed at line 4; the server has logged the details under the id ${id}`
    expect(response).toEqual({ type: 'failed', code, message, outcome: 'none' })
    expect(await send(request)).toEqual(response)
    expect(await send({ ...request, kind: { type: 'outcome', number: 1 } })).toEqual(response)
    expect(await run('call bank.parse', {}, ADMIN)).toMatchObject({ message: details })
  })

  it('counts a failure once with its line, for any token, despite a second run and a retry', async () => {
    const request = requestOf('call bank.parse')
    leader.executor.submit(request, () => undefined, 0)
    leader.reelect()
    await send(request)
    await send(request)
    for (const prefix of ['', 'dry run ', 'readonly ']) await run(`${prefix}call bank.parse`, {}, ADMIN)
    await run('call bank.absent')
    const { failures } = leader.executor.monitor
    expect(failures.list()).toMatchObject([
      { program: 'bank.parse', line: 4, count: 2 },
      { program: 'bank.absent', code: 'unknown_program', count: 1 },
    ])
    expect(Object.fromEntries(failures.totals)).toEqual({ 'bank.parse': 2, other: 1 })
  })

  it("counts the failure of a user's sent module, but not of Decree's own", async () => {
    for (const [name, warnsOfLimits] of [
      ['user', false],
      ['user', undefined],
      ['migrationBatch', undefined],
    ] as const) {
      const text = `module m; export program ${name}() { return int(get "secret"); }`
      await send({ ...requestOf('', {}, ADMIN), kind: kindOfText(text, new Map(), false, warnsOfLimits) })
    }
    expect(leader.executor.monitor.failures.list()).toMatchObject([{ program: 'm.user', line: 1, count: 2 }])
  })

  it('reports the position of an abort in a helper, but only to a dry run', async () => {
    await deploy(
      storedModule('module m;\nprogram f() { return get "x" ?? abort\n str(1); }\nexport program p() { f(); }'),
    )
    expect(await run('dry run call m.p', {}, ADMIN)).toHaveProperty('usage.abortedAt', { line: 2, column: 33 })
    expect(await run('call m.p', {}, ADMIN)).toEqual({ type: 'aborted', value: '1', reads: new Map() })
  })

  it('rejects a plain call in a session, which an older library would retry as a new request', async () => {
    const request = { ...requestOf('call bank.add', { cents: 5n }), session: sessionName('client', 1) }
    expect(await send(request)).toMatchObject({ code: 'version_mismatch', outcome: 'none' })
  })

  it('redacts the compile error of a stored program', async () => {
    await deploy({ ...BANK, source: '', programs: [{ name: 'total', canWrite: false, text: 'hunter2 hunter2' }] })
    const message = expect.stringMatching(/^bank.total failed at line 1; the server/)
    expect(await run('call bank.total')).toMatchObject({ code: 'syntax_error', message })
  })

  it('returns notes only to administrators, and does not record them', async () => {
    expect(await run('call bank.page')).not.toHaveProperty('notes')
    const request = requestOf('call bank.page', {}, ADMIN)
    expect(await send(request)).toHaveProperty('notes.length', 1)
    expect(await send(request)).not.toHaveProperty('notes')
  })

  it('cannot reach hidden keys', async () => {
    expect(await run('call bank.read', { name: '\0access' })).toMatchObject({ code: 'invalid_key' })
    expect(await run('call bank.count', { prefix: '\0' })).toMatchObject({ code: 'invalid_key' })
    expect(await run('call bank.count', { prefix: '' })).toMatchObject({ value: 1n })
    expect(await run('call bank.clear', { prefix: '' })).toMatchObject(COMMITTED)
    expect(await run('call bank.count', { prefix: '' })).toMatchObject({ value: 0n })
  })

  it('appears under its name in the load statistics', async () => {
    await run('call bank.total')
    expect(leader.executor.monitor.status(0).programs.at(-1)).toMatchObject({ text: 'bank.total', runs: 1 })
  })
})

it('a response combines the notes from compiling and from running a program', async () => {
  expect(await run('put ("user/" + $id) 1 ttl 30;', { id: null })).toHaveProperty('notes.length', 2)
})

describe('compilation', () => {
  function leadAgain(): void {
    leader.executor.deposed(null)
    leader.executor.leading(1, null, 0)
    leader.executor.established()
  }

  it('is not repeated by a new term, which reads only the summaries of called modules', async () => {
    await deploy()
    await deploy(nested(1))
    await run('call bank.total')
    const { programs } = leader.executor
    expect(programs.misses).toBe(1)
    const get = vi.spyOn(leader.view, 'get')
    leadAgain()
    leader.submit('call bank.total')
    leader.submit('call bank.total')
    expect(get.mock.calls.flat().filter((key) => key.includes('module'))).toEqual([keysOfModule('bank')[0]])
    expect(leader.executor.programs).toEqual(programs)
  })

  it('does not delay other requests, and the waiting call then runs the latest version', async () => {
    await deploy(nested(1))
    const responses = leader.submit('call deep.run')
    expect(await run('put "a" 1;')).toMatchObject(COMMITTED)
    await deploy(nested(2))
    expect(responses).toEqual([])
    leader.parse()
    await leader.decree()
    expect(responses).toMatchObject([{ value: 2n }])
  })

  it('parses a program again only if a deployment has changed more than its lines', async () => {
    leader = await createTestLeader({ programCacheBytes: 1 })
    onTestFinished(leader.close)
    const failing = (n: number) => nested(n).source.replace('; }', ' / 0; }')
    await deploy(storedModule(failing(1)))
    leader.submit('call deep.run')
    leader.parse()
    await deploy(storedModule(`\n\n${failing(1)}`))
    expect(await run('call deep.run')).toMatchObject({ code: 'division_by_zero', position: { line: 3 } })
    await deploy(storedModule(failing(2)))
    leader.submit('call deep.run')
    expect(leader.jobs).toHaveLength(1)
  })

  it('does not reuse an unchosen deployment for a later one with the same revision', async () => {
    leader.executor.administer(
      { type: 'modules', request: { type: 'deploy', module: READ_ONLY_BANK }, caller: ADMIN },
      () => undefined,
      0,
    )
    leader.submit('call bank.add')
    leadAgain()
    await deploy()
    expect(await run('call bank.add', { cents: 5n })).toMatchObject({ value: 5n })
  })
})

describe('a restore', () => {
  let backup: (readonly [string, PatchEntry])[]

  beforeEach(async () => {
    await deploy()
    await grant(['bank.total'])
    await run('put "total" 7;', {}, ADMIN)
    backup = [...leader.view.scan('', '')]
    leader = await createTestLeader()
    onTestFinished(leader.close)
  })

  function restore(count = backup.length): Promise<Response> {
    const patch = encodePatch({ revision: 9, timeMs: 1, entries: new Map(backup.slice(0, count)), sessions: new Map() })
    const chunk = { backup: 'one', entries: backup.length, from: 0, patch }
    return responseTo((respond) => leader.executor.administer({ type: 'restore', chunk }, respond, 0))
  }

  it('restores modules and grants', async () => {
    await restore()
    expect(await run('call bank.total')).toMatchObject({ value: 7n })
    expect(await run('call bank.add', { cents: 1n })).toMatchObject({ code: 'not_allowed' })
  })

  it('requires a cluster without modules, but allows existing grants', async () => {
    await grant(['bank.add'])
    await deploy(nested(1))
    expect(await restore()).toMatchObject({ message: expect.stringContaining('the cluster has modules') })
    await manage({ type: 'remove', name: 'deep' })
    expect(await restore()).toMatchObject(COMMITTED)
    expect(await run('call bank.add', { cents: 1n })).toMatchObject({ value: 8n })
  })

  it.each([3, 4])('blocks calls and deployments after %i entries, and leaves no module if undone', async (count) => {
    await restore(count)
    expect(await run('call bank.total')).toMatchObject({ code: 'overloaded' })
    expect(await deploy(nested(1))).toMatchObject({ code: 'overloaded' })
    await responseTo((respond) => leader.executor.administer({ type: 'undoRestore' }, respond, 0))
    expect(Array.from(leader.view.scan('', ''), ([key]) => key)).toEqual([GRANTS_KEY, MODULE_MARKER])
    expect(await restore()).toMatchObject(COMMITTED)
  })

  it('rejects a malformed module', async () => {
    backup = [[keysOfModule('bank')[0], { revision: 1, version: 0, value: Uint8Array.of(255) }]]
    expect(await restore()).toMatchObject({ message: expect.stringContaining('does not contain a module') })
  })
})
