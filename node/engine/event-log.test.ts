import { expect, it } from 'vitest'
import { Core } from '../core/index.ts'
import { EventLog, type Log } from './event-log.ts'

function captureLog(): { readonly log: Log; readonly logged: string[]; readonly fields: object[] } {
  const logged: string[] = []
  const fields: object[] = []
  const say = (level: string) => (given: object, message: string) => {
    logged.push(`${level}: ${message}`)
    fields.push(given)
  }
  return { log: { debug: say('debug'), info: say('info'), warn: say('warn'), error: say('error') }, logged, fields }
}

const members = ['1', '2', '3'].map((digit) => ({ id: digit.padStart(16, '0'), address: `${digit}:1` }))
const config = { cluster: 'c', version: 1, members }
const MARKS = { complete: 0, from: 1, applied: 0, floor: 0 }
const NEW = { config, promised: { counter: 0, node: '' }, accepted: null, marks: MARKS, sync: null, recent: [] }

it('logs once that a node is behind, even at slot 0, and once that it has caught up', () => {
  const { log, logged } = captureLog()
  const events = new EventLog(log)
  const { state } = new Core(members[0]!.id, NEW)
  const sync = {
    nonce: 1,
    source: members[1]!.id,
    everything: false,
    whole: false,
    after: 0,
    cursor: '',
    token: 0,

    progressAt: 0,
  }
  for (let tick = 0; tick < 3; tick += 1) events.tick({ ...state, knownChosen: 500, sync })
  for (let tick = 0; tick < 3; tick += 1) {
    events.tick({ ...state, knownChosen: 500, marks: { ...MARKS, complete: 500, applied: 500 } })
  }
  expect(logged).toEqual(['info: lagging behind the other nodes; catching up', 'info: caught up'])
})

it('logs the loss and the return of a peer once each', () => {
  const { log, logged } = captureLog()
  const events = new EventLog(log)
  events.onPeerLost('2:1')
  events.onPeerLost('2:1')
  events.recordContact('2:1')
  events.recordContact('2:1')
  expect(logged).toEqual(['warn: lost a peer', 'info: a lost peer is back'])
})

it('logs once when there has been no leader for longer than an election, and once when there is one again', () => {
  const { log, logged } = captureLog()
  const events = new EventLog(log)
  const { state } = new Core(members[0]!.id, NEW)
  let leaderHeardAt = 0
  const pass = (from: number, to: number) => {
    for (let tick = from; tick < to; tick += 1) events.tick({ ...state, tick, leaderHeardAt })
  }
  pass(0, 300)
  leaderHeardAt = 299
  pass(300, 599)
  expect(logged).toEqual([])
  // Simulate the state after the connection to the leader breaks.
  leaderHeardAt = Number.NEGATIVE_INFINITY
  pass(599, 2_000)
  expect(logged).toEqual([expect.stringMatching(/^warn: there is no leader, so calls fail; a majority/)])
  leaderHeardAt = 2_000
  pass(2_000, 2_100)
  expect(logged.slice(1)).toEqual(['info: there is a leader again'])
})

it('lists only current members as lost when there is no leader', () => {
  const { log, fields } = captureLog()
  const events = new EventLog(log)
  const { state } = new Core(members[0]!.id, NEW)
  for (const address of ['3:1', 'removed:1', '2:1']) events.onPeerLost(address)
  events.tick({ ...state, tick: 1_000 })
  expect(fields.at(-1)).toEqual({ lost: '2:1,3:1' })
})

it('logs an unplanned leader change at info level, and a planned one at debug level', () => {
  const { log, logged } = captureLog()
  const events = new EventLog(log)
  events.onRoleChanged('leader', null, 1)
  events.onRoleChanged('follower', null, 1)
  events.onRoleChanged('leader', null, 2)
  events.onMessage({
    cluster: 'c',
    from: members[0]!.id,
    to: members[1]!.id,
    body: { type: 'handoff', ballot: { counter: 2, node: members[0]!.id } },
  })
  events.onRoleChanged('follower', { id: members[1]!.id, address: '2:1' }, 3)
  expect(logged).toEqual(['info: leading', 'info: no longer leading', 'info: leading', 'debug: no longer leading'])
})
