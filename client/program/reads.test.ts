import { afterEach, describe, expect, test, vi } from 'vitest'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import {
  committed,
  defaultBehaviour,
  type FakeServer,
  failed,
  programs,
  type ReceivedRequest,
  redirect,
  SESSION,
} from '../testing/fake-server.ts'
import { Store } from '../testing/store.ts'

afterEach(closeAll)
afterEach(() => vi.useRealTimers())

const until = (condition: () => void) => vi.waitFor(condition, { timeout: 50_000, interval: 2 })

/** Returns the session number that each program was sent with, in order of arrival. */
function sessions(server: FakeServer): readonly number[] {
  return server.frames.flatMap(({ session, requests }) =>
    requests.filter((request) => server.programs.includes(request)).map(() => session),
  )
}

describe('a read-only client', () => {
  test('opens no session, whichever read method it uses', async () => {
    const store = new Store()
    store.put('a', 'A')
    const server = await serve(store.handle)
    const db = await join(server)
    expect(await db.run('return exists "put";')).toMatchObject({ value: false })
    expect(await db.get('a')).toBe('A')
    expect(await db.transact((tx) => tx.get('a'))).toBe('A')
    for await (const { value } of db.scan('')) expect(value).toBe('A')
    expect(server.opened).toBe(0)
    expect(new Set(sessions(server))).toEqual(new Set([0]))
  })

  test('follows redirects and retries reads after a stream breaks', async () => {
    let broken = 0
    const leader = await serve(programs(({ hangUp, reply }) => (broken++ === 0 ? hangUp() : reply(committed({})))))
    const db = await join(await serve(({ reply }) => reply(redirect(leader.address))))
    expect(await db.run('get "a";')).toMatchObject({ status: 'committed' })
    expect(broken).toBe(2)
    expect(leader.opened).toBe(0)
  })

  test("queries the outcome of another client's call in that client's session", async () => {
    const server = await serve(programs(({ reply }) => reply(failed('cancelled', 'it never will be executed'))))
    const db = await join(server)
    expect(await db.outcome('5/6')).toEqual({ status: 'not_executed' })
    expect(server.opened).toBe(0)
    expect(server.frames.at(-1)).toMatchObject({ session: 5, acked: 0 })
  })

  test('does not open a new session when its session expires', async () => {
    let isForgotten = false
    const server = await serve(
      programs(({ frame, reply }) => {
        if (isForgotten && frame.session === SESSION) reply(failed('session_expired', 'it is unknown', true))
        else reply(committed({}))
      }),
    )
    const db = await join(server)
    await db.put('a', 1)
    isForgotten = true
    for (let n = 0; n < 3; n += 1) await db.get('a')
    expect(server.opened).toBe(1)
    expect(sessions(server)).toEqual([SESSION, SESSION, 0, 0, 0])
  })
})

describe('the first call that may write', () => {
  test('opens a session, and reads do not wait for it', async () => {
    const held: ReceivedRequest[] = []
    const server = await serve((received) =>
      received.request.kind?.$case === 'open' ? void held.push(received) : defaultBehaviour(received),
    )
    const db = await join(server)
    const writes = Promise.all([db.put('a', 1), db.put('b', 1)])
    await until(() => expect(held).toHaveLength(1))
    for (let n = 0; n < 3; n += 1) await db.get('a')
    expect(sessions(server)).toEqual([0, 0, 0])
    for (const received of held) defaultBehaviour(received)
    await writes
    expect(sessions(server)).toEqual([0, 0, 0, SESSION, SESSION])
  })

  test('opens a single session, which later reads and writes share', async () => {
    const server = await serve()
    const db = await join(server)
    await db.put('a', 1)
    const before = server.frames.length
    await Promise.all([db.get('a'), db.put('a', 2), db.get('a')])
    expect(server.frames.slice(before)).toMatchObject([{ session: SESSION, requests: [{}, {}, {}] }])
    expect(server.opened).toBe(1)
  })

  test('fails at its deadline without effect when no session can be opened', async () => {
    const server = await serve((received) =>
      received.request.kind?.$case === 'open' ? undefined : defaultBehaviour(received),
    )
    const db = await join(server)
    const error = await failure(db.put('a', 1, { timeoutMs: 200 }))
    expect(error).toMatchObject({ code: 'timeout', outcome: 'none', requestId: undefined })
    expect(await db.get('a')).toBeNull()
  })
})
