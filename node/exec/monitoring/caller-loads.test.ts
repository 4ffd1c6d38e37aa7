import { expect, test } from 'vitest'
import type { Program } from '../../../lang/index.ts'
import { ANONYMOUS, type Caller, callerWith, type Token, Tokens, withAddress } from '../../access/index.ts'
import { failed, type Request } from '../requests.ts'
import { CallerLoads } from './caller-loads.ts'

const DAY_MS = 86_400_000
const JOB = callerWith('job')
const APP = callerWith('app')
const COMMITTED = { type: 'committed', revision: 1, reads: new Map(), value: null, complete: true } as const

const tokenOf = (name: string, more: Partial<Token> = {}): Token => {
  return {
    name,
    hash: callerWith(name).hash,
    read: [],
    write: [],
    isAdmin: false,
    expiresMs: null,
    createdMs: 0,
    ...more,
  }
}
const callBy = (caller: Caller, name = 'shop.find'): Request => {
  const kind = { type: 'call', name, module: 'shop', parameters: new Map(), mode: 'readonly' } as const
  return { session: '', number: 1, acked: 0, deadlineMs: 0, caller, kind }
}
const programNamed = (name: string) => ({ name, shapeKey: name }) as Program

function setUp(tokens = [tokenOf('job'), tokenOf('app')]) {
  const state = { nowMs: 0, tokens }
  const lines: object[] = []
  const loads = new CallerLoads({
    tokens: () => new Tokens(state.tokens),
    warn: (fields, message) => lines.push({ ...fields, message }),
    nowMs: () => state.nowMs,
    wallClockMs: () => state.nowMs,
  })
  const pass = (ms: number) => {
    state.nowMs += ms
    loads.tick()
  }
  return { loads, state, lines, pass }
}

test('calls, costs, failures and connections are counted by token, or by address without one', () => {
  const { loads } = setUp()
  const remote = withAddress(ANONYMOUS, '10.0.0.9')
  loads.listClients = () => [[JOB], [JOB, APP], [remote]].map((callers) => ({ callers, certificate: undefined }))
  loads.charge(callBy(JOB), 10, programNamed('shop.find'))
  loads.charge(callBy(JOB, 'shop.report'), 900, programNamed('shop.report'))
  loads.charge(callBy(JOB), 10, programNamed('shop.find'))
  loads.responded(callBy(JOB), COMMITTED)
  loads.responded(callBy(JOB, 'shop.absent'), failed('unknown_program', ''))
  loads.responded(callBy(APP), { type: 'redirect', leader: null, proposed: false })
  expect(loads.status.callers).toMatchObject([
    { kind: 'token', name: 'job', calls: 2, cost: 920, failed: 1, connections: 2, program: 'shop.report' },
    { kind: 'token', name: 'app', calls: 0, connections: 1 },
    { kind: 'address', name: '10.0.0.9', connections: 1 },
  ])
  expect(Object.fromEntries(loads.programs)).toEqual({
    'shop.find': { calls: 1, cost: 20 },
    'shop.report': { calls: 0, cost: 900 },
  })
})

test('an expensive call in the past does not hide the program that a caller runs now', () => {
  const { loads, pass } = setUp()
  loads.charge(callBy(APP), 500_000, programNamed('shop.fill'))
  for (let second = 0; second < 8; second += 1) {
    pass(1_000)
    loads.charge(callBy(APP), 500, programNamed('shop.find'))
  }
  expect(loads.status.callers).toMatchObject([{ program: 'shop.find' }])
})

test('the number of callers is bounded, and unknown tokens displace no other caller', () => {
  const { loads } = setUp()
  loads.responded(callBy(APP), COMMITTED)
  for (let n = 0; n < 2_000; n += 1) loads.rejected(callerWith(`guess ${n}`))
  expect(loads.status.callers).toMatchObject([{ name: 'app' }, { name: '', problem: 'unknown', rejected: 2_000 }])
  for (let n = 0; n < 2_000; n += 1) loads.rejected(withAddress(ANONYMOUS, `address ${n}`))
  expect(loads.status.callers.length).toBeLessThanOrEqual(501)
  expect(loads.status.callers[0]).toMatchObject({ name: 'app', calls: 1 })
})

test('the totals of the callers without a token do not fall when their addresses are evicted', () => {
  const { loads } = setUp()
  for (let n = 0; n < 2_000; n += 1) loads.responded(callBy({ hash: '', secret: '', address: `a${n}` }), COMMITTED)
  expect(loads.status.callers.length).toBeLessThan(2_000)
  expect(loads.shared.none.calls).toBe(2_000)
})

test('programs beyond the limit of names are counted together', () => {
  const { loads } = setUp()
  for (let n = 0; n < 2_003; n += 1) {
    const call = callBy(callerWith('app'), `shop.p${n}`)
    loads.charge(call, 10)
    loads.responded(call, COMMITTED)
  }
  expect([loads.programs.size, loads.programs.get('other')]).toEqual([2_001, { calls: 3, cost: 30 }])
})

test('lasting overload is reported with its heaviest caller, and logged every ten seconds', () => {
  const { loads, lines, pass } = setUp()
  loads.charge(callBy(APP), 1e6, programNamed('shop.earlier'))
  for (let second = 0; second < 120; second += 1) pass(1_000)
  for (let second = 1; second <= 15; second += 1) {
    loads.charge(callBy(JOB), 9_000, programNamed('shop.report'))
    loads.charge(callBy(APP), 1_000, programNamed('shop.find'))
    loads.overloaded(2)
    pass(1_000)
    expect(loads.status.overload?.failed).toBe(second < 3 ? undefined : 2 * second)
  }
  const line = { token: 'job', program: 'shop.report', costPercent: 90, message: expect.stringContaining('overloaded') }
  expect(lines).toEqual([6, 20].map((count) => ({ ...line, count })))
  loads.charge(callBy(APP), 1e6, programNamed('shop.later'))
  pass(200_000)
  expect(loads.status.overload).toMatchObject({ heaviest: { name: 'job' }, agoMs: 201_000 })
  pass(100_000)
  expect(loads.status.overload).toBeUndefined()
})

test('scattered rejections are not an overload', () => {
  const { loads, pass } = setUp()
  for (let n = 0; n < 10; n += 1) {
    loads.overloaded(1)
    pass(1_000)
    pass(20_000)
  }
  expect(loads.status.overload).toBeUndefined()
})

test('a node that cannot read the tokens does not take them for revoked', () => {
  const { loads, state } = setUp()
  loads.responded(callBy(APP), COMMITTED)
  state.tokens = []
  expect([loads.isShutOut(APP), loads.status.callers[0]?.problem]).toEqual([false, ''])
})

test('a token in use is reported before and after its expiry, and a revoked one keeps its name', () => {
  const { loads, state, lines, pass } = setUp([tokenOf('job'), tokenOf('app', { expiresMs: 90 * DAY_MS })])
  const problemAfter = (days: number, isUsed = true) => {
    state.nowMs += days * DAY_MS
    loads.tick()
    if (isUsed) loads.responded(callBy(APP), COMMITTED)
    pass(10_000)
    return loads.status.callers[0]?.problem
  }
  expect([problemAfter(75), problemAfter(3, false), problemAfter(1), problemAfter(0)]).toEqual([
    '',
    '',
    'expiring',
    'expiring',
  ])
  expect([loads.isShutOut(APP), problemAfter(12, false), loads.isShutOut(APP)]).toEqual([false, 'expired', true])
  loads.rejected(APP)
  pass(10_000)
  expect(lines).toMatchObject([
    { token: 'app', minutesLeft: 11 * 24 * 60, message: 'the credentials of a client expire soon' },
    { token: 'app', problem: 'expired', count: 1 },
  ])
  state.tokens = [tokenOf('job')]
  expect(loads.status.callers).toMatchObject([{ name: 'app', problem: 'revoked' }])
  expect([APP, JOB, callerWith('too new')].map((caller) => loads.isShutOut(caller))).toEqual([true, false, false])
})

test("a connected client's certificate is reported only near its expiry", () => {
  const { loads, pass } = setUp()
  const certificate = { name: 'shop', createdMs: 0, expiresMs: 4 * DAY_MS }
  loads.listClients = () => [{ callers: [], certificate }]
  pass(2.9 * DAY_MS)
  expect(loads.status.callers).toEqual([])
  pass(0.2 * DAY_MS)
  expect(loads.status.callers).toMatchObject([{ kind: 'certificate', name: 'shop', problem: 'expiring' }])
})
