import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { FakeDns } from '../../proto/testing/names.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { connect } from '../support/patience.ts'
import { commonState, leaderOf, statusOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

/**
 * How long the test waits for the cluster to become ready once all nodes have been started. The limit is generous: even
 * a busy machine needs only about a second.
 */
const SERVING_MS_MAX = 10_000

describe('nodes whose host names resolve only after they have started', () => {
  let names: FakeDns
  let forget: () => void
  let hosts: readonly string[]
  let cluster: ProcessCluster

  beforeEach(async () => {
    names = new FakeDns()
    forget = names.install()
    const free = await freeAddresses(3)
    const port = free[0]?.split(':')[1]
    hosts = free.map((address) => address.split(':')[0] ?? '')
    cluster = new ProcessCluster(
      hosts.map((_, n) => `pod-${n}:${port}`),
      () => ({ prefix: names.prefix, options: [] }),
    )
  })

  afterEach(async () => {
    await cluster.stop()
    forget()
    names.close()
  })

  /**
   * Starts the nodes one at a time, and adds each node to DNS just before starting it. At first, the earlier nodes
   * therefore cannot resolve the host names of the later ones.
   */
  async function startOneByOne(): Promise<void> {
    for (const [n, address] of cluster.addresses.entries()) {
      names.set(`pod-${n}`, hosts[n] ?? '')
      cluster.start(address)
      await waitFor(address, () => statusOf(address, false))
    }
    await leaderOf(cluster.addresses, SERVING_MS_MAX)
  }

  it('form a cluster, recover from a full restart, and reconnect to a node whose IP address changed', async () => {
    await startOneByOne()
    const db = await connect({ servers: cluster.addresses })
    await db.put('a', 'A')
    await cluster.killAll()
    for (const n of hosts.keys()) names.forget(`pod-${n}`)
    await startOneByOne()
    expect(await db.get('a')).toBe('A')

    const [moved = ''] = cluster.addresses
    await cluster.kill(moved)
    await db.put('a', 'B')
    names.set('pod-0', hosts[0]?.replace(/\d+$/, '99') ?? '')
    cluster.start(moved)
    await waitFor('equal states', () => commonState(cluster.addresses), SERVING_MS_MAX)
    await db.close()
  })
})
