import { setImmediate as nextTurn } from 'node:timers/promises'
import { status } from '@grpc/grpc-js'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { LIMITS } from '../limits.ts'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import {
  type Behaviour,
  committed,
  failed,
  isGreeting,
  type Met,
  obey,
  programs,
  redirect,
  SESSION,
} from '../testing/fake-server.ts'

afterEach(closeAll)
afterEach(() => vi.useRealTimers())

describe('finding the leader', () => {
  test('a redirect is followed under the same number, to a server that was not named', async () => {
    const leader = await serve()
    const follower = await serve(({ reply }) => reply(redirect(leader.address)))
    const db = await join(follower)
    await db.run('put "a" 1;')
    await db.run('put "a" 2;')
    expect(leader.programs.map(({ number }) => number)).toEqual([3, 4])
    expect(follower.programs).toEqual([])
  })

  test('a leader that steps down is followed to the next, and calls keep their numbers', async () => {
    const next = await serve()
    const old = await serve(programs(({ reply }) => reply(redirect(next.address))))
    const db = await join(old)
    await Promise.all([db.run('put "a" 1;'), db.run('put "b" 1;')])
    expect(old.programs.map(({ number }) => number)).toEqual([3, 4])
    expect(next.programs.map(({ number }) => number)).toEqual([3, 4])
    expect(next.frames.every(({ session }) => session === SESSION)).toBe(true)
  })

  test('while nobody leads, servers are asked in turn until one does', async () => {
    let refusals = 0
    const undecided: Behaviour = programs(({ reply }) => reply(++refusals < 10 ? redirect('') : committed({})))
    const db = await join(await serve(undecided), await serve(undecided))
    expect(await db.run('put "a" 1;')).toMatchObject({ status: 'committed' })
    expect(refusals).toBe(10)
  })

  test('a server at which nobody listens is passed over', async () => {
    const db = await join(await freeAddress(), await serve())
    expect(await db.run('')).toMatchObject({ status: 'committed' })
  })

  test('a call fails when all servers have refused the client, however slowly they do it', async () => {
    const refusing: Behaviour = programs(({ refuse }) => setTimeout(refuse, 250, status.UNAUTHENTICATED, 'revoked'))
    const db = await join(await serve(refusing), await serve(refusing), await serve(refusing))
    expect(await failure(db.run('get "a";'))).toMatchObject({ code: 'not_allowed', outcome: 'none' })
  })

  test('a leader that cannot be reached is asked through the server that names it, once that can do so', async () => {
    const leader = await freeAddress()
    const follower = await serve(programs(({ frame, reply }) => reply(frame.passOn ? committed({}) : redirect(leader))))
    follower.members = [follower.address, leader]
    const db = await join(follower)
    expect(await failure(db.run('put "a" 1;', undefined, { timeoutMs: 300 }))).toMatchObject({ code: 'timeout' })
    expect(follower.frames.some(({ passOn }) => passOn)).toBe(false)
    follower.canPassOn = true
    const through = await join(follower)
    expect(await through.run('put "a" 1;')).toMatchObject({ status: 'committed' })
  })

  test('an overloaded server is asked again', async () => {
    let refusals = 0
    const server = await serve(
      programs(({ reply }) => reply(++refusals < 3 ? failed('overloaded', 'too much') : committed({}))),
    )
    expect(await (await join(server)).run('put "a" 1;')).toMatchObject({ status: 'committed' })
  })

  test('an overloaded server that says when is not asked before, and then under another number: the refused one is settled', async () => {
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

  test('a call that is told to come again too late fails at once, certainly without effect, with that time', async () => {
    const server = await serve(programs(({ reply }) => reply(failed('overloaded', 'too much', false, 700))))
    const db = await join(server)
    const before = performance.now()
    const error = await failure(db.run('put "a" 1;', {}, { timeoutMs: 600 }))
    expect(performance.now() - before).toBeLessThan(500)
    expect(error).toMatchObject({ code: 'overloaded', outcome: 'none', retryable: true, retryAfterMs: 700 })
    expect(error.message).toBe('too much; it had no effect')
  })

  test('a new leader does not wake a call that was told when to come again; its signal does', async () => {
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
  test('a call whose stream breaks is sent again under its number', async () => {
    let broken = 0
    const server = await serve(programs(({ reply, hangUp }) => (broken++ === 0 ? hangUp() : reply(committed({})))))
    const db = await join(server)
    await db.run('put "a" 1;')
    expect(server.programs.map(({ number }) => number)).toEqual([3, 3])
    // A new stream begins with `hello` again.
    expect(server.frames.filter(({ hello }) => hello !== undefined)).toHaveLength(2)
  })

  test('the calls of a stopped server go to the next one', async () => {
    const second = await serve()
    const first = await serve(programs(() => first.stop()))
    const db = await join(first, second)
    const calls = [db.run('put "a" 1;'), db.run('put "b" 1;')]
    await Promise.all(calls)
    expect(second.programs.map(({ number }) => number).sort()).toEqual([3, 4])
  })

  test('a server that is far away is not taken for silent', async () => {
    const answerAfter = (ms: number) => (met: Met) => setTimeout(obey, ms, met)
    const far = await serve(answerAfter(2 * LIMITS.silenceMs))
    const farther = await serve(answerAfter(4 * LIMITS.silenceMs))
    const db = await join(far, farther)
    // On a busy machine a response can be late, in which case the client correctly tries another server.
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

  test('a server that falls silent is raced by another, and the first final answer wins', async () => {
    const second = await serve()
    const first = await serve(programs(() => {}))
    const db = await join(first, second)
    const before = performance.now()
    await db.run('put "a" 1;')
    expect(performance.now() - before).toBeLessThan(4_500)
    expect(second.programs.map(({ number }) => number)).toEqual(first.programs.map(({ number }) => number))
  })
})

describe('deadlines', () => {
  /**
   * Runs a program on a server that never responds to it. Once the request has arrived, advances the fake clock to the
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

  test('a call that was sent and may write ends with outcome unknown and its request id', async () => {
    const { error } = await expire('put "a" 1;')
    expect(error).toMatchObject({ code: 'timeout', outcome: 'unknown', retryable: true })
    expect(error.message).toContain(`request ${SESSION}/3`)
  })

  test('a call that cannot write ends with outcome none', async () => {
    const { error } = await expire('get "a";')
    expect(error).toMatchObject({ code: 'timeout', outcome: 'none' })
  })

  test('a call that every server refused before proposing it ends with outcome none', async () => {
    const db = await join(await serve(programs(({ reply }) => reply(redirect('')))))
    expect(await failure(db.run('put "a" 1;', {}, { timeoutMs: 1_000 }))).toMatchObject({
      code: 'timeout',
      outcome: 'none',
    })
  })

  test('a redirect of what was already proposed leaves the outcome unknown', async () => {
    const db = await join(await serve(programs(({ reply }) => reply(redirect('', true)))))
    const error = await failure(db.run('put "a" 1;', {}, { timeoutMs: 1_000 }))
    expect(error).toMatchObject({ code: 'timeout', outcome: 'unknown' })
  })

  test('a call for which no server could be connected to ends with outcome none and says why', async () => {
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

  test('the server is told how much time is left', async () => {
    const server = await serve()
    await (await join(server)).run('', {}, { timeoutMs: 10_000 })
    const told = server.programs[0]?.timeoutMs ?? 0
    expect(told).toBeGreaterThan(5_000)
    expect(told).toBeLessThanOrEqual(10_000)
  })

  test('a signal cancels a call, also before it starts', async () => {
    const db = await join(await serve(programs(() => {})))
    const controller = new AbortController()
    const call = failure(db.run('put "a" 1;', {}, { signal: controller.signal }))
    controller.abort('enough')
    expect(await call).toMatchObject({ code: 'cancelled', cause: 'enough' })
    const late = await failure(db.run('put "a" 1;', {}, { signal: controller.signal }))
    expect(late).toMatchObject({ code: 'cancelled', outcome: 'none' })
  })

  test('a late answer to a call that has ended is ignored, and its number is settled', async () => {
    let answer = () => {}
    const { server, db } = await expire(
      'put "a" 1;',
      programs(({ request, reply }) => {
        if (request.number === 3) answer = () => reply(committed({}))
        else reply(committed({}))
      }),
    )
    answer()
    await vi.waitFor(async () => {
      await db.run('')
      const last = server.frames.at(-1)
      expect(last?.acked).toBe(last?.requests[0]?.number)
    }, 10_000)
  })
})

describe('expired sessions', () => {
  /** Opens session 7 and forgets it after one program, then opens session 8. */
  function forgetful(before: Behaviour = () => {}): Behaviour {
    let opened = 6
    return (met) => {
      if (isGreeting(met.request)) return obey(met)
      if (met.request.kind?.$case === 'open') return met.reply({ $case: 'opened', value: { session: ++opened } })
      before(met)
      if (met.frame.session === opened && opened > 7) return met.reply(committed({}))
      met.reply(failed('session_expired', 'the session is unknown', true))
    }
  }

  test('a call that was sent once goes on in a new session, under a number never used', async () => {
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

  test('a call of which an earlier copy may have been executed fails with outcome unknown', async () => {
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
