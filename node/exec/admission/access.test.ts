import { beforeEach, describe, expect, it } from 'vitest'
import { type Caller, callerWith, type Token } from '../../access/index.ts'
import type { Request, Response, TokenRequest } from '../requests.ts'
import { createTestLeader, type TestLeader } from '../testing/lead.ts'

const ADMIN = callerWith('admin secret')
const USER = callerWith('user secret')
const OTHER = callerWith('other secret')

let leader: TestLeader
let numbers = 0

function token(name: string, { hash }: Caller, rights: Partial<Token> = {}): TokenRequest {
  return { type: 'add', token: { name, hash, read: [], write: [], isAdmin: false, expiresMs: null, ...rights } }
}

async function change(request: TokenRequest, caller: Caller | undefined = ADMIN): Promise<Response | undefined> {
  const responses: Response[] = []
  leader.executor.administer({ type: 'tokens', request, caller }, (response) => responses.push(response), 0)
  await leader.decree()
  return responses[0]
}

async function ask(request: Partial<Request> & Pick<Request, 'kind'>): Promise<Response | undefined> {
  const responses: Response[] = []
  numbers += 1
  const full = { session: `xrequest ${numbers}`, number: 1, acked: 0, deadlineMs: 1_000, ...request }
  leader.executor.submit(full, (response) => responses.push(response), 0)
  // The leader may need several event loop turns to answer a read or to run an expensive program.
  for (let turns = 0; turns < 5 && responses.length === 0; turns += 1) {
    leader.turn()
    await leader.decree()
  }
  expect(responses).toHaveLength(1)
  return responses[0]
}

const run = (text: string, caller?: Caller, parameters: Record<string, string> = {}): Promise<Response | undefined> =>
  ask({ caller, kind: { type: 'program', text, parameters: new Map(Object.entries(parameters)) } })

const REJECTED = { type: 'failed', code: 'not_allowed', outcome: 'none' }

beforeEach(async () => {
  leader = await createTestLeader()
  return () => leader.close()
})

describe('a cluster without tokens', () => {
  it('runs every program, with or without a token', async () => {
    expect(await run('put "a" 1;', callerWith(''))).toMatchObject({ type: 'committed' })
    expect(await run('get "a";', USER)).toMatchObject({ reads: new Map([['a', 1n]]) })
  })

  it('requires the first token to be an admin token that never expires', async () => {
    const rejected = { type: 'failed', code: 'invalid_argument' }
    expect(await change(token('app', USER, { read: [''] }))).toMatchObject(rejected)
    const expiresMs = leader.wallClockMs + 1_000
    expect(await change(token('ops', ADMIN, { isAdmin: true, expiresMs }))).toMatchObject(rejected)
    expect(await run('return 1;', callerWith(''))).toMatchObject({ type: 'committed' })
  })
})

describe('a cluster with tokens', () => {
  beforeEach(async () => {
    await run('put "own/1" "o"; put "shown/1" "s"; put "secret/1" "value"; put "secret/2" "x";')
    expect(await change(token('ops', ADMIN, { isAdmin: true }))).toMatchObject({ type: 'committed' })
    await change(token('app', USER, { read: ['own/', 'shown/'], write: ['own/', 'drop/'] }))
    await change(token('other', OTHER, { read: [''], write: ['secret/'] }))
  })

  it.each([
    ['without a token', callerWith(''), 'can only be used with an access token'],
    ['with an unknown token', callerWith('guessed'), 'the access token is not valid'],
  ])('rejects every kind of request %s', async (_, caller, message) => {
    for (const kind of [
      { type: 'program', text: 'return 1;', parameters: new Map() },
      { type: 'program', text: 'put "own/1" 1;', parameters: new Map() },
      { type: 'open' },
      { type: 'outcome', number: 1 },
    ] as const) {
      expect(await ask({ kind, caller })).toMatchObject({ ...REJECTED, message: expect.stringContaining(message) })
    }
    expect(leader.view.get('own/1')?.value).toBe('o')
  })

  it('reports an unknown outcome when it rejects the retry of an executed request', async () => {
    const expiresMs = leader.wallClockMs + 1_000
    await change(token('brief', OTHER, { write: ['w/'], expiresMs }))
    const write = (): Promise<Response | undefined> =>
      ask({ caller: OTHER, session: 'xsame', kind: { type: 'program', text: 'put "w/a" 1;', parameters: new Map() } })
    expect(await write()).toMatchObject({ type: 'committed' })
    leader.wallClockMs = expiresMs
    expect(await write()).toMatchObject({ ...REJECTED, outcome: 'unknown' })
    expect(await run('put "w/b" 1;', OTHER)).toMatchObject(REJECTED)
  })

  it('does not reveal the size of a value that a program may write but not read', async () => {
    await run('put "w/small" $v;', ADMIN, { v: 'x' })
    await run('put "w/large" $v;', ADMIN, { v: 'x'.repeat(100_000) })
    await change(token('writer', OTHER, { write: ['w/'] }))
    const keys = ['w/small', 'w/large', 'w/other']
    const loops = 'for a in n { for b in n { for c in n { for d in n { for e in n { x = a; } } } } }'
    const costly = keys.map((key) => `put "${key}" 1; n = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]; ${loops}`)
    const responses = []
    for (const text of costly) responses.push(await run(text, OTHER))
    expect(responses[0]).toMatchObject({ type: 'failed', code: 'limit_exceeded' })
    expect(responses[1]).toEqual(responses[0])
    expect(responses[2]).toEqual(responses[0])
    leader.executor.shortage = 'no space'
    for (const key of keys) expect(await run(`put "${key}" "yy";`, OTHER)).toMatchObject({ type: 'failed' })
  })

  it("runs programs that stay within the token's permissions", async () => {
    expect(await run('x = get "own/1"; put "own/2" x + (get "shown/1"); put "drop/1" 1;', USER)).toMatchObject({
      type: 'committed',
    })
    expect(await run('return scan "own/";', USER)).toMatchObject({
      value: [
        ['own/1', 'o'],
        ['own/2', 'os'],
      ],
    })
    expect(await run('put "secret/9" 1; return scan "";', ADMIN)).toMatchObject({ type: 'committed' })
  })

  it.each([
    ['get "secret/1";', 'may not read "secret/1"'],
    ['return exists "secret/1";', 'may not read "secret/1"'],
    ['return version "secret/3";', 'may not read "secret/3"'],
    ['return revision "secret/1";', 'may not read "secret/1"'],
    ['return expires "secret/1";', 'may not read "secret/1"'],
    ['return scan "secret/";', 'may not read all keys that start with "secret/"'],
    ['return scan "own";', 'may not read all keys that start with "own"'],
    ['return scan "";', 'may not read all keys'],
    ['put "secret/1" 1;', 'may not write "secret/1"'],
    ['delete "secret/1";', 'may not write "secret/1"'],
    ['put "shown/1" 1;', 'may not write "shown/1"'],
    ['put "drop/1" 1; return get "drop/1";', 'may not read "drop/1"'],
    ['get $key;', 'may not read "secret/1"'],
    ['put $key 1;', 'may not write "secret/1"'],
    ['return scan $key;', 'may not read all keys that start with "secret/1"'],
    ['if false { get $key; } put "own/1" 1;', 'may not read "secret/1"'],
    ['if false { put $key 1; } put "own/1" 1;', 'may not write "secret/1"'],
    ['k = "secret/" + "1"; put "own/1" 1; return get k;', 'may not read "secret/1"'],
    ['for k in ["own/1", $key] { put k 1; }', 'may not write "secret/1"'],
    ['for p in ["own/", ""] { x = scan p; }', 'may not read all keys'],
  ])('rejects %s', async (text, message) => {
    const parameters: Record<string, string> = text.includes('$key') ? { key: 'secret/1' } : {}
    const before = leader.view.revision
    expect(await run(text, USER, parameters)).toMatchObject({
      ...REJECTED,
      message: expect.stringContaining(`the access token ${message}`),
      readable: ['own/', 'shown/'],
    })
    expect(leader.view.revision).toBe(before)
  })

  it('responds identically whether or not a forbidden key exists', async () => {
    const texts = [
      'get KEY;',
      'delete KEY;',
      'put KEY 1;',
      'return exists KEY;',
      'k = KEY + ""; return get k;',
      'return scan KEY;',
    ]
    for (const text of texts) {
      const [there, missing] = await Promise.all(
        ['"secret/1"', '"secret/7"'].map(async (key) => run(text.replace('KEY', key), USER)),
      )
      expect(JSON.stringify(there).replaceAll('secret/1', 'secret/7')).toBe(JSON.stringify(missing))
    }
  })

  it('hides internal records from scans', async () => {
    const entries = [
      ['own/1', 'o'],
      ['secret/1', 'value'],
      ['secret/2', 'x'],
      ['shown/1', 's'],
    ]
    expect(await run('return scan "";', ADMIN)).toMatchObject({ value: entries })
    expect(await run('return scan "" reverse;', ADMIN)).toMatchObject({ value: entries.reverse() })
    expect(await run('return scan "" after "own/1" reverse;', ADMIN)).toMatchObject({ value: [] })
  })

  it('does not return a recorded result to the holder of another token', async () => {
    const text = 'put "secret/9" 1; return get "secret/1";'
    const kind = { type: 'program', text, parameters: new Map() } as const
    const session = 'xthe id of a request'
    expect(await ask({ session, kind, caller: OTHER })).toMatchObject({ value: 'value' })
    expect(await ask({ session, kind, caller: OTHER })).toMatchObject({ value: 'value' })
    expect(await ask({ session, kind, caller: USER })).toMatchObject(REJECTED)

    const opened = await ask({ session: '', number: 0, kind: { type: 'open' }, caller: OTHER })
    const client = `s${opened?.type === 'opened' ? opened.session : ''}`
    expect(await ask({ session: client, kind, caller: OTHER })).toMatchObject({ value: 'value' })
    expect(await ask({ session: client, kind, caller: USER })).toMatchObject({ code: 'session_expired' })
  })

  describe('a token without write access', () => {
    const READER = callerWith('reader secret')
    const program = (text: string) => ({ type: 'program', text, parameters: new Map() }) as const
    const open = async () => {
      const opened = await ask({ session: '', number: 0, kind: { type: 'open' }, caller: READER })
      return opened?.type === 'opened' ? `s${opened.session}` : ''
    }
    const give = async (rights: Partial<Token>) => {
      await change({ type: 'revoke', name: 'reader' })
      await change(token('reader', READER, rights))
    }

    beforeEach(() => give({ read: ['own/'] }))

    it('creates no session records', async () => {
      const { sessions } = leader.view.rowCounts
      const large = `for k in [] { put k 1; } return "${'x'.repeat(5_000)}";`
      for (const session of ['xa', 'lb', await open(), await open()]) {
        expect(await ask({ session, kind: program(large), caller: READER })).toMatchObject({ type: 'committed' })
        const put = program('for k in ["own/1"] { put k 1; }')
        expect(await ask({ session, kind: put, number: 2, caller: READER })).toMatchObject(REJECTED)
        await ask({ session, kind: { type: 'outcome', number: 3 }, caller: READER })
      }
      expect(leader.view.rowCounts.sessions).toBe(sessions)
    })

    it.each([['client'], ['single-request']])('still gets the results recorded in a %s session', async (kind) => {
      await give({ write: ['own/'] })
      const session = kind === 'client' ? await open() : 'xone'
      const put = { session, kind: program('put "own/1" 7;'), caller: READER }
      const done = await ask(put)
      expect(done).toMatchObject({ type: 'committed' })
      await give({ read: ['own/'] })
      expect(await ask(put)).toEqual(done)
      expect(await ask({ ...put, kind: { type: 'outcome', number: 1 } })).toEqual(done)
    })

    it('cannot execute a rejected request after gaining write access', async () => {
      await give({ write: ['own/'] })
      const before = await open()
      await give({})
      const fresh = await open()
      const put = { number: 5, kind: program('put "own/1" "later";'), caller: READER }
      expect(await ask({ ...put, session: before })).toMatchObject({ code: 'session_expired' })
      expect(await ask({ ...put, session: fresh })).toMatchObject(REJECTED)
      const asked = { ...put, kind: { type: 'outcome', number: 5 } } as const
      expect(await ask({ ...asked, session: fresh })).toMatchObject({ code: 'cancelled' })
      await give({ write: ['own/'] })
      expect(await ask({ ...put, session: fresh })).toMatchObject({ code: 'session_expired' })
      expect(leader.view.get('own/1')?.value).toBe('o')
      expect(await ask({ ...put, session: await open() })).toMatchObject({ type: 'committed' })
    })
  })

  it('rejects a token as soon as it is revoked', async () => {
    expect(await change({ type: 'revoke', name: 'app' })).toMatchObject({ type: 'committed' })
    expect(await run('get "own/1";', USER)).toMatchObject(REJECTED)
    expect(await run('get "own/1";', OTHER)).toMatchObject({ type: 'committed' })
  })

  it('rejects an expired token', async () => {
    const late = callerWith('late')
    await change(token('late', late, { read: [''], expiresMs: leader.wallClockMs + 1_000 }))
    expect(await run('get "own/1";', late)).toMatchObject({ type: 'committed' })
    leader.wallClockMs += 1_000
    expect(await run('get "own/1";', late)).toMatchObject(REJECTED)
  })

  it('lets only administrators see and change tokens', async () => {
    for (const caller of [USER, OTHER, callerWith('')]) {
      expect(await change({ type: 'list' }, caller)).toMatchObject(REJECTED)
      expect(await change({ type: 'revoke', name: 'app' }, caller)).toMatchObject(REJECTED)
      expect(await change(token('mine', callerWith('mine'), { isAdmin: true }), caller)).toMatchObject(REJECTED)
    }
    expect(await change({ type: 'list' })).toMatchObject({ value: { length: 3 } })
  })

  it('accepts a retried request to add a token, but rejects a different token with the same name', async () => {
    expect(await change(token('app', USER))).toMatchObject({ type: 'committed' })
    expect(await change(token('app', OTHER))).toMatchObject({ code: 'invalid_argument' })
  })

  it('does not revoke the last admin token', async () => {
    expect(await change({ type: 'revoke', name: 'ops' })).toMatchObject({ code: 'invalid_argument' })
    await change(token('more', callerWith('more'), { isAdmin: true }))
    expect(await change({ type: 'revoke', name: 'ops' })).toMatchObject({ type: 'committed' })
    expect(await change({ type: 'list' })).toMatchObject(REJECTED)
  })

  it('does not restrict in-process requests', async () => {
    expect(await run('get "secret/1";')).toMatchObject({ type: 'committed' })
  })
})

it('a delayed retry of a token update does not undo a later update', async () => {
  const rights = (prefix: string) => ({ read: [prefix], write: [], isAdmin: false })
  const update = (from: string, to: string) =>
    change({ type: 'update', name: 'late', expected: rights(from), rights: rights(to) })
  await change(token('ops', ADMIN, { isAdmin: true }))
  await change(token('late', OTHER, rights('a')))
  const outcomes = [await update('a', 'b'), await update('a', 'b'), await update('b', 'c'), await update('a', 'b')]
  expect(outcomes.map((response) => response?.type)).toEqual(['committed', 'committed', 'committed', 'failed'])
  expect(await run('get "b";', OTHER)).toMatchObject(REJECTED)
})
