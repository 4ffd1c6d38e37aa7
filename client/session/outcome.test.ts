import { afterEach, describe, expect, test, vi } from 'vitest'
import { LIMITS } from '../limits.ts'
import { closeAll, failure, join, serve } from '../testing/connections.ts'
import { failed, isGreeting, programs, type ReceivedRequest, SESSION } from '../testing/fake-server.ts'
import { Store } from '../testing/store.ts'
import { expireCalls, timeOutWrites } from '../testing/timeouts.ts'

afterEach(closeAll)

const isProgram = ({ request }: ReceivedRequest) => request.kind?.$case === 'program' && !isGreeting(request)
/**
 * A program that writes, so its outcome is unknown if no response arrives.
 *
 * A new client uses request 1 to find the leader and request 2 to open a session. The tests therefore expect the first
 * write to be request 3.
 */
const WRITE = 'put "k" get "k" + 1; return "done";'

describe('the outcome of a call that got no response', () => {
  test("is the call's result if the call was executed", async () => {
    const store = new Store()
    const db = await join(await serve(timeOutWrites(store)))
    const error = await failure(db.run(WRITE))
    expect(error).toMatchObject({ code: 'timeout', outcome: 'unknown', requestId: `${SESSION}/3` })
    for (const _ of ['once', 'again']) {
      expect(await db.outcome(`${SESSION}/3`)).toEqual({
        status: 'committed',
        revision: expect.any(BigInt),
        reads: new Map(),
        value: 'done',
        complete: true,
      })
    }
    expect(store.executed).toBe(1)
  })

  test('is not_executed if the call was not executed', async () => {
    const store = new Store()
    const controller = new AbortController()
    const db = await join(
      await serve((received) => (isProgram(received) ? controller.abort() : store.handle(received))),
    )
    const { code, requestId = '' } = await failure(db.run(WRITE, {}, controller))
    expect(code).toBe('cancelled')
    expect(await db.outcome(requestId)).toEqual({ status: 'not_executed' })
    expect(store.executed).toBe(0)
  })

  test('reports an abort or a program error', async () => {
    const store = new Store()
    const db = await join(await serve(timeOutWrites(store)))
    const aborted = await failure(db.run('put "k" 1; abort [1];'))
    expect(await db.outcome(aborted.requestId ?? '')).toMatchObject({ status: 'aborted', value: [1] })
    const wrong = await failure(db.run('put "k" 1 + "a";'))
    const ended = await db.outcome(wrong.requestId ?? '')
    expect(ended).toMatchObject({ status: 'failed', error: { code: 'type_error', outcome: 'none' } })
  })

  test('is retained by the cluster only until the client has learned it', async () => {
    const store = new Store()
    let isMute = true
    const questions: (() => void)[] = []
    const server = await serve((received) => {
      if (!isMute || received.request.number !== 3) store.handle(received)
      else if (isProgram(received)) expireCalls()
      else questions.push(() => store.handle(received))
    })
    const db = await join(server)
    const { requestId = '' } = await failure(db.run(WRITE))
    await db.run('put "other" 1;')
    expect(server.frames.at(-1)).toMatchObject({ acked: 3 })
    isMute = false
    for (const respond of questions) respond()
    expect(await db.outcome(requestId)).toMatchObject({ status: 'not_executed' })
    await db.run('put "other" 1;')
    expect(server.frames.at(-1)?.acked).toBeGreaterThan(3)
  })

  test('can be determined by a late response', async () => {
    let respond = () => {}
    const store = new Store()
    const server = await serve((received) => {
      if (received.request.number !== 3) return store.handle(received)
      if (!isProgram(received)) return
      respond = () => received.reply(store.execute(received))
      expireCalls()
    })
    const db = await join(server)
    const { requestId = '' } = await failure(db.run(WRITE))
    const outcome = db.outcome(requestId)
    respond()
    expect(await outcome).toMatchObject({ status: 'committed', value: 'done' })
  })

  test('stays unknown if the query times out or is cancelled', async () => {
    const silent = programs((received) => {
      if (isProgram(received)) expireCalls()
    })
    const db = await join(await serve(silent))
    const { requestId = '' } = await failure(db.run(WRITE))
    for (const id of [requestId, '9/9']) {
      const error = await failure(db.outcome(id, { timeoutMs: 50 }))
      expect(error).toMatchObject({ code: 'timeout', outcome: 'unknown', requestId: id })
      const controller = new AbortController()
      setTimeout(() => controller.abort('enough'), 20)
      const cancelled = await failure(db.outcome(id, controller))
      expect(cancelled).toMatchObject({ code: 'cancelled', outcome: 'unknown', cause: 'enough' })
      expect(await failure(db.outcome(id, { signal: AbortSignal.abort() }))).toMatchObject({ code: 'cancelled' })
    }
    await db.close()
    expect(await failure(db.outcome(requestId))).toMatchObject({ code: 'closed' })
  })

  test('can be queried by another client, which acknowledges nothing in the original session', async () => {
    const store = new Store()
    const first = await join(await serve(timeOutWrites(store)))
    const { requestId = '' } = await failure(first.run(WRITE))
    await first.close()
    const server = await serve((received) => {
      // Put the second client in a different session from the first.
      if (received.request.kind?.$case === 'open') received.reply({ $case: 'opened', value: { session: SESSION + 1 } })
      else received.reply(store.execute(received))
    })
    const second = await join(server)
    expect(await second.outcome(requestId)).toMatchObject({ status: 'committed', value: 'done' })
    const asked = server.frames.find(({ requests }) => requests.some(({ kind }) => kind?.$case === 'outcome'))
    expect(asked).toMatchObject({ session: SESSION, acked: 0 })
  })

  test('stays unknown if the cluster has discarded the result', async () => {
    const codes = ['settled', 'session_expired']
    const server = await serve(
      programs(({ reply }) => reply(failed(codes.shift() ?? 'internal', 'no longer held', true))),
    )
    const db = await join(server)
    for (const code of [...codes]) {
      expect(await failure(db.outcome('7/1'))).toMatchObject({ code, outcome: 'unknown', requestId: '7/1' })
    }
  })

  test('is queried again after a disconnect, an overload or a redirect', async () => {
    const store = new Store()
    let count = 0
    const server = await serve(
      programs((request) => {
        if (count++ === 0) request.hangUp()
        else if (count === 2) request.reply(failed('overloaded', 'later'))
        else if (count === 3) request.reply({ $case: 'redirect', value: { address: '', leader: '', proposed: false } })
        else request.reply(store.execute(request))
      }),
    )
    const db = await join(server)
    expect(await db.outcome('7/99')).toEqual({ status: 'not_executed' })
  })

  test('is not queried for a read-only call', async () => {
    const db = await join(await serve(programs(expireCalls)))
    expect(await failure(db.run('get "k";'))).toMatchObject({ requestId: undefined })
  })

  test('is tracked for a limited number of calls at a time', async () => {
    const server = await serve(programs(() => undefined))
    const db = await join(server)
    const calls = Array.from({ length: LIMITS.unknownOutcomesMax + 500 }, () => failure(db.run(WRITE)))
    await vi.waitFor(() => expect(server.programs).toHaveLength(calls.length), { timeout: 10_000 })
    expireCalls()
    await Promise.all(calls)
    // We exceeded `unknownOutcomesMax` by 500, so the client has stopped tracking the oldest 500 calls. It should
    // acknowledge those calls, so that the cluster can discard their results.
    const firstWrite = 3
    await vi.waitFor(() => expect(server.frames.at(-1)?.acked).toBe(firstWrite + 500), { timeout: 10_000 })
  })

  test('cannot be queried with an invalid request id or timeout', async () => {
    const db = await join(await serve())
    for (const id of ['', '7', '0/1', '7/0', '7/1/1', 'a/b', 7, undefined]) {
      expect(await failure(db.outcome(id as never))).toMatchObject({ code: 'invalid_argument', outcome: 'none' })
    }
    expect(await failure(db.outcome('7/1', { timeoutMs: -1 }))).toMatchObject({ code: 'invalid_argument' })
  })
})
