import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { Parser } from '../../node/parser/index.ts'
import { waitFor } from '../../test/support/wait.ts'
import type { Database } from '../database.ts'
import { LIMITS } from '../limits.ts'
import { type Cluster, startCluster } from '../local.ts'
import { Session } from '../session/session.ts'
import { failure } from '../testing/connections.ts'
import type { Lock } from './lock.ts'
import { RENEW } from './programs.ts'

/** No queue entry expires during a test. */
const LONG = { ttlMs: 600_000 }

let cluster: Cluster
let db: Database
let other: Database

beforeEach(async () => {
  cluster = await startCluster({ nodes: 1, rotateMs: 0 })
  ;[db, other] = await Promise.all([cluster.connect(), cluster.connect()])
})
afterEach(() => cluster.close())

const queued = (count: number) => waitFor('the queue entries', async () => (await other.count('lock/')) === count)

describe('closing a connection', () => {
  test.each<[string, (lock: Lock) => Promise<unknown>]>([
    ['without a release', () => db.close()],
    ['gracefully', () => db.close({ timeoutMs: 60_000 })],
    ['before the release', (lock) => db.close().then(() => lock.release())],
    ['just before the release', (lock) => Promise.all([db.close(), lock.release()])],
    ['just after the release', (lock) => Promise.all([lock.release(), db.close()])],
    ['twice', () => Promise.race([db.close(), db.close()])],
  ])('%s frees its locks and elections', async (_, shutDown) => {
    const [lock, elected] = await Promise.all([db.lock('job', LONG), db.elect('job', 'me', LONG)])
    await shutDown(lock)
    expect(await other.count('')).toBe(0)
    expect([lock.signal.reason, elected.signal.reason]).toMatchObject([{ code: 'closed' }, { code: 'closed' }])
  })

  test.each([undefined, 600_000])('with timeoutMs %s removes its waiters from the queue', async (timeoutMs) => {
    await other.lock('job', LONG)
    const waiting = failure(db.lock('job', LONG))
    await queued(2)
    // This request is still in flight when the connection closes.
    const joining = failure(db.lock('job', LONG))
    await db.close({ timeoutMs })
    expect(await other.count('lock/')).toBe(1)
    expect(await Promise.all([waiting, joining])).toMatchObject([{ code: 'closed' }, { code: 'closed' }])
  })

  test('gracefully keeps its locks for the calls in progress, but grants no more', async () => {
    const [own, foreign] = await Promise.all([db.lock('own', LONG), other.lock('foreign', LONG)])
    const waiting = failure(db.lock('foreign', LONG))
    await queued(3)
    const working = db.transact(async (tx) => {
      await foreign.release()
      expect(await waiting).toMatchObject({ code: 'closed' })
      return tx.get(own.place)
    })
    await db.close({ timeoutMs: 60_000 })
    expect(await working).not.toBeNull()
    expect(await other.count('lock/')).toBe(0)
  })

  test('runs no call after the release, and keeps the outcomes of the calls in flight', async () => {
    // On a busy machine, cancelling thousands of writes can exceed the usual limit, after which the lock just expires.
    const limit = vi.spyOn(LIMITS as { closeLocksMs: number }, 'closeLocksMs', 'get').mockReturnValue(30_000)
    onTestFinished(() => limit.mockRestore())
    const { place } = await db.lock('job', LONG)
    const write = 'if exists $place { put "early" true; } else { put "late" true; }'
    const calls = Array.from({ length: 5_000 }, () => failure(db.run(write, { place }, { timeoutMs: 60_000 })))
    await db.close()
    const errors = await Promise.all(calls)
    expect(new Set(errors.map(({ code }) => code))).toEqual(new Set(['closed']))
    expect(await other.outcome(errors[0]?.requestId ?? '')).toMatchObject({ status: 'committed' })
    expect([...(await other.getMany(['early', 'late', place])).keys()]).toEqual(['early'])
  })

  test.each(['pending', 'abandoned'])(
    'keeps a write that is %s on the leader from following the release',
    async (state) => {
      const abandon = new AbortController()
      await db.lock('job', LONG)
      const parse = vi.spyOn(Parser.prototype, 'parse').mockImplementation(() => {})
      onTestFinished(() => parse.mockRestore())
      // A deeply nested program goes to the parser's thread.
      const write = failure(
        db.run(`put "late" ${'('.repeat(25)}1${')'.repeat(25)};`, {}, { timeoutMs: 60_000, signal: abandon.signal }),
      )
      const [job] = await waitFor('the parser', () => parse.mock.calls[0])
      if (state === 'abandoned') abandon.abort()
      await db.close()
      expect(await other.count('lock/')).toBe(0)
      const [, parsed] = parse.mock.calls[0]!
      const parser = parse.mock.contexts[0] as Parser
      parse.mockRestore()
      await new Promise<void>((resolve) => parser.parse(job, (outcome) => resolve(parsed(outcome))))
      expect(await other.outcome((await write).requestId ?? '')).toMatchObject({ status: 'not_executed' })
      expect(await other.get('late')).toBeNull()
    },
  )

  test('holds back a release until the cluster has confirmed that no write can follow it', async () => {
    const lock = await db.lock('job', LONG)
    // The confirmation fails, but only after a write that was sent later has committed.
    const unconfirmed = () =>
      other
        .put('later', true)
        .then(() => other.put('later', true))
        .then(() => false)
    const confirm = vi.spyOn(Session.prototype, 'cancelWrites').mockImplementation(unconfirmed)
    onTestFinished(() => confirm.mockRestore())
    const [, error] = await Promise.all([db.close(), failure(lock.release())])
    expect(error).toMatchObject({ code: 'closed' })
    expect(await other.count('lock/')).toBe(1)
  })

  test('during an outage makes release fail, because the lock is still taken', async () => {
    const lock = await db.lock('job', LONG)
    await cluster.nodes[0]?.kill()
    await db.close()
    expect(await failure(lock.release())).toMatchObject({
      code: 'closed',
      message: expect.stringContaining('expires in'),
    })
  })
})

test('renewals and releases overtake the calls that wait in the library', async () => {
  const [lock, elected] = await Promise.all([db.lock('job', LONG), db.elect('job', 'me', LONG)])
  let done = 0
  const calls = Array.from({ length: 20_000 }, () => db.put('k', 1, { timeoutMs: 60_000 }).then(() => (done += 1)))
  await db.run(RENEW, { place: lock.place, ms: LONG.ttlMs }, { timeoutMs: 60_000 })
  await Promise.all([lock.release(), elected.release()])
  expect(done).toBeLessThan(calls.length)
  await Promise.all(calls)
})
