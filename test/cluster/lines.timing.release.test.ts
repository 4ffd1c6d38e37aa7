import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { Database } from '../../client/index.ts'
import { between, CLIENTS } from '../harness/network/network.ts'
import { Nodes } from '../harness/network/nodes.ts'
import { ProxyNetwork } from '../harness/network/proxied.ts'
import { connect } from '../support/patience.ts'

/** A generous call timeout. Each call normally takes a second or two over the simulated slow links. */
const TIMEOUT_MS = 20_000
/** 4 Mbit/s */
const SLOW = { type: 'slow', bytesPerSecond: 500_000 } as const

describe('a cluster with slow network links', { timeout: 120_000 }, () => {
  let network: ProxyNetwork
  let nodes: Nodes
  let db: Database

  beforeEach(async () => {
    network = await ProxyNetwork.open(3)
    // All traffic passes through proxies in this process, so a busy test delays heartbeats. Raise the `--suspect`
    // timeout so that the nodes do not mistake a delay for a failure.
    nodes = new Nodes(network, ['--rotate', 'off', '--suspect', '1s'])
    for (const address of nodes.addresses) nodes.start(address)
    await nodes.settled()
    db = await connect({ servers: network.addresses })
    await db.put('a', 'A')
  })

  afterEach(async () => {
    await db.close()
    await nodes.stop()
    await network.close()
  })

  it('writes 3.4 MB within the timeout at a round-trip time of 60 ms', async () => {
    const all = [...network.addresses, CLIENTS]
    network.impose(between(all, all), { type: 'delayed', delayMs: 30 })
    const a = 'a'.repeat(1_000_000)
    const d = 'd'.repeat(400_000)
    await db.run('put "a" $a; put "b" $a; put "c" $a; put "d" $d;', { a, d }, { timeoutMs: TIMEOUT_MS })
    expect(await db.get('d', { timeoutMs: TIMEOUT_MS })).toBe(d)
  })

  it('repeatedly returns 500 kB to a client over a 4 Mbit/s link', async () => {
    const value = 'x'.repeat(500_000)
    await db.put('k', value)
    network.impose(between([CLIENTS], network.addresses), SLOW)
    for (let n = 0; n < 3; n += 1) expect(await db.get('k', { timeoutMs: TIMEOUT_MS })).toBe(value)
  })

  it('repeatedly writes 500 kB over 4 Mbit/s links between the nodes', async () => {
    network.impose(between(network.addresses, network.addresses), SLOW)
    for (const letter of ['a', 'b', 'c']) await db.put('k', letter.repeat(500_000), { timeoutMs: TIMEOUT_MS })
  })
})
