import { afterAll, beforeAll, expect, test } from 'vitest'
import { type EtcdCluster, startEtcdCluster } from '../support/etcd-cluster.ts'
import { leaderOf } from '../support/status.ts'
import { PatroniCluster } from './patroni-cluster.ts'
import { RowWriters } from './row-writers.ts'

/** The timeout of each test. It allows time for leases to expire and for elections to finish. */
const TEST_MS_MAX = 120_000

let decree: EtcdCluster
let patroni: PatroniCluster
let writers: RowWriters

beforeAll(async () => {
  decree = await startEtcdCluster()
  patroni = await PatroniCluster.create(3, decree.addresses, 8)
  for (const address of patroni.addresses) patroni.start(address)
  writers = new RowWriters(patroni.addresses.map((address) => `postgres://postgres@${address}/postgres`))
  await primary()
}, TEST_MS_MAX)

afterAll(async () => {
  // Stop Patroni first. Otherwise, stopping the writers could hang on a transaction that is waiting for a standby.
  await patroni?.stop()
  await writers?.stop()
  await decree?.nodes.stop()
})

/**
 * Returns the primary, after checking that it accepts writes, that no acknowledged row was lost, and that there were
 * never two primaries at once.
 */
async function primary(): Promise<string> {
  const leader = await patroni.leader()
  await writers.progress()
  expect(await writers.lost()).toEqual([])
  expect(writers.rivals).toEqual([])
  return leader
}

test('there is one primary after the Decree leader is killed', { timeout: TEST_MS_MAX }, async () => {
  const leader = await leaderOf(decree.nodes.addresses)
  await decree.nodes.kill(leader)
  await patroni.waitOutTtl(true)
  await primary()
  decree.nodes.start(leader)
})

test('there is one primary after all nodes hang for longer than the TTL', { timeout: TEST_MS_MAX }, async () => {
  for (const address of decree.nodes.addresses) decree.nodes.signal(address, 'SIGSTOP')
  await patroni.waitOutTtl(false)
  for (const address of decree.nodes.addresses) decree.nodes.signal(address, 'SIGCONT')
  await primary()
})

test('a standby takes over from a primary that was killed', { timeout: TEST_MS_MAX }, async () => {
  const before = await primary()
  await patroni.kill(before)
  expect(await primary()).not.toBe(before)
})

test("a primary's lease expires if it is killed while all nodes are down", { timeout: TEST_MS_MAX }, async () => {
  const before = await primary()
  await decree.nodes.killAll()
  await patroni.kill(before)
  await patroni.waitOutTtl(false)
  for (const address of decree.nodes.addresses) decree.nodes.start(address)
  expect(await primary()).not.toBe(before)
})
