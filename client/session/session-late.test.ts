import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { ClientFrame, Program, Response } from '../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../errors.ts'
import { NO_WATCHES } from '../testing/call.ts'
import { committed, failed, isGreeting, redirect } from '../testing/fake-server.ts'
import type { Dial } from './channel.ts'
import { Session } from './session.ts'

type Kind = NonNullable<Response['kind']>
type Respond = (kind: Kind) => void

/** The current test's request handler. It is not called for the client's initial greeting or for opening a session. */
let serve: (request: ClientFrame['requests'][number], response: Respond) => void
let frames: ClientFrame[]
/** If set, every connection attempt fails with this error. */
let outage: DecreeError | undefined
let session: Session

const dial: Dial = () => ({
  ...NO_WATCHES,
  open: (events) => ({
    write: (frame) => {
      const error = outage
      if (error !== undefined) return void setTimeout(() => events.ended({ error, fatal: false, arrived: false }), 1)
      frames.push(frame)
      for (const request of frame.requests) {
        const respond: Respond = (kind) => {
          const frame = { responses: [{ number: request.number, kind }], members: undefined }
          setTimeout(() => events.received(frame), 1)
        }
        if (request.kind?.$case === 'open') respond({ $case: 'opened', value: { session: 7 } })
        else if (isGreeting(request)) respond(committed({}))
        else serve(request, respond)
      }
    },
    cancel: () => {},
  }),
  close: () => {},
})

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
  frames = []
  outage = undefined
  session = new Session(
    ['server:1'],
    () => {},
    () => {},
    dial,
  )
  await vi.advanceTimersByTimeAsync(10)
})

afterEach(() => {
  session.close()
  vi.useRealTimers()
})

const PROGRAM: Program = { text: 'put "a" 1;', parameters: [] }

/** Runs a write, and returns its outcome and completion time. */
function run(timeoutMs: number): Promise<{ readonly end: string; readonly atMs: number }> {
  const ended = (end: string) => ({ end, atMs: performance.now() })
  return session.execute(PROGRAM, true, { timeoutMs }).then(
    ({ $case }) => ended($case),
    ({ code, outcome }: DecreeError) => ended(`${code} ${outcome}`),
  )
}

test('calls that are too close to their deadlines do not hold up new calls', async () => {
  // Respond slowly, so that the client expects each call to take a second. Then report an overload, so that the client
  // lowers its in-flight limit to 16.
  serve = (_, respond) => setTimeout(() => respond(committed({})), 1_000)
  const first = Array.from({ length: 300 }, () => run(20_000))
  await vi.advanceTimersByTimeAsync(1_500)
  await Promise.all(first)
  serve = (_, respond) => respond(failed('overloaded', 'too much', false, 60_000))
  const rejected = run(3_000)
  await vi.advanceTimersByTimeAsync(50)
  expect(await rejected).toMatchObject({ end: 'overloaded none' })
  // Send 16 calls to reach the in-flight limit. The server holds the calls and then redirects them. By that point, the
  // client estimates that there is too little time left to retry.
  const held: Respond[] = []
  serve = (_, response) => held.push(response)
  const late = Array.from({ length: 16 }, () => run(3_000))
  await vi.advanceTimersByTimeAsync(1_600)
  expect(held).toHaveLength(16)
  serve = (_, respond) => respond(committed({}))
  for (const respond of held) respond(redirect(''))
  await vi.advanceTimersByTimeAsync(5)
  const sentMs = performance.now()
  const next = run(60_000)
  await vi.advanceTimersByTimeAsync(3_000)
  const { end, atMs } = await next
  expect(end).toBe('committed')
  expect(atMs - sentMs).toBeLessThan(200)
  for (const { end } of await Promise.all(late)) expect(end).toMatch(/^(committed|overloaded none)$/)
})

test('an outage right after an overload is reported as a timeout with its cause and outcome none', async () => {
  serve = (_, respond) => respond(failed('overloaded', 'too much', false, 60_000))
  const rejected = run(1_000)
  await vi.advanceTimersByTimeAsync(50)
  expect(await rejected).toMatchObject({ end: 'overloaded none' })
  outage = new DecreeError('unreachable', 'server:1 refuses the connection')
  const errors = Array.from({ length: 40 }, () =>
    session.execute(PROGRAM, true, { timeoutMs: 3_000 }).catch((error: DecreeError) => error),
  )
  await vi.advanceTimersByTimeAsync(3_100)
  for (const error of await Promise.all(errors)) {
    expect(error).toMatchObject({ code: 'timeout', outcome: 'none', message: expect.stringContaining(outage.message) })
  }
})

test('a call is sent when an outage ends, even shortly before its deadline', async () => {
  serve = (_, respond) => respond(failed('overloaded', 'too much', false, 60_000))
  const rejected = run(1_000)
  await vi.advanceTimersByTimeAsync(50)
  await rejected
  outage = new DecreeError('unreachable', 'server:1 refuses the connection')
  serve = (_, respond) => respond(committed({}))
  const waiting = Array.from({ length: 40 }, () => run(3_000))
  await vi.advanceTimersByTimeAsync(2_700)
  outage = undefined
  await vi.advanceTimersByTimeAsync(300)
  expect(new Set((await Promise.all(waiting)).map(({ end }) => end))).toEqual(new Set(['committed']))
})

test('acked does not advance past a call with an unknown outcome, even as later calls complete', async () => {
  let programs = 0
  serve = (request, respond) => {
    // Never respond to the first call or to outcome queries, so that the first call's outcome stays unknown. Calls 2
    // through 1,499 succeed.
    if (request.kind?.$case === 'program' && ++programs > 1 && programs < 1_500) respond(committed({}))
  }
  const pending = run(500)
  for (let n = 1; n < 1_500; n += 1) {
    void run(20_000)
    if (n % 300 === 0) await vi.advanceTimersByTimeAsync(5)
  }
  await vi.advanceTimersByTimeAsync(1_000)
  expect(await pending).toMatchObject({ end: 'timeout unknown' })
  const asked = frames.findIndex(({ requests }) => requests.some(({ kind }) => kind?.$case === 'outcome'))
  expect(asked).toBeGreaterThan(0)
  void run(20_000)
  await vi.advanceTimersByTimeAsync(5)
  expect(new Set(frames.slice(2).map(({ acked }) => acked))).toEqual(new Set([3]))
})
