import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { Client, credentials } from '@grpc/grpc-js'
import { describe, expect, it } from 'vitest'
import { administer } from '../../client/admin.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { rounds } from '../support/rounds.ts'
import { leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const SERVER = fileURLToPath(new URL('../../dist/node/main.js', import.meta.url))

const CALLERS = 16
const ROUNDS = rounds(3, 1)

/** Reads from a node's metrics how often the node has become the leader through a handoff. */
async function handoffsAt(metricsAddress: string): Promise<number> {
  const metrics = await (await fetch(`http://${metricsAddress}/metrics`)).text()
  return Number(/leader_changes_total\{planned="true"\} (\d+)/.exec(metrics)?.[1])
}

describe('a server that receives SIGTERM', () => {
  it('hands off leadership without failing, losing or duplicating calls in flight', async () => {
    const addresses = await freeAddresses(3)
    const monitored = await freeAddresses(3)
    const metricsOf = (address: string) => monitored[addresses.indexOf(address)]!
    // A successor must have responded within the last heartbeat interval, so allow for a busy machine.
    await using cluster = new ProcessCluster(addresses, (address) => ({
      prefix: [],
      options: [...STABLE_LEADER_OPTIONS, '--heartbeat', '500ms', '--metrics', metricsOf(address)],
    }))
    for (const address of addresses) cluster.start(address)
    await leaderOf(addresses)
    await using db = await connect({ servers: addresses })
    const admin = administer({ servers: addresses })
    let isDone = false
    const counts = Array.from({ length: CALLERS }, () => 0)
    const caller = async (n: number) => {
      while (!isDone) {
        await db.run('put $key get $key + $by;', { key: `counter ${n}`, by: 1 }, { timeoutMs: 30_000 })
        counts[n] = (counts[n] ?? 0) + 1
      }
    }
    const sum = () => counts.reduce((total, count) => total + count, 0)
    const load = Promise.all(counts.map((_, n) => caller(n)))
    // The promise is awaited below. This handler prevents an unhandled rejection in the meantime.
    load.catch(() => undefined)
    const progress = async (calls: number) => {
      const goal = sum() + calls
      await Promise.race([load, waitFor(`${calls} calls`, () => sum() >= goal)])
    }
    for (let round = 0; round < ROUNDS; round += 1) {
      await progress(100)
      const leader = await leaderOf(cluster.addresses)
      // A node that is still catching up after its restart cannot be the successor.
      await waitFor('the followers to catch up', async () => (await admin.readyToStop(leader)).ready)
      const handoffs = async () => {
        const followers = addresses.filter((address) => address !== leader)
        const [first, second] = await Promise.all(followers.map(metricsOf).map(handoffsAt))
        return first! + second!
      }
      const handoffsBefore = await handoffs()
      const began = performance.now()
      expect(await cluster.kill(leader, 'SIGTERM')).toBe(0)
      const tookMs = performance.now() - began
      expect(tookMs).toBeLessThan(5_000)
      expect(cluster.output(leader)).toMatch(/stopping.*\n(.*\n)*.*stopped/)
      await progress(100)
      expect((await handoffs()) - handoffsBefore).toBe(1)
      cluster.start(leader)
      await waitFor('the restarted node', async () => (await statusOf(leader, false)).role !== 'forming')
    }
    isDone = true
    await load
    const { reads } = await db.run(counts.map((_, n) => `get "counter ${n}";`).join(' '))
    expect([...reads.values()].map(Number)).toEqual(
      [...reads.keys()].map((key) => counts[Number(key.slice('counter '.length))]),
    )
  }, 120_000)

  it('shuts down cleanly during startup', async () => {
    const [address = '', other = ''] = await freeAddresses(2)
    const server = spawn(process.execPath, [SERVER, '--my-ip', address, '--node-ips', address, other, '--memory'])
    const ended = once(server, 'close')
    let said = ''
    server.stdout.on('data', (data: Buffer) => {
      // Send the signal as soon as the server prints anything. At that point, the store is not open yet.
      if (said === '') server.kill('SIGTERM')
      said += String(data)
    })
    expect(await ended).toEqual([0, null])
    expect(said).toMatch(/starting.*\n(.*\n)*.*stopping: SIGTERM\n.*stopped\n$/)
  })

  it('exits immediately on a second signal', async () => {
    const [address = ''] = await freeAddresses(1)
    const server = spawn(process.execPath, [SERVER, '--my-ip', address, '--node-ips', address, '--memory'])
    let said = ''
    server.stdout.on('data', (data: Buffer) => (said += String(data)))
    await waitFor('the server', () => said.includes('listening'))
    // An open streaming call delays the shutdown, which leaves time to send a second signal.
    const watcher = new Client(address, credentials.createInsecure())
    const same = (bytes: Buffer) => bytes
    const watch = watcher.makeServerStreamRequest('/grpc.health.v1.Health/Watch', same, same, Buffer.alloc(0))
    watch.on('error', () => undefined)
    await once(watch, 'data')
    const ended = once(server, 'close')
    server.kill('SIGTERM')
    await waitFor('the first signal to be handled', () => said.includes('stopping'))
    server.kill('SIGTERM')
    expect(await ended).toEqual([1, null])
    watcher.close()
  })
})
