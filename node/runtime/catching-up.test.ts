import fc from 'fast-check'
import { expect, test } from 'vitest'
import { rounds } from '../../test/support/rounds.ts'
import { Core, type Event, type Message, type MessageBody, type NodeId } from '../core/index.ts'
import { createMemoryDisk, hashState, type MemoryDisk, openMemoryStore, type Store } from '../store/index.ts'
import { CONFIG as ALONE, decree, type PatchParts } from '../store/testing/conformance.ts'

const [A, B, C] = ['a', 'b', 'c'].map((letter) => letter.padStart(16, '0')) as [NodeId, NodeId, NodeId]
const CONFIG = { ...ALONE, members: [A, B, C].map((id) => ({ id, address: `${id}:1` })) }
/**
 * Uses a short leader timeout, and retains only two recent decrees so that a lagging member needs a snapshot to catch
 * up.
 */
const OPTIONS = { heartbeatTicks: 1, suspectTicksMin: 4, suspectTicksMax: 4, recentSlotsMax: 2 }
const SLOTS = 8

/**
 * A test cluster member: a consensus core and its store, which is reopened after each crash. `sent` collects its
 * outgoing catch-up messages.
 */
class Member {
  readonly id: NodeId
  readonly sent: Message[] = []
  readonly #disk: MemoryDisk = createMemoryDisk()
  #store: Store | null = null
  #core: Core | null = null
  #startCount = 0

  constructor(id: NodeId) {
    this.id = id
  }

  async start(): Promise<void> {
    this.#store = await openMemoryStore(this.#disk, { sliceRows: 1 })
    if (this.#store.restored.config === null) await this.#store.write([{ type: 'formed', config: CONFIG }])
    this.#startCount += 1
    this.#core = new Core(this.id, { ...this.#store.restored, config: CONFIG }, OPTIONS, this.#startCount)
  }

  async crash(): Promise<void> {
    hashState(this.store).catch(() => undefined)
    for (let turns = this.#startCount; turns > 0; turns -= 1) await new Promise((resolve) => setImmediate(resolve))
    this.#disk.crash()
    await this.start()
  }

  get store(): Store {
    if (this.#store === null) throw new Error('not started')
    return this.#store
  }

  get core(): Core {
    if (this.#core === null) throw new Error('not started')
    return this.#core
  }

  receive(from: NodeId, body: MessageBody): Promise<void> {
    return this.step({ type: 'message', message: { cluster: CONFIG.cluster, from, to: this.id, body } })
  }

  async step(event: Event): Promise<void> {
    const { persist, send, notices } = this.core.step(event)
    this.sent.push(...send.filter(({ body }) => /^sync|^chosen/.test(body.type)))
    if (persist !== null) {
      await this.store.write(persist.writes)
      await this.step({ type: 'persisted', token: persist.token })
    }
    for (const notice of notices) {
      if (notice.type !== 'serve') continue
      const { to, nonce, after, cursor, upTo } = notice
      const chunk = await this.store.chunk(after, cursor, 1)
      const { floor } = this.core.state.marks
      const body = { type: 'syncChunk', nonce, after, upTo, floor, ...chunk } as const
      this.sent.push({ cluster: CONFIG.cluster, from: this.id, to, body })
    }
  }
}

const keys = ['a', 'b', 'c', 'd']
const history = fc.array(
  fc.record({
    entries: fc.dictionary(fc.constantFrom(...keys), fc.boolean(), { maxKeys: 3 }),
    l1: fc.constantFrom('used', 'dropped', 'untouched'),
    s1: fc.boolean(),
  }),
  { minLength: SLOTS, maxLength: SLOTS },
)

const slot = fc.integer({ min: 1, max: SLOTS })
const randomEvent = fc.oneof(
  { weight: 6, arbitrary: fc.record({ type: fc.constant('deliver'), first: fc.boolean() }) },
  { weight: 3, arbitrary: fc.record({ type: fc.constant('chosen'), slot }) },
  { weight: 3, arbitrary: fc.record({ type: fc.constant('learn'), who: fc.constantFrom(0, 1), count: fc.nat(4) }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('collect'), who: fc.constantFrom(0, 1, 2), slot }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant('tick'), count: fc.integer({ min: 1, max: 15 }) }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant('crash') }) },
)

/**
 * Generates the initial state of the two members that serve catch-up data. `complete` is the last applied slot, and
 * `floor` is the last slot whose tombstones may be dropped.
 */
const initialSources = fc.tuple(fc.record({ complete: slot, floor: slot }), fc.record({ complete: slot, floor: slot }))

/** Builds one patch per slot. Session `s1` ends halfway through and is never used again. */
function patches(slots: typeof history extends fc.Arbitrary<infer T> ? T : never): PatchParts[] {
  return slots.map(({ entries, l1, s1 }, index) => ({
    entries: Object.fromEntries(Object.entries(entries).map(([key, isPut]) => [key, isPut ? `v${index + 1}` : null])),
    sessions: {
      ...(l1 === 'untouched' ? {} : { l1: { dropped: l1 === 'dropped' } }),
      ...(index === SLOTS / 2 ? { s1: { dropped: true } } : {}),
      ...(s1 && index < SLOTS / 2 ? { s1: { acked: index + 1 } } : {}),
    },
  }))
}

test('a lagging member converges despite dropped tombstones, late decrees and crashes', async () => {
  await fc.assert(
    fc.asyncProperty(
      history,
      initialSources,
      fc.array(randomEvent, { maxLength: 40, size: 'max' }),
      async (slots, begun, events) => {
        const decrees = patches(slots).map((parts, index) => decree(index + 1, parts, CONFIG))
        const sources = [new Member(A), new Member(B)] as const
        const asker = new Member(C)
        for (const member of [...sources, asker]) await member.start()
        const learn = async (member: Member, its: number): Promise<void> => {
          const chosen = decrees[its - 1]
          if (chosen !== undefined)
            await member.receive(member.id === A ? B : A, { type: 'chosen', slot: its, decree: chosen })
        }
        const collect = async (member: Member, collectable: number): Promise<void> => {
          const from = member.id === A ? B : A
          const ballot = { counter: 1, node: from }
          await member.receive(from, { type: 'heartbeat', ballot, chosen: 0, round: 1, collectable })
        }
        const deliver = async (isFirst: boolean): Promise<void> => {
          const all = [asker, ...sources]
          const sender = all.find(({ sent }) => sent.length > 0)
          const message = isFirst ? sender?.sent.shift() : sender?.sent.pop()
          if (message !== undefined) await all.find(({ id }) => id === message.to)?.receive(message.from, message.body)
        }
        const tick = async (): Promise<void> => {
          const ballot = { counter: 1, node: A }
          await asker.receive(A, { type: 'heartbeat', ballot, chosen: SLOTS, round: 1, collectable: 0 })
          await asker.step({ type: 'tick' })
        }
        for (const [index, { complete, floor }] of begun.entries()) {
          const source = sources[index as 0 | 1]
          await collect(source, floor)
          for (let its = 1; its <= complete; its += 1) await learn(source, its)
        }
        for (const one of events) {
          if (one.type === 'deliver') await deliver(one.first)
          if (one.type === 'chosen') await learn(asker, one.slot)
          if (one.type === 'tick') for (let count = one.count; count > 0; count -= 1) await tick()
          if (one.type === 'crash') await asker.crash()
          if (one.type === 'learn') {
            const source = sources[one.who as 0 | 1]
            for (let count = one.count; count > 0; count -= 1) await learn(source, source.core.state.marks.complete + 1)
          }
          if (one.type === 'collect') await collect([...sources, asker][one.who] as Member, one.slot)
        }
        for (const source of sources) for (let its = 1; its <= SLOTS; its += 1) await learn(source, its)
        for (let turn = 0; turn < 1_000 && asker.core.state.marks.complete < SLOTS; turn += 1) {
          await tick()
          for (let count = 0; count < 5; count += 1) await deliver(true)
        }
        expect(asker.core.state.marks.complete).toBe(SLOTS)
        const model = await openMemoryStore()
        for (const [index, its] of decrees.entries())
          await model.write([{ type: 'merge', slot: index + 1, decree: its }])
        const shown = ({ view }: Store) => [[...view.scan('', '')], view.session('l1'), view.session('s1')]
        for (const member of [asker, ...sources]) {
          expect(shown(member.store)).toEqual(shown(model))
          await member.store.close()
        }
        await model.close()
      },
    ),
    { numRuns: rounds(100, 20) },
  )
})

test('a deleted key stays deleted if an earlier decree arrives after its tombstone may be dropped', async () => {
  const member = new Member(C)
  await member.start()
  // Simulate a member returning from a long outage. The leader announces that tombstones up to slot 2 may be dropped,
  // although the member has not even seen slot 1.
  await member.receive(A, { type: 'heartbeat', ballot: { counter: 1, node: A }, chosen: 2, round: 1, collectable: 2 })
  await member.receive(A, { type: 'chosen', slot: 2, decree: decree(2, { entries: { a: null } }, CONFIG) })
  expect(member.store.view.get('a')).toBeUndefined()
  await member.receive(A, { type: 'chosen', slot: 1, decree: decree(1, { entries: { a: 'A' } }, CONFIG) })
  expect(member.core.state.marks).toMatchObject({ complete: 2, floor: 2 })
  expect(member.store.view.get('a')).toBeUndefined()
  await member.store.close()
})
