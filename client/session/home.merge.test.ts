import { status } from '@grpc/grpc-js'
import { afterEach, expect, test } from 'vitest'
import type { Database } from '../database.ts'
import { LIMITS } from '../limits.ts'
import { closeAll, join, serve } from '../testing/connections.ts'
import { defaultBehaviour, type FakeServer, programs } from '../testing/fake-server.ts'

afterEach(closeAll)

/** Connects a client to both servers, and forces a failover by making the first server ignore one call. */
async function connectAndFailOver(first: FakeServer, second: FakeServer): Promise<Database> {
  const db = await join(first, second)
  await db.run('put "a" 0;')
  first.behave = () => {}
  await db.run('put "a" 1;')
  first.behave = defaultBehaviour
  return db
}

/**
 * Makes calls for `ms` milliseconds and returns how many were slow.
 *
 * On a busy machine, a call can be slow by chance and cause a failover. The tests therefore call this function
 * repeatedly until one run passes. Retrying does not hide bugs: a client that wrongly switches back to the first server
 * fails every run.
 */
async function callFor(ms: number, db: Database): Promise<number> {
  let slow = 0
  for (const untilMs = performance.now() + ms; performance.now() < untilMs; ) {
    const fromMs = performance.now()
    await db.run('put "a" 1;')
    if (performance.now() - fromMs >= LIMITS.silenceMs) slow += 1
  }
  return slow
}

test('the client switches back to the first configured server if that server forwards requests', async () => {
  const first = await serve()
  first.forwardsRequests = true
  const db = await connectAndFailOver(first, await serve())
  // The client may send a single call to the first server just to see whether that server has recovered. So require ten
  // calls in a row as proof that the client has switched back.
  const isHome = async () => {
    const before = first.programs.length
    for (let n = 0; n < 10; n += 1) await db.run('put "a" 1;')
    return first.programs.length - before
  }
  await expect.poll(isHome, { interval: 0, timeout: 50_000 }).toBe(10)
})

test('the client does not switch back to a server that responds slowly', async () => {
  const first = await serve()
  first.forwardsRequests = true
  const db = await join(first, await serve())
  first.behave = (received) => setTimeout(defaultBehaviour, 3 * LIMITS.silenceMs, received)
  // The client starts on the slow server, so allow a couple of slow calls before it fails over.
  await expect.poll(() => callFor(4 * LIMITS.failbackMs, db), { interval: 0, timeout: 50_000 }).toBeLessThan(3)
})

test('a call does not fail if a probe finds that the first server has become incompatible', async () => {
  const first = await serve()
  const second = await serve()
  first.forwardsRequests = true
  const db = await connectAndFailOver(first, second)
  const before = first.programs.length
  first.behave = programs(({ reject }) => reject(status.UNIMPLEMENTED, 'no such service'))
  second.behave = programs((received) => setTimeout(defaultBehaviour, 30, received))
  for (const untilMs = performance.now() + 2 * LIMITS.failbackMs; performance.now() < untilMs; )
    await db.run('put "a" 1;')
  expect(first.programs.length).toBeGreaterThan(before)
})

test('the client does not switch back if the first server does not forward requests', async () => {
  const sentToFirst = async () => {
    const first = await serve()
    const db = await connectAndFailOver(first, await serve())
    const before = first.programs.length
    await callFor(1.5 * LIMITS.failbackMs, db)
    return first.programs.length - before
  }
  await expect.poll(sentToFirst, { interval: 0, timeout: 50_000 }).toBe(0)
})
