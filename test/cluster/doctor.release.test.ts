import { describe, expect, it } from 'vitest'
import type { Finding, FindingCode } from '../../client/admin/doctor/finding.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { between, CLIENTS } from '../harness/network/network.ts'
import { Nodes } from '../harness/network/nodes.ts'
import { ProxyNetwork } from '../harness/network/proxied.ts'
import { type Launch, ProcessCluster, withCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/**
 * Options that keep `doctor` from reporting a slow disk on a busy test machine. A disk counts as slow if a sync takes
 * nearly as long as the `--suspect` timeout.
 */
const LONG_SUSPECT_OPTIONS = ['--suspect', '2s', '--rotate', 'off']
const VALUE = 'x'.repeat(500_000)
/** A generous timeout, because the machine may be busy. */
const TEST_MS_MAX = 180_000

interface DoctorReport {
  readonly exitStatus: number | null
  readonly status: string
  readonly codes: readonly FindingCode[]
  readonly findings: readonly Finding[]
}

async function examine(servers: readonly string[]): Promise<DoctorReport> {
  const { status, stdout, stderr } = await runClient(['--server-ip', servers.join(), 'doctor', '--json'])
  expect(stderr).toBe('')
  const examined = JSON.parse(stdout) as { readonly status: string; readonly findings: readonly Finding[] }
  return { ...examined, exitStatus: status, codes: examined.findings.map(({ code }) => code) }
}

/**
 * Runs `doctor` until it reports exactly the given findings. Several runs may be needed, because nodes take a moment to
 * notice changes.
 */
async function waitForFindings(servers: readonly string[], ...codes: readonly FindingCode[]): Promise<DoctorReport> {
  let last: DoctorReport | undefined
  try {
    return await waitFor(`the findings ${codes.join()}`, async () => {
      last = await examine(servers)
      return last.codes.join() === codes.join() && last
    })
  } catch (error) {
    throw new Error(`the last findings were ${JSON.stringify(last)}`, { cause: error })
  }
}

async function withNodes(
  launch: (index: number) => Launch,
  use: (cluster: ProcessCluster, addresses: readonly string[]) => Promise<void>,
  size = 3,
): Promise<void> {
  const addresses = await freeAddresses(size)
  const cluster = new ProcessCluster(addresses, (address) => launch(addresses.indexOf(address)))
  try {
    await use(cluster, addresses)
  } finally {
    await cluster.stop()
  }
}

async function withProxiedNodes(use: (cluster: Nodes, network: ProxyNetwork) => Promise<void>): Promise<void> {
  const network = await ProxyNetwork.open(3)
  const cluster = new Nodes(network, LONG_SUSPECT_OPTIONS)
  try {
    for (const address of network.addresses) cluster.start(address)
    await waitForFindings(network.addresses)
    await use(cluster, network)
  } finally {
    await cluster.stop()
    await network.close()
  }
}

describe('client doctor', { timeout: TEST_MS_MAX }, () => {
  it('reports a healthy cluster, then each node that goes down, then the loss of the majority', () =>
    withCluster(LONG_SUSPECT_OPTIONS, async (cluster, db) => {
      await db.put('k', 'v')
      const { addresses } = cluster
      expect(await waitForFindings(addresses)).toMatchObject({ exitStatus: 0, status: 'healthy' })
      const text = await run(CLIENT, ['--server-ip', addresses[0] ?? '', 'doctor'])
      expect(text.stdout).toMatch(/^Nothing is wrong: 3 of 3 nodes are up, \S+ leads\. Checked: .*\.\n$/)

      const leader = await leaderOf(addresses)
      const [first = '', second = ''] = addresses.filter((address) => address !== leader)
      const readyToStop = () => runClient(['--server-ip', leader, 'ready-to-stop', second])
      expect(await readyToStop()).toEqual({
        status: 0,
        stdout: `the cluster stays available without ${second}\n`,
        stderr: '',
      })
      await cluster.kill(first)
      const one = await waitForFindings([leader], 'node-down')
      expect(one).toMatchObject({ exitStatus: 1, status: 'attention', findings: [{ nodes: [first] }] })
      expect(one.findings[0]?.observed).toMatch(
        /is down: connection refused\. .* not heard from it for \d+ seconds?\.$/,
      )
      const why = `without ${second}, the cluster would have no majority: ${first} cannot be reached`
      expect(await readyToStop()).toEqual({ status: 1, stdout: '', stderr: `error: ${why}\n` })
      await cluster.kill(second)
      const two = await waitForFindings([leader], 'no-majority', 'node-down', 'node-down')
      expect(two).toMatchObject({ exitStatus: 3, status: 'broken' })

      for (const address of [first, second]) cluster.start(address)
      await waitForFindings(addresses)
    }))

  it('distinguishes a hung node from a lagging one', () =>
    withProxiedNodes(async (cluster, network) => {
      const leader = await leaderOf(cluster.addresses)
      await using db = await connect(leader)
      const victim = cluster.addresses.find((address) => address !== leader) ?? ''
      cluster.signal(victim, 'SIGSTOP')
      const hung = await waitForFindings([leader], 'node-down')
      expect(hung.findings[0]?.observed).toContain(`${victim} is down: no answer within 2000 ms.`)
      // Write more decrees than the other nodes retain, so that the lagging node needs a snapshot.
      for (let done = 0; done < 80; done += 8) {
        const keys = Array.from({ length: 8 }, (_, n) => `k${done + n}`)
        await Promise.all(keys.map((key) => db.put(key, VALUE)))
      }
      // At full speed, the node could catch up between the two samples that `doctor` takes.
      const others = cluster.addresses.filter((address) => address !== victim)
      const mend = network.impose(between(others, [victim]), { type: 'slow', bytesPerSecond: 1_000_000 })
      cluster.signal(victim, 'SIGCONT')
      const behind = await waitFor('a node that is behind', async () => {
        const { findings } = await examine([leader])
        return findings.find(({ code }) => code === 'node-behind')
      })
      expect(behind.nodes).toEqual([victim])
      mend(true)
      await waitForFindings(cluster.addresses)
    }))

  it('distinguishes a partition between nodes from a node that only the client cannot reach', () =>
    withProxiedNodes(async ({ addresses }, network) => {
      const leader = await leaderOf(addresses)
      const [one = '', other = ''] = addresses.filter((address) => address !== leader)
      const mend = network.impose(between([one], [other]), { type: 'cut' })
      // Wait until both nodes report the broken connection, because one may detect it before the other.
      await waitFor('both nodes to report the partition', async () => {
        const { findings } = await waitForFindings([leader], 'nodes-cut-off')
        return findings[0]?.observed.includes(
          `${one} receives no messages from ${other}; ${other} receives no messages from ${one}.`,
        )
      })
      mend(true)
      await waitForFindings([leader])

      network.impose(between([CLIENTS], [one]), { type: 'refused' })
      const unseen = await waitForFindings([leader], 'node-unreachable')
      expect(unseen).toMatchObject({ exitStatus: 1, findings: [{ nodes: [one] }] })
    }))

  it('reports inconsistent settings and a low open file limit', () =>
    withNodes(
      (index) => ({
        prefix: index === 0 ? ['sh', '-c', 'ulimit -n 80; exec "$0" "$@"'] : [],
        options: index === 1 ? ['--suspect', '3s', '--rotate', 'off'] : LONG_SUSPECT_OPTIONS,
      }),
      async (cluster, addresses) => {
        for (const address of addresses) cluster.start(address)
        const { findings, exitStatus } = await waitForFindings(addresses, 'connections-low', 'settings-differ')
        expect(exitStatus).toBe(1)
        expect(findings[0]).toMatchObject({
          nodes: [addresses[0]],
          observed: expect.stringContaining('open files is 80.'),
        })
        expect(findings[1]?.observed).toContain(
          `--suspect is 2000ms on ${addresses[0]} and ${addresses[2]}, and 3000ms on`,
        )
      },
    ))

  it('explains why a cluster cannot form, and later detects a lost disk', () =>
    withNodes(
      () => ({ prefix: [], options: LONG_SUSPECT_OPTIONS }),
      async (cluster, addresses) => {
        const [first = '', second = '', third = ''] = addresses
        expect(await examine([first])).toMatchObject({ exitStatus: 3, codes: ['no-answer'] })
        cluster.start(first)
        cluster.start(second)
        await waitFor('both to wait for the third', async () => {
          const { findings } = await examine([first])
          return findings[0]?.observed === `${first} and ${second} cannot form a cluster without ${third}.`
        })
        cluster.start(third)
        await waitForFindings([first])

        await cluster.kill(third)
        cluster.loseDisk(third)
        cluster.start(third)
        // Give `doctor` and the client only the address of the node that lost its disk. Both must discover the other
        // nodes through that node.
        const { findings } = await waitForFindings([third], 'node-without-data')
        const led = await connect({ servers: third })
        await led.put('k', 'v')
        await led.close()
        const [command = ''] = findings[0]?.commands ?? []
        const replaced = await run(CLIENT, command.split(' ').slice(1))
        expect(replaced).toMatchObject({ status: 0, stderr: '' })
        await waitForFindings([first])
        const db = await connect({ servers: third })
        await db.put('k', 'v')
        await db.close()
      },
    ))
})
