import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { connect } from '../../node/store/redis/connection.ts'
import { inspectInstance } from '../../node/store/redis/instance.ts'
import { takeOver } from '../../node/store/redis/ownership.ts'
import { TAKE_OWNERSHIP } from '../../node/store/redis/scripts.ts'
import { openRedisStore, redisStorage } from '../../node/store/redis/storage.ts'
import { merge } from '../../node/store/testing/conformance.ts'
import { RedisServer } from '../support/redis-server.ts'
import { Relay } from '../support/relay.ts'
import { waitFor } from '../support/wait.ts'

// These tests cover `isHeld`, which reports whether a node still owns its data in Redis. A node that failed to notice a
// takeover by another process could serve stale reads.

let server: RedisServer
let relay: Relay

beforeEach(async () => {
  server = await RedisServer.start()
  relay = await Relay.open(server)
})
afterEach(async () => {
  vi.restoreAllMocks()
  await relay.close()
  await server.remove()
})

/** Opens the Redis storage with frequent ownership checks. If the node has to exit, `end` resolves with the reason. */
async function open(url: string, checkMs = 20) {
  let failed: (failure: unknown) => void = () => undefined
  const end = new Promise((resolve) => {
    failed = resolve
  })
  const storage = await redisStorage(url, { checkMs }).open(failed)
  return { storage, end, isHeld: () => storage.isHeld?.() === true }
}

/**
 * Waits until a takeover forces the node to exit. Returns whether the node claimed to own the data at any time during
 * the wait.
 */
async function claimsOwnershipBeforeExit({ end, isHeld }: Awaited<ReturnType<typeof open>>): Promise<boolean> {
  let hasEnded = false
  let wasHeld = false
  const ending = end.then((reason) => {
    hasEnded = true
    return reason
  })
  while (!hasEnded) {
    wasHeld ||= isHeld()
    await new Promise(setImmediate)
  }
  expect(String(await ending)).toContain('another node has taken over')
  return wasHeld
}

describe('a node whose data was taken over by another node', () => {
  it('does not regain ownership when it reconnects', async () => {
    const node = await open(relay.url)
    relay.switchTo({ host: server.host, port: 1 })
    await waitFor('ownership to lapse', () => !node.isHeld())
    const successor = await open(server.url)
    relay.switchTo(server)
    expect(await claimsOwnershipBeforeExit(node)).toBe(false)
    expect(successor.isHeld()).toBe(true)
    await successor.storage.close(true)
  })

  it('does not regain ownership when Redis responds to its first check after a freeze', async () => {
    const node = await open(server.url)
    await server.command('HSET', 'decree:head', 'owner', 'successor')
    // Simulate a 30-second freeze, after which the node can no longer trust its last ownership check.
    const now = performance.now.bind(performance)
    vi.spyOn(performance, 'now').mockImplementation(() => now() + 30_000)
    expect(await claimsOwnershipBeforeExit(node)).toBe(false)
  })
})

it('a node owns its data only while Redis keeps responding', async () => {
  const store = await openRedisStore(relay.url)
  expect(store.isHeld).toBe(true)
  relay.switchTo({ host: server.host, port: 1 })
  await waitFor('ownership to lapse', () => !store.isHeld)
  relay.switchTo(server)
  await store.write([merge(1, {})])
  expect(store.isHeld).toBe(true)
  const now = performance.now.bind(performance)
  const later = vi.spyOn(performance, 'now').mockImplementation(() => now() + 15_000)
  expect(store.isHeld).toBe(false)
  await store.write([merge(2, {})])
  expect(store.isHeld).toBe(true)
  later.mockRestore()
  await store.close()
})

it('after a system suspend, a node does not own its data until Redis responds again', async () => {
  const node = await open(server.url, 1_000_000)
  expect(node.isHeld()).toBe(true)
  // Simulate a system suspend, during which the wall clock advances but the monotonic clock does not.
  const now = Date.now.bind(Date)
  vi.spyOn(Date, 'now').mockImplementation(() => now() + 30_000)
  expect(node.isHeld()).toBe(false)
  await node.storage.close(true)
})

it('a node that reconnects during a takeover loses ownership before its successor starts', async () => {
  const node = await open(relay.url, 200)
  relay.switchTo({ host: server.host, port: 1 })
  await waitFor('ownership to lapse', () => !node.isHeld())
  const connection = await connect(server.url, 'successor')
  const instance = await inspectInstance(connection)
  const call = async (...command: readonly (string | Buffer)[]) => {
    if (command[1] === TAKE_OWNERSHIP) {
      relay.switchTo(server)
      await waitFor('ownership to be regained', node.isHeld)
    }
    return connection.call(...command)
  }
  await takeOver({ ...connection, call }, instance)
  expect(node.isHeld()).toBe(false)
  expect(String(await node.end)).toContain('another node has taken over')
  connection.close()
})

it('an idle node reconnects without waiting for its next ownership check', async () => {
  const node = await open(relay.url, 1_000_000)
  relay.switchTo({ host: server.host, port: 1 })
  await waitFor('ownership to lapse', () => !node.isHeld())
  relay.switchTo(server)
  await waitFor('ownership to be regained', node.isHeld)
  await node.storage.close(true)
})
