import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { createMemoryNetwork, DividedNetwork, type Link, type Network, type NetworkEvents } from '../peer/index.ts'
import { networkTests } from './network-tests.ts'
import { grpcNetwork } from './testing/grpc-network.ts'

describe('the in-memory network', () => {
  for (const { name, run } of networkTests(() => ({ network: createMemoryNetwork() }))) test(name, run)
})

describe('a network whose nodes can be isolated', () => {
  const create = () => ({ network: new DividedNetwork(createMemoryNetwork()) })
  for (const { name, run } of networkTests(create)) test(name, run)
})

describe('gRPC', () => {
  const create = async () => {
    const [one = '', two = '', three = ''] = await freeAddresses(3)
    return { network: grpcNetwork(), addresses: [one, two, three] as const }
  }
  for (const { name, run } of networkTests(create)) test(name, run)
})

/** An in-memory network whose links or events violate the contract. */
function broken(parts: {
  readonly link?: (link: Link) => Partial<Link>
  readonly events?: (events: NetworkEvents) => Partial<NetworkEvents>
}): Network {
  const network = createMemoryNetwork()
  return {
    connect: async (address, events) => {
      const link = await network.connect(address, { ...bound(events), ...parts.events?.(events) })
      return { send: (...message) => link.send(...message), close: () => link.close(), ...parts.link?.(link) }
    },
  }
}

function bound(events: NetworkEvents): NetworkEvents {
  return { received: (bytes) => events.received(bytes), unreachable: (peer) => events.unreachable(peer) }
}

describe('the network conformance suite', () => {
  // Some contract violations are detected only by a ten-second timeout. Use a fast fake clock, so that the timeout
  // expires after about half a second.
  let ticker: NodeJS.Timeout
  beforeAll(() => {
    vi.useFakeTimers({ toFake: ['performance'] })
    ticker = setInterval(() => vi.advanceTimersByTime(100), 5)
  })
  afterAll(() => {
    clearInterval(ticker)
    vi.useRealTimers()
  })

  const mutants: readonly (readonly [what: string, create: () => Network])[] = [
    [
      'reorders messages',
      () =>
        broken({
          link: (link) => ({
            send: (to, bytes, traffic) => {
              if (bytes.length > 10_000) setImmediate(() => link.send(to, bytes, traffic))
              else link.send(to, bytes, traffic)
            },
          }),
        }),
    ],
    [
      'delivers some messages twice',
      () =>
        broken({
          events: (events) => ({
            received: (bytes) => {
              events.received(bytes)
              if (bytes[3] === 50) events.received(bytes)
            },
          }),
        }),
    ],
    [
      'loses a message',
      () => {
        let count = 0
        return broken({
          link: (link) => ({
            send: (to, bytes, traffic) => {
              count += 1
              if (count !== 100) link.send(to, bytes, traffic)
            },
          }),
        })
      },
    ],
    [
      'queues heartbeats behind bulk traffic',
      () => broken({ link: (link) => ({ send: (to, bytes) => link.send(to, bytes, 'bulk') }) }),
    ],
    [
      'reuses one buffer for all messages',
      () => {
        const buffer = new Uint8Array(6 * 2 ** 20)
        return broken({
          events: (events) => ({
            received: (bytes) => {
              buffer.set(bytes)
              events.received(buffer.subarray(0, bytes.length))
            },
          }),
        })
      },
    ],
    ['does not report unreachable nodes', () => broken({ events: () => ({ unreachable: () => undefined }) })],
  ]
  test('accepts a correct network under the fast clock', async () => {
    await Promise.all(networkTests(() => ({ network: broken({}) })).map(({ run }) => run()))
  })

  test.concurrent.each(mutants)('rejects a network that %s', async (_, create) => {
    const results = await Promise.allSettled(networkTests(() => ({ network: create() })).map(({ run }) => run()))
    expect(results.map(({ status }) => status)).toContain('rejected')
  })
})
