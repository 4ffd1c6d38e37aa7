import { credentials, loadPackageDefinition, type ServiceClientConstructor } from '@grpc/grpc-js'
import { load } from '@grpc/proto-loader'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { Database } from '../../client/index.ts'
import { between, CLIENTS } from '../harness/network/network.ts'
import { Nodes } from '../harness/network/nodes.ts'
import { ProxyNetwork } from '../harness/network/proxied.ts'
import { connect } from '../support/patience.ts'
import { rounds } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'

const ORIGINAL = new URL('../support/lattistore.proto', import.meta.url).pathname
const CALLERS = 8

/**
 * In these tests the client can reach only one node, so a call would fail if it were redirected instead of forwarded.
 */
describe('a node with --forward', { timeout: 120_000 }, () => {
  let network: ProxyNetwork
  let nodes: Nodes
  let tied: string
  let db: Database

  const start = async (options: readonly string[]) => {
    nodes = new Nodes(network, ['--forward', ...options])
    for (const address of nodes.addresses) nodes.start(address)
    await waitFor('a leader', () => nodes.leader)
    tied = nodes.addresses.find((address) => address !== nodes.leader) ?? ''
    const others = nodes.addresses.filter((address) => address !== tied)
    network.impose(between([CLIENTS], others), { type: 'refused' })
    db = await connect({ servers: tied })
  }

  /**
   * Increments a counter until `isDone` returns true, and returns the number of increments. Every call must succeed.
   */
  const increment = async (isDone: () => boolean, began: () => void = () => {}) => {
    let times = 0
    const caller = async () => {
      while (!isDone()) {
        await db.run('put "n" get "n" + 1;')
        times += 1
        if (times === CALLERS) began()
      }
    }
    await Promise.all(Array.from({ length: CALLERS }, caller))
    return times
  }

  beforeEach(async () => {
    network = await ProxyNetwork.open(3)
  })

  afterEach(async () => {
    await db?.close()
    await nodes?.stop()
    await network.close()
  })

  it('executes each call exactly once, whichever node is the leader', async () => {
    await start(['--rotate', '300ms'])
    const led = new Set<string>()
    const times = await increment(() => {
      if (nodes.leader !== undefined) led.add(nodes.leader)
      return led.size === 3
    })
    expect(await db.get('n')).toBe(times)
  })

  it('neither loses nor duplicates writes when the leader is killed repeatedly', async () => {
    await start(['--rotate', 'off'])
    let isDone = false
    let hasBegun: () => void = () => {}
    const begun = new Promise<void>((resolve) => {
      hasBegun = resolve
    })
    const counted = increment(
      () => isDone,
      () => hasBegun(),
    )
    await begun
    for (let kills = 0; kills < rounds(3, 2); kills += 1) {
      const leader = await waitFor('another node to lead', () => nodes.leader)
      if (leader === tied) break
      await nodes.kill(leader)
      await waitFor('a new leader', () => nodes.leader)
      nodes.start(leader)
      await waitFor('the old leader to rejoin', () => nodes.hasJoined(leader))
    }
    isDone = true
    const times = await counted
    expect(await db.get('n')).toBe(times)
    expect(times).toBeGreaterThan(CALLERS)
  })

  it('also forwards requests from LattiStore clients', async () => {
    await start(['--rotate', 'off'])
    const definition = await load(ORIGINAL, { keepCase: true, longs: String, oneofs: true, defaults: false })
    const { KV } = loadPackageDefinition(definition).client as unknown as { KV: ServiceClientConstructor }
    const client = new KV(tied, credentials.createInsecure())
    const execute = (id: string, body: string) =>
      new Promise((resolve, reject) => {
        client.execute?.({ id, timeout: 3_000, body }, (error: Error | null, given: unknown) => {
          if (error === null) resolve(given)
          else reject(error)
        })
      })
    expect(await execute('1', 'put "a" "AAA";')).toMatchObject({ result: 'read' })
    expect(await execute('2', 'get "a";')).toMatchObject({ result: 'read', read: { value: { a: 'AAA' } } })
    client.close()
    expect(await db.get('a')).toBe('AAA')
  })
})
