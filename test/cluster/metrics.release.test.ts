import { describe, expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster, STABLE_LEADER_OPTIONS } from '../support/cluster.ts'
import { run, runCommand, SERVER } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/** A generous timeout, because the machine may be busy. */
const TEST_MS_MAX = 180_000
const SECRET = 'a-key-of-a-user'

async function page(address: string, path: string) {
  const response = await fetch(`http://${address}${path}`)
  return { status: response.status, text: await response.text() }
}

/** The sum of a metric's samples whose labels contain `label`. */
async function sample(address: string, name: string, label = ''): Promise<number> {
  const lines = (await page(address, '/metrics')).text.split('\n')
  const own = lines.filter((line) => line.startsWith(`decree_${name}{`) || line.startsWith(`decree_${name} `))
  return own.filter((line) => line.includes(label)).reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0)
}

describe('a server with --metrics', { timeout: TEST_MS_MAX }, () => {
  it('reports its activity and whether it can reach a majority', async () => {
    const addresses = await freeAddresses(3)
    const monitored = await freeAddresses(3)
    const cluster = new ProcessCluster(addresses, (address) => ({
      prefix: [],
      options: [...STABLE_LEADER_OPTIONS, '--metrics', monitored[addresses.indexOf(address)]!],
    }))
    try {
      cluster.start(addresses[0]!)
      await waitFor('a process that is up', async () => (await page(monitored[0]!, '/healthz')).status === 200)
      const waiting = `The cluster is not formed yet: this node is waiting for ${[...addresses.slice(1)].sort().join(', ')}.\n`
      await waitFor('the reason', async () => (await page(monitored[0]!, '/readyz')).text === waiting)

      for (const address of addresses.slice(1)) cluster.start(address)
      for (const address of monitored) {
        await waitFor('a node that is ready', async () => (await page(address, '/readyz')).status === 200)
      }
      const leader = await leaderOf(addresses)
      const db = await connect({ servers: addresses })
      for (let n = 0; n < 10; n += 1) await db.put(SECRET, `${SECRET}-${n}`)
      const own = monitored[addresses.indexOf(leader)]!
      expect(await sample(own, 'role', 'role="leader"')).toBe(1)
      expect(await sample(own, 'leader_changes_total', 'planned="false"')).toBe(1)
      expect(await sample(own, 'transactions_total', 'outcome="committed"')).toBeGreaterThanOrEqual(10)
      expect(await sample(own, 'call_duration_seconds_count')).toBeGreaterThanOrEqual(10)
      expect(await sample(own, 'slot_duration_seconds_count')).toBeGreaterThanOrEqual(10)
      expect(await sample(own, 'streams')).toBeGreaterThanOrEqual(1)
      await db.close()
      for (const address of monitored) {
        expect(await sample(address, 'members')).toBe(3)
        // A write commits once a majority has synced it to disk, so this node may not have synced all writes yet. Wait
        // until it has.
        await waitFor('syncs', async () => (await sample(address, 'disk_sync_duration_seconds_count')) >= 10)
        expect(await sample(address, 'journal_bytes')).toBeGreaterThan(0)
        await waitFor('round trips', async () => (await sample(address, 'peer_round_trip_seconds_count')) >= 2)
        await waitFor('the key', async () => (await sample(address, 'keys')) === 1)
        const { text } = await page(address, '/metrics')
        expect(text).not.toContain(SECRET)
        const judged = await runCommand(['promtool', 'check', 'metrics'], { input: text })
        expect(judged).toEqual({ status: 0, signal: null, stdout: '', stderr: '' })
      }

      const others = addresses.filter((address) => address !== leader)
      for (const address of others) await cluster.kill(address)
      const refused = await waitFor('a node that is not ready', async () => {
        const found = await page(own, '/readyz')
        return found.status === 503 && found
      })
      expect(refused.text).toBe('No majority is reachable: 1 of 3 members.\n')
      expect((await page(own, '/healthz')).status).toBe(200)
      expect(await sample(own, 'members_reachable')).toBe(1)
      await waitFor('no leader', async () => (await sample(own, 'leader_known')) === 0)

      cluster.start(others[0]!)
      await waitFor('a majority', async () => (await page(own, '/readyz')).status === 200)
      expect(cluster.strays).toEqual([])
    } finally {
      await cluster.stop()
    }
  })

  it('fails to start if the address is in use', async () => {
    const [first = '', second = '', monitored = ''] = await freeAddresses(3)
    const cluster = new ProcessCluster([first], () => ({ prefix: [], options: ['--metrics', monitored] }))
    try {
      cluster.start(first)
      await waitFor('its metrics', async () => (await page(monitored, '/healthz')).status === 200)
      const ended = await run(SERVER, ['--my-ip', second, '--node-ips', second, '--memory', '--metrics', monitored])
      const stderr = `error: --metrics: another process is using ${monitored}; choose another port.\n`
      expect(ended).toEqual({ status: 2, signal: null, stdout: '', stderr })
    } finally {
      await cluster.stop()
    }
  })
})
