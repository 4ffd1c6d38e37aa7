import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'
import type { Link, Network, Traffic } from '../peer/index.ts'
import { type NamedTest, type Subject, testOf } from './named-test.ts'
import { until } from './until.ts'

/** The network under test. */
export interface NetworkSubject extends Subject {
  readonly network: Network
  /** Three addresses that nodes can use. Default: `node-1:50051` and so on. */
  readonly addresses?: readonly [string, string, string]
}

const ADDRESSES = ['node-1:50051', 'node-2:50051', 'node-3:50051'] as const
const MIB = 2 ** 20
/**
 * The size of a large test message. It is slightly below the maximum message size, to leave room for gRPC's overhead.
 */
const LARGE_BYTES = 6 * MIB - 1_024

/**
 * Tests that a network satisfies the `Network` contract. `create` returns a new network for each test. Call each test's
 * `run` sequentially, from any test runner.
 */
export function networkTests(create: () => NetworkSubject | Promise<NetworkSubject>): readonly NamedTest[] {
  return Object.entries(TESTS).map(([name, run]) =>
    testOf(create, name, async ({ network, addresses = ADDRESSES }) => {
      const ends: Endpoint[] = []
      const connect = async (address: string): Promise<Endpoint> => {
        const end = await Endpoint.connect(network, address)
        ends.push(end)
        return end
      }
      try {
        await run(connect, addresses)
      } finally {
        for (const end of ends) await end.close()
      }
    }),
  )
}

type Connect = (address: string) => Promise<Endpoint>

const TESTS: Readonly<
  Record<string, (connect: Connect, addresses: readonly [string, string, string]) => Promise<void>>
> = {
  'a message arrives unchanged, at its receiver only, in both directions': async (connect, [one, two, three]) => {
    const a = await connect(one)
    const b = await connect(two)
    const c = await connect(three)
    await a.reach(b)
    await b.reach(a)
    await c.reach(a)
    const all = Uint8Array.from({ length: 1024 }, (_, index) => index)
    for (const traffic of ['liveness', 'bulk'] as const) a.link.send(two, all, traffic)
    b.link.send(one, all.subarray(1), 'bulk')
    c.link.send(one, all.subarray(2), 'bulk')
    await until(() => b.messages.length >= 2, 'not all messages have arrived')
    await until(() => a.messages.length >= 2, 'not all messages have arrived')
    assert.deepEqual(b.messages.map(hexOf), [hexOf(all), hexOf(all)])
    assert.deepEqual(a.messages.map(({ length }) => length).sort(), [1022, 1023])
    assert.deepEqual(c.messages, [])
  },
  'nothing arrives during `send`': async (connect, [one, two]) => {
    const a = await connect(one)
    const b = await connect(two)
    await a.reach(b)
    a.link.send(two, bytesOf(1), 'liveness')
    a.link.send(two, bytesOf(1), 'bulk')
    assert.equal(b.messages.length, 0)
  },
  'messages in one traffic class arrive exactly once and in order, at any size': async (connect, [one, two]) => {
    const a = await connect(one)
    const b = await connect(two)
    await a.reach(b)
    const numbers = Array.from({ length: 300 }, (_, index) => index)
    for (const number of numbers) {
      a.link.send(two, bytesOf(number, number % 7 === 0 ? 50_000 : 10), 'bulk')
      a.link.send(two, bytesOf(1_000 + number), 'liveness')
      if (number % 50 === 0) await turn()
    }
    await until(() => b.messages.length >= 600, 'not all 600 messages arrived')
    const arrived = b.numbers
    assert.deepEqual(
      arrived.filter((number) => number < 1_000),
      numbers,
    )
    assert.deepEqual(
      arrived.filter((number) => number >= 1_000),
      numbers.map((number) => 1_000 + number),
    )
  },
  'a message of nearly 6 MiB arrives': async (connect, [one, two]) => {
    const a = await connect(one)
    const b = await connect(two)
    await a.reach(b)
    const large = bytesOf(7, LARGE_BYTES)
    large.fill(9, LARGE_BYTES - 3)
    a.link.send(two, large, 'bulk')
    await until(() => b.messages.length > 0, 'the large message did not arrive')
    assert.ok(Buffer.from(b.messages[0] ?? []).equals(large), 'the large message was corrupted')
  },
  'a heartbeat does not wait behind large messages': async (connect, [one, two]) => {
    const a = await connect(one)
    const b = await connect(two)
    await a.reach(b)
    for (const number of [1, 2, 3]) a.link.send(two, bytesOf(number, 4 * MIB), 'bulk')
    a.link.send(two, bytesOf(9), 'liveness')
    await until(() => b.messages.length >= 4, 'not all messages have arrived')
    assert.notEqual(b.numbers.at(-1), 9, 'the heartbeat arrived after all the large messages')
  },
  'messages that have arrived do not change': async (connect, [one, two]) => {
    const a = await connect(one)
    const b = await connect(two)
    await a.reach(b)
    for (let number = 0; number < 100; number += 1) {
      a.link.send(two, bytesOf(number, 2_000), 'bulk')
      if (number % 10 === 0) await turn()
    }
    await until(() => b.messages.length >= 100, 'not all messages have arrived')
    assert.deepEqual(
      b.messages.map((message) => numberOf(message)),
      b.numbers,
    )
  },
  'an absent node is reported as unreachable, once': async (connect, [one, two]) => {
    const a = await connect(one)
    await until(() => {
      a.link.send(two, bytesOf(1), 'liveness')
      return a.unreachable.length > 0
    }, 'the absent node was not reported as unreachable')
    for (let round = 0; round < 100; round += 1) {
      a.link.send(two, bytesOf(1), round % 2 === 0 ? 'liveness' : 'bulk')
      await turn()
    }
    assert.deepEqual(a.unreachable, [two])
  },
  'a node that leaves is reported each time, and is reachable after it returns': async (connect, [one, two]) => {
    const a = await connect(one)
    for (const times of [1, 2]) {
      const b = await connect(two)
      await a.reach(b)
      await b.close()
      await until(() => {
        a.link.send(two, bytesOf(1), 'liveness')
        return a.unreachable.length >= times
      }, 'the node that left was not reported as unreachable')
      assert.deepEqual(a.unreachable, Array(times).fill(two))
    }
  },
  'a closed link delivers no messages or events': async (connect, [one, two, three]) => {
    const a = await connect(one)
    const b = await connect(two)
    const c = await connect(three)
    await a.reach(b)
    await b.reach(a)
    await b.reach(c)
    await a.close()
    const { length } = a.messages
    for (let round = 0; round < 20; round += 1) b.link.send(one, bytesOf(round), 'bulk')
    await b.reach(c)
    assert.equal(a.messages.length, length)
    assert.deepEqual(a.unreachable, [])
  },
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

/** Creates a test message whose first four bytes contain `number`. */
function bytesOf(number: number, length = 4): Uint8Array {
  const bytes = Buffer.alloc(length, number)
  bytes.writeUInt32BE(number)
  return new Uint8Array(bytes.buffer, bytes.byteOffset, length)
}

function numberOf(bytes: Uint8Array): number {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).readUInt32BE()
}

/** The message numbers reserved for probes. Tests send probes while they wait for a connection. */
const PROBES: Readonly<Record<Traffic, number>> = { liveness: 0xffffffff, bulk: 0xfffffffe }

/** One node's endpoint on the network under test. */
class Endpoint {
  readonly messages: Uint8Array[] = []
  /**
   * Each message contains a number, which we copy here on arrival. If the message later contains a different number,
   * the network has overwritten a buffer after delivering it.
   */
  readonly numbers: number[] = []
  readonly unreachable: string[] = []
  readonly #probed = new Set<number>()
  readonly #address: string
  #link: Link | null = null
  #isClosed = false

  static async connect(network: Network, address: string): Promise<Endpoint> {
    const end = new Endpoint(address)
    end.#link = await network.connect(address, {
      received: (bytes) => end.#received(bytes),
      unreachable: (peer) => end.unreachable.push(peer),
    })
    return end
  }

  private constructor(address: string) {
    this.#address = address
  }

  get link(): Link {
    assert.ok(this.#link !== null, 'the network calls the node before it is connected')
    return this.#link
  }

  #received(bytes: Uint8Array): void {
    const number = numberOf(bytes)
    if (Object.values(PROBES).includes(number)) this.#probed.add(number)
    else {
      this.messages.push(bytes)
      this.numbers.push(number)
    }
  }

  /**
   * Waits until `other` is reachable for both traffic classes. Sends probes repeatedly, because a network may drop
   * messages while it connects.
   */
  async reach(other: Endpoint): Promise<void> {
    other.#probed.clear()
    for (const traffic of ['liveness', 'bulk'] as const) {
      await until(() => {
        if (other.#probed.has(PROBES[traffic])) return true
        this.link.send(other.#address, bytesOf(PROBES[traffic]), traffic)
        return false
      }, `no message from ${this.#address} has arrived at ${other.#address}`)
    }
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    await this.link.close()
  }
}
