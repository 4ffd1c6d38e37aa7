import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import type { Config, Core } from '../core/index.ts'
import { openDiskStore, openMemoryStore, type Store, StoreError } from '../store/index.ts'
import { marks, merge, type PatchParts } from '../store/testing/conformance.ts'
import { damageEntry } from '../store/testing/damage.ts'
import { Comparison } from './comparison.ts'

const IDS = ['1', '2', '3'].map((digit) => digit.repeat(16))
const REST_TICKS = 2

/** A cluster whose nodes have real stores and compare their data with each other. */
class Cluster {
  readonly nodes: readonly Comparison[]
  readonly said: string[] = []
  readonly #stores: readonly Store[]
  slots: number
  members: readonly string[]
  /** Nodes that answer neither requests nor pings. */
  readonly away = new Set<string>()
  /**
   * If true, ping responses omit the last accepted slot, as in older versions of Decree. A node cannot confirm a missing row
   * until a majority of the nodes have reported that slot.
   */
  areOld = false
  usedBytes = 0
  nowMs = 0

  readonly #restTicks: number

  constructor(stores: readonly Store[], slots: number, restTicks: number) {
    this.#restTicks = restTicks
    this.#stores = stores
    this.slots = slots
    this.members = IDS.slice(0, stores.length)
    this.nodes = stores.map((store, index) => this.#node(store, IDS[index] ?? ''))
  }

  get state(): Core['state'] {
    const members = this.members.map((id) => ({ id, address: `node${id[0]}:1` }))
    const config: Config = { cluster: 'c', version: 1, members }
    const complete = this.slots
    return { config, accepted: { slot: complete }, marks: { complete, floor: 0 } } as unknown as Core['state']
  }

  #node(store: Store, id: string): Comparison {
    const say = (level: string) => (fields: object, message: string) =>
      void this.said.push(`${id[0]} ${level}: ${message} ${JSON.stringify(fields)}`)
    const log = { debug: say('debug'), info: say('info'), warn: say('warn'), error: say('error') }
    return new Comparison(
      { id, log, merged: store.merged, seed: 7, restTicks: this.#restTicks },
      {
        nowMs: () => this.nowMs,
        wallClockMs: () => 1_000_000 + this.nowMs,
        storedChunk: ({ cursor, slotMin }, done) => {
          const read = async () => {
            const snapshot = await store.snapshot(slotMin)
            return { ...(await snapshot.chunk(cursor, 100).finally(snapshot.release)), upTo: snapshot.complete }
          }
          read().then(done, (error: unknown) => expect(error).toBeInstanceOf(StoreError))
        },
        usedBytes: () => this.usedBytes,
        send: (to, body) => {
          const receiver = this.nodes[IDS.indexOf(to)]
          if (!this.away.has(to)) receiver?.receive(id, body, this.state)
        },
      },
    )
  }

  /** Lets time pass until the condition holds. */
  async until(condition: () => boolean): Promise<void> {
    for (let ticks = 0; !condition(); ticks += 1) {
      if (ticks > 20_000) throw new Error(`condition not met after ${ticks} ticks; ${this.said.join('; ')}`)
      this.nowMs += 10
      for (const [index, node] of this.nodes.entries()) {
        for (const from of IDS.filter((id, other) => other !== index && !this.away.has(id))) {
          const accepted = this.areOld ? {} : { acceptedSlot: this.slots, configVersion: 1 }
          const sentAtUs = this.nowMs * 1_000
          node.onPong({ cluster: 'c', from, to: IDS[index] ?? '', sentAtUs, clockMs: 0, response: [], ...accepted })
        }
        node.tick(this.state)
      }
      await new Promise((resolve) => setImmediate(resolve))
    }
  }

  /** Lets every node compare all of its data once more. */
  async compareAll(): Promise<void> {
    const sinceMs = 1_000_000 + this.nowMs
    await this.until(() => this.nodes.every(({ comparedMs }) => comparedMs > sinceMs))
    const againMs = 1_000_000 + this.nowMs
    await this.until(() => this.nodes.every(({ comparedMs }) => comparedMs > againMs))
  }

  async close(): Promise<void> {
    // Prevent late responses from accessing a closed store.
    for (const id of IDS) this.away.add(id)
    await Promise.all(this.#stores.map((store) => store.close()))
  }
}

const DATA: readonly PatchParts[] = [
  { entries: Object.fromEntries(Array.from({ length: 20 }, (_, n) => [`k${n}`, `value ${n}`])), sessions: { s1: {} } },
  { entries: { k3: null, k4: 'later' } },
]

async function memoryStore(parts: readonly PatchParts[] = DATA): Promise<Store> {
  const store = await openMemoryStore()
  await fill(store, parts)
  return store
}

async function fill(store: Store, parts: readonly PatchParts[]): Promise<void> {
  await store.write([...parts.map((each, index) => merge(index + 1, each)), marks(parts.length)])
  await store.measure(true)
}

const cleanups: (() => unknown)[] = []
afterEach(async () => {
  for (const end of cleanups.splice(0).reverse()) await end()
})

function cluster(stores: readonly Store[], restTicks = REST_TICKS): Cluster {
  const made = new Cluster(stores, DATA.length, restTicks)
  cleanups.push(() => made.close())
  return made
}

/** Creates an on-disk store in which the entry for key `k7` is damaged. */
async function damagedStore(how: 'garble' | 'remove'): Promise<Store> {
  const directory = mkdtempSync(join(tmpdir(), 'decree-comparison-'))
  cleanups.push(() => rmSync(directory, { recursive: true }))
  const before = await openDiskStore(directory, { checkpointsOnClose: false })
  await fill(before, DATA)
  await before.write([marks(DATA.length)])
  await before.close()
  await damageEntry(directory, 'k7', how)
  // A manifest would reveal the missing row without any comparison.
  return openDiskStore(directory)
}

const faultsOf = ({ nodes }: Cluster) => nodes.map(({ faults }) => faults.map(({ at, other }) => [at, other.id[0]]))

it('finds no faults if all nodes hold the same data', async () => {
  const three = cluster([await memoryStore(), await memoryStore(), await memoryStore()])
  await three.compareAll()
  expect(three.said).toEqual([])
  expect(faultsOf(three)).toEqual([[], [], []])
})

it('reports a differing key once on each of the two nodes that detect it, and clears it after a repair', async () => {
  const [first, second] = DATA as [PatchParts, PatchParts]
  const other = [{ ...first, entries: { ...first.entries, k7: 'wrong' } }, second]
  const stores = [await memoryStore(), await memoryStore(other), await memoryStore()]
  const three = cluster(stores)
  await three.compareAll()
  await three.compareAll()
  expect(faultsOf(three)).toEqual([[['ek7', '2']], [['ek7', '3']], []])
  expect([...three.said].sort()).toEqual([
    '1 error: this node and a peer hold different data {"key":"k7","peer":"node2:1"}',
    '2 error: this node and a peer hold different data {"key":"k7","peer":"node3:1"}',
  ])
  three.said.length = 0
  for (const store of stores) {
    await store.write([merge(3, { entries: { k7: 'new' } }), marks(3)])
    await store.measure(true)
  }
  three.slots = 3
  await three.until(() => faultsOf(three).flat().length === 0)
  expect(three.said).toHaveLength(2)
  expect(three.said[0]).toContain('info: inconsistent data has been repaired {"key":"k7"}')
})

it('forgets a difference once the other node is no longer a member', async () => {
  const three = cluster([await memoryStore(), await memoryStore([{}, {}]), await memoryStore()])
  await three.until(() => (three.nodes[0]?.faults.length ?? 0) > 0)
  three.members = IDS.filter((id) => id !== IDS[1])
  await three.until(() => three.nodes[0]?.faults.length === 0)
})

it('reports a key that one node has lost', async () => {
  const three = cluster([await memoryStore(), await damagedStore('remove'), await memoryStore()])
  await three.until(() => three.nodes.slice(0, 2).every(({ faults }) => faults.length > 0))
  expect(faultsOf(three)).toEqual([[['ek7', '2']], [['ek7', '3']], []])
})

it('stops a node whose own entry is malformed', async () => {
  const { merged } = await damagedStore('garble')
  const { chunk } = await (await memoryStore()).chunk(0, '', 2 ** 20)
  expect(() => merged.compare(chunk, '', '')).toThrow(expect.objectContaining({ code: 'corrupt' }))
})

it('reports no missing row until a majority has reported its accepted slots', async () => {
  const three = cluster([await memoryStore(), await damagedStore('remove'), await memoryStore()])
  three.areOld = true
  await three.compareAll()
  expect(three.said).toEqual([])
})

it('has a single node verify its files', async () => {
  const store = await memoryStore()
  const scrub = vi.spyOn(store.merged, 'scrub')
  const one = cluster([store])
  one.usedBytes = 2 ** 20
  await one.until(() => one.nodes[0]!.comparedMs > 0)
  expect(scrub.mock.calls).toEqual(Array(16).fill([2 ** 16]))
})

it.each([
  [60, 16],
  [1_024, 57],
  [9 * 1_024, 246],
])('expects to compare %i MiB in %i minutes', async (mebibytes, minutes) => {
  const one = cluster([await memoryStore()], 100)
  one.usedBytes = mebibytes * 2 ** 20
  expect(one.nodes.map(({ passMs }) => Math.round(passMs / 60_000))).toEqual([minutes])
})

it.each([
  [3, 1, 100],
  [3, 10, 500],
  [3, 50, 1_000],
])('%i nodes with a large store, whose chunks take %i ms, pause for %i ms', async (nodes, chunkMs, pauseMs) => {
  const stores = await Promise.all(Array.from({ length: nodes }, () => memoryStore()))
  const large = cluster(stores, 100)
  large.usedBytes = 2 ** 34
  const { merged } = stores[0]!
  const compare = merged.compare.bind(merged)
  let chunks = 0
  const slowly = <T>(result: T): T => {
    chunks += 1
    large.nowMs += chunkMs
    return result
  }
  vi.spyOn(merged, 'compare').mockImplementation((...given) => slowly(compare(...given)))
  await large.until(() => chunks === 80)
  expect(large.nodes[0]!.passMs / (large.usedBytes / 2 ** 16) / pauseMs).toBeCloseTo(1, 1)
})
