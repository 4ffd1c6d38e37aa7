import { setImmediate as nextTurn } from 'node:timers/promises'
import { status } from '@grpc/grpc-js'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { LIMITS } from '../limits.ts'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import {
  type Behaviour,
  committed,
  defaultBehaviour,
  failed,
  isGreeting,
  programs,
  type ReceivedRequest,
  redirect,
  SESSION,
} from '../testing/fake-server.ts'

afterEach(closeAll)
afterEach(() => vi.useRealTimers())

describe('finding the leader', () => {
  test('a redirect to an unconfigured server is followed with the same sequence number', async () => {
    const leader = await serve()
    const follower = await serve(({ reply }) => reply(redirect(leader.address)))
    const db = await join(follower)
    await db.run('put "a" 1;')
    await db.run('put "a" 2;')
    expect(leader.programs.map(({ number }) => number)).toEqual([3, 4])
    expect(follower.programs).toEqual([])
  })

  test('calls move to the new leader and keep their sequence numbers when the leader steps down', async () => {
    const next = await serve()
    const old = await serve(programs(({ reply }) => reply(redirect(next.address))))
    const db = await join(old)
    await Promise.all([db.run('put "a" 1;'), db.run('put "b" 1;')])
    expect(old.programs.map(({ number }) => number)).toEqual([3, 4])
    expect(next.programs.map(({ number }) => number)).toEqual([3, 4])
    expect(next.frames.every(({ session }) => session === SESSION)).toBe(true)
  })

  test('servers are tried in turn until a leader is elected', async () => {
    let rejections = 0
    const undecided: Behaviour = programs(({ reply }) => reply(++rejections < 10 ? redirect('') : committed({})))
    const db = await join(await serve(undecided), await serve(undecided))
    expect(await db.run('put "a" 1;')).toMatchObject({ status: 'committed' })
    expect(rejections).toBe(10)
  })

  test('a server that refuses connections is skipped', async () => {
    const db = await join(await freeAddress(), await serve())
    expect(await db.run('')).toMatchObject({ status: 'committed' })
  })

  test('a call fails once every server has rejected the client, even if the rejections are slow', async () => {
    const rejecting: Behaviour = programs(({ reject }) => setTimeout(reject, 250, status.UNAUTHENTICATED, 'revoked'))
    const db = await join(await serve(rejecting), await serve(rejecting), await serve(rejecting))
    expect(await failure(db.run('get "a";'))).toMatchObject({ code: 'not_allowed', outcome: 'none' })
  })

  test('calls to an unreachable leader go through a follower if the follower supports forwarding', async () => {
    const leader = await freeAddress()
    const follower = await serve(programs(({ frame, reply }) => reply(frame.passOn ? committed({}) : redirect(leader))))
    follower.members = [follower.address, leader]
    const db = await join(follower)
    expect(await failure(db.run('put "a" 1;', undefined, { timeoutMs: 300 }))).toMatchObject({ code: 'timeout' })
    expect(follower.frames.some(({ passOn }) => passOn)).toBe(false)
    follower.forwardsOnRequest = true
    const through = await join(follower)
    expect(await through.run('put "a" 1;')).toMatchObject({ status: 'committed' })
  })

  test('a call is retried if the server is overloaded', async () => {
    let rejections = 0
    const server = await serve(
      programs(({ reply }) => reply(++rejections < 3 ? failed('overloaded', 'too much') : committed({}))),
    )
    expect(await (await join(server)).run('put "a" 1;')).toMatchObject({ status: 'committed' })
  })

  test('a retry waits for the delay that the server requested, and uses a new sequence number', async () => {
    const arrivals: number[] = []
    const server = await serve(
      programs(({ reply }) => {
        arrivals.push(performance.now())
        reply(arrivals.length < 3 ? failed('overloaded', 'too much', false, 120) : committed({}))
      }),
    )
    expect(await (await join(server)).run('put "a" 1;')).toMatchObject({ status: 'committed' })
    expect(server.programs.map(({ number }) => number)).toEqual([3, 4, 5])
    expect(server.frames.slice(2).map(({ acked }) => acked)).toEqual([3, 4, 5])
    const [first = 0, second = 0, third = 0] = arrivals
    // Timers may fire a millisecond early.
    expect(second - first).toBeGreaterThan(118)
    expect(third - second).toBeGreaterThan(118)
  })

  test('a call fails immediately with no effect if the retry delay exceeds its deadline', async () => {
    // Stop the clock and the timers, so that the test cannot pass if the client waits.
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    const server = await serve(programs(({ reply }) => reply(failed('overloaded', 'too much', false, 700))))
    const db = await join(server)
    const error = await failure(db.run('put "a" 1;', {}, { timeoutMs: 600 }))
    expect(server.programs).toHaveLength(1)
    expect(error).toMatchObject({ code: 'overloaded', outcome: 'none', retryable: true, retryAfterMs: 700 })
    expect(error.message).toBe('too much; it had no effect')
  })

  test('a requested retry delay is interrupted by cancellation, but not by a leader change', async () => {
    const next = await serve()
    const former = await serve(
      programs(({ reply, request }) =>
        reply(request.number === 3 ? failed('overloaded', 'too much', false, 60_000) : redirect(next.address)),
      ),
    )
    const db = await join(former)
    const abort = new AbortController()
    const first = failure(db.run('put "a" 1;', {}, { timeoutMs: 600_000, signal: abort.signal }))
    await vi.waitFor(() => expect(former.programs).toHaveLength(1), { timeout: 5_000 })
    await db.run('put "b" 1;')
    await db.run('put "c" 1;')
    abort.abort()
    expect(await first).toMatchObject({ code: 'cancelled' })
    // Use a set to ignore duplicates. On a busy machine, a late response can make the client resend a request.
    expect(new Set(next.programs.map(({ number }) => number))).toEqual(new Set([4, 5]))
  })
})

describe('broken streams', () => {
  test('a call whose stream breaks is resent with the same sequence number', async () => {
    let broken = 0
    const server = await serve(programs(({ reply, hangUp }) => (broken++ === 0 ? hangUp() : reply(committed({})))))
    const db = await join(server)
    await db.run('put "a" 1;')
    expect(server.programs.map(({ number }) => number)).toEqual([3, 3])
    // A new stream begins with `hello` again.
    expect(server.frames.filter(({ hello }) => hello !== undefined)).toHaveLength(2)
  })

  test('calls fail over to the next server when their server stops', async () => {
    // Stop the clock. Otherwise, a slow response would make the client fail over before the server stops.
    vi.useFakeTimers({ toFake: ['performance'] })
    const second = await serve()
    const first = await serve(programs(() => first.stop()))
    const db = await join(first, second)
    const calls = [db.run('put "a" 1;'), db.run('put "b" 1;')]
    await Promise.all(calls)
    expect(second.programs.map(({ number }) => number).sort()).toEqual([3, 4])
  })

  test('a distant server is not mistaken for a silent one', async () => {
    const respondAfter = (ms: number) => (received: ReceivedRequest) => setTimeout(defaultBehaviour, ms, received)
    const far = await serve(respondAfter(2 * LIMITS.silenceMs))
    const farther = await serve(respondAfter(4 * LIMITS.silenceMs))
    const db = await join(far, farther)
    // On a busy machine, a response may really be late, and the client is then right to try the other server. Count
    // those responses, so that the final assertion can allow for them.
    let late = 0
    const put = async () => {
      const fromMs = performance.now()
      await db.run('put "a" 1;')
      if (performance.now() - fromMs >= 3 * LIMITS.silenceMs) late += 1
    }
    await put()
    // An immediate error response must not lower the estimate of the server's latency.
    const { behave } = far
    far.behave = ({ reply }) => reply(failed('syntax_error', 'no'))
    await failure(db.run('put "a" 1;'))
    far.behave = behave
    for (let n = 0; n < 3; n += 1) await put()
    expect(far.programs).toHaveLength(5)
    expect(farther.programs.length).toBeLessThanOrEqual(late)
  })

  test('a call to a silent server is also sent to another server after 100 ms, and the first final response wins', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    const second = await serve()
    const first = await serve(programs(() => {}))
    const db = await join(first, second)
    const call = db.run('put "a" 1;')
    while (first.programs.length === 0) await nextTurn()
    await vi.advanceTimersByTimeAsync(150)
    expect(await call).toMatchObject({ status: 'committed' })
    // Each copy carries its remaining timeout, which shows when the client sent it.
    expect(first.programs[0]!.timeoutMs - second.programs[0]!.timeoutMs).toBe(100)
    // A needless copy of the finished call would arrive before the next call.
    await db.run('put "b" 1;')
    expect([first, second].map((server) => server.programs.map(({ number }) => number))).toEqual([[3], [3, 4]])
  })
})

describe('deadlines', () => {
  /**
   * Makes a call time out. The server receives the program but never responds, and we advance the fake clock to the
   * deadline.
   */
  async function expire(text: string, behave: Behaviour = programs(() => {})) {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    const server = await serve(behave)
    const db = await join(server)
    const call = failure(db.run(text, {}, { timeoutMs: 1_000 }))
    while (server.programs.length === 0) await nextTurn()
    await vi.advanceTimersByTimeAsync(1_000)
    return { server, db, error: await call }
  }

  test('a write that was sent times out with outcome unknown and its request id', async () => {
    const { error } = await expire('put "a" 1;')
    expect(error).toMatchObject({ code: 'timeout', outcome: 'unknown', retryable: true })
    expect(error.message).toContain(`request ${SESSION}/3`)
  })

  test('a read-only call times out with outcome none', async () => {
    const { error } = await expire('get "a";')
    expect(error).toMatchObject({ code: 'timeout', outcome: 'none' })
  })

  test('a call that no server proposed times out with outcome none', async () => {
    const db = await join(await serve(programs(({ reply }) => reply(redirect('')))))
    expect(await failure(db.run('put "a" 1;', {}, { timeoutMs: 1_000 }))).toMatchObject({
      code: 'timeout',
      outcome: 'none',
    })
  })

  test('a redirect after the request was proposed leaves the outcome unknown', async () => {
    const db = await join(await serve(programs(({ reply }) => reply(redirect('', true)))))
    const error = await failure(db.run('put "a" 1;', {}, { timeoutMs: 1_000 }))
    expect(error).toMatchObject({ code: 'timeout', outcome: 'unknown' })
  })

  test('a call that cannot connect to any server times out with outcome none and reports the cause', async () => {
    const server = await serve()
    const db = await join(server)
    await db.run('')
    server.stop()
    // Ignore the first call. It is sent on the broken connection, so the client cannot tell whether it arrived.
    await failure(db.run('put "a" 1;', {}, { timeoutMs: 1_000 }))
    const error = await failure(db.run('put "a" 2;', {}, { timeoutMs: 1_000 }))
    expect(error).toMatchObject({ code: 'timeout', outcome: 'none' })
    expect(error.message).toContain(`${server.address} cannot be reached`)
  })

  test('a request carries its remaining timeout', async () => {
    vi.useFakeTimers({ toFake: ['performance'] })
    const leader = await serve()
    const slow = await serve(
      programs(({ reply }) => {
        vi.advanceTimersByTime(3_000)
        reply(redirect(leader.address))
      }),
    )
    await (await join(slow)).run('', {}, { timeoutMs: 10_000 })
    expect([slow.programs[0]?.timeoutMs, leader.programs[0]?.timeoutMs]).toEqual([10_000, 7_000])
  })

  test('a signal cancels a call, even if it fired before the call started', async () => {
    const db = await join(await serve(programs(() => {})))
    const controller = new AbortController()
    const call = failure(db.run('put "a" 1;', {}, { signal: controller.signal }))
    controller.abort('enough')
    expect(await call).toMatchObject({ code: 'cancelled', cause: 'enough' })
    const late = await failure(db.run('put "a" 1;', {}, { signal: controller.signal }))
    expect(late).toMatchObject({ code: 'cancelled', outcome: 'none' })
  })

  test('a late response to a timed-out call settles its sequence number', async () => {
    let respond = () => {}
    const { server, db } = await expire(
      'put "a" 1;',
      programs(({ request, reply }) => {
        if (request.number === 3) respond = () => reply(committed({}))
        else reply(committed({}))
      }),
    )
    respond()
    await vi.waitFor(async () => {
      await db.run('')
      const last = server.frames.at(-1)
      expect(last?.acked).toBe(last?.requests[0]?.number)
    }, 10_000)
  })
})

describe('expired sessions', () => {
  /**
   * Simulates an expired session. Every program in the first session (id 7) fails with `session_expired`. The next
   * session (id 8) works normally.
   */
  function forgetful(before: Behaviour = () => {}): Behaviour {
    let opened = 6
    return (received) => {
      if (isGreeting(received.request)) return defaultBehaviour(received)
      if (received.request.kind?.$case === 'open')
        return received.reply({ $case: 'opened', value: { session: ++opened } })
      before(received)
      if (received.frame.session === opened && opened > 7) return received.reply(committed({}))
      received.reply(failed('session_expired', 'the session is unknown', true))
    }
  }

  test('a call that was sent only once is retried in a new session with a new sequence number', async () => {
    const server = await serve(forgetful())
    const db = await join(server)
    await Promise.all([db.run('put "a" 1;'), db.run('put "b" 1;')])
    expect(server.frames.map(({ session, requests }) => [session, requests.map(({ number }) => number)])).toEqual([
      [0, [1]],
      [0, [2]],
      [7, [3, 4]],
      [0, [5]],
      [8, expect.arrayContaining([6, 7])],
    ])
  })

  test('a call moves to a new session despite an earlier attempt, if the server knows that none has run', async () => {
    let opened = 6
    let broken = 0
    const server = await serve((received) => {
      const { request, frame, reply, hangUp } = received
      if (isGreeting(request)) defaultBehaviour(received)
      else if (request.kind?.$case === 'open') reply({ $case: 'opened', value: { session: ++opened } })
      else if (broken++ === 0) hangUp()
      else reply(frame.session === 7 ? failed('session_expired', 'the session is retired', false) : committed({}))
    })
    expect(await (await join(server)).run('put "a" 1;')).toMatchObject({ status: 'committed' })
    expect(server.frames.at(-1)?.session).toBe(8)
  })

  test('a call fails with outcome unknown if an earlier attempt may have been executed', async () => {
    let broken = 0
    const server = await serve(
      programs(({ reply, hangUp }) => {
        if (broken++ === 0) hangUp()
        else reply(failed('session_expired', 'the session is unknown', true))
      }),
    )
    const error = await failure((await join(server)).run('put "a" 1;'))
    expect(error).toMatchObject({ code: 'session_expired', outcome: 'unknown' })
  })
})
