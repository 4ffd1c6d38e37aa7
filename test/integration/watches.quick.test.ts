import { isDeepStrictEqual } from 'node:util'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { LIMITS } from '../../client/limits.ts'
import type { WatchBatch } from '../../client/watch/options.ts'
import { changed, type FakeCall, FakeNodes } from '../../client/watch/testing/fake-nodes.ts'
import { Random } from '../support/random.ts'

const SEEDS = 8
const STEPS = 150
const KEYS = ['a1', 'a2', 'b1', 'b2']
const PREFIXES = ['', '', '', 'a', 'a', 'b1', 'c']
/** Large enough that a few such values fill a slow reader's buffer. */
const LARGE = 'v'.repeat(LIMITS.watchBytesMax / 3)

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }))
afterEach(() => void vi.useRealTimers())

const turn = () => new Promise((resolve) => setImmediate(resolve))

type Change = ReturnType<typeof changed>

/** The fake server's record of what it has sent to one watch. */
interface WatchState {
  readonly prefix: string
  /** All changes up to this revision have been sent. */
  revision: number
  isNew: boolean
  /** The unsent changes of the current batch, or null between batches. */
  rest: Change[] | null
  /** The value that `revision` takes once the current batch has been sent. */
  next: number
  marks: { readonly merged: boolean; readonly reset: boolean }
}

/** A fake server that records its change history, and delivers watch batches in any way the protocol allows. */
class Server {
  readonly #random: Random
  readonly #history: Change[] = []
  #sent = new Map<number, WatchState>()
  #call: FakeCall | undefined
  revision = 1

  constructor(random: Random) {
    this.#random = random
  }

  get state(): ReadonlyMap<string, Change> {
    return latest(this.#history)
  }

  commit(): void {
    this.revision += 1
    const isLarge = this.#random.chance(0.1)
    for (const key of KEYS) {
      if (!this.#random.chance(0.3)) continue
      const value = this.#random.chance(0.3) ? null : isLarge ? LARGE : 'v'
      this.#history.push(changed(key, value, this.revision))
    }
  }

  /** Reads new requests from the client's current call. */
  read(call: FakeCall): void {
    if (call !== this.#call) this.#sent = new Map()
    this.#call = call
    for (const { begin, end } of call.requests.splice(0)) {
      for (const id of end) expect(this.#sent.delete(id)).toBe(true)
      for (const { id, prefix, after = 0 } of begin) {
        const marks = { merged: false, reset: false }
        this.#sent.set(id, { prefix, revision: after, isNew: true, rest: null, next: 0, marks })
      }
    }
  }

  /**
   * Picks a random watch, and sends it either the next part of a batch or a progress report. Other watches in the same
   * state may share the message.
   */
  send(): void {
    const [watch, sent] = this.#random.pick([...this.#sent]) ?? []
    if (watch === undefined || sent === undefined) return
    if (sent.rest === null && !sent.isNew && sent.revision === this.revision) return this.#progress()
    const twins = [...this.#sent].filter(
      ([id, other]) => id !== watch && isDeepStrictEqual(other, sent) && this.#random.chance(0.8),
    )
    const also = twins.map(([id]) => id)
    const isAgain = sent.rest !== null && this.#random.chance(0.1)
    if (sent.rest === null || isAgain) this.#begin(sent)
    const rest = sent.rest ?? []
    const changes = rest.splice(0, this.#random.below(3))
    const more = rest.length > 0
    const revision = more ? 0 : sent.next
    this.#call?.respond({
      batches: [{ watch, revision, changes, ...sent.marks, more, again: isAgain, also, refused: '' }],
      revision: 0,
    })
    if (!more) Object.assign(sent, { revision: sent.next, isNew: false, rest: null })
    for (const [, twin] of twins) Object.assign(twin, sent, { rest: sent.rest && [...sent.rest] })
    if (!more && this.#random.chance(0.5)) this.#progress()
  }

  /** Prepares a watch's next batch: a single transaction, several merged transactions, or a reset with all entries. */
  #begin(sent: WatchState): void {
    const missed = this.#history.filter(({ key, revision }) => key.startsWith(sent.prefix) && revision > sent.revision)
    const reset = sent.revision === 0 || this.#random.chance(0.1)
    const merged = !reset && this.#random.chance(0.3)
    sent.marks = { merged, reset }
    sent.next = reset || merged ? this.revision : (missed[0]?.revision ?? this.revision)
    if (reset) {
      sent.rest = [...this.state.values()].filter(({ key, value }) => key.startsWith(sent.prefix) && value)
    } else sent.rest = missed.filter(({ revision }) => revision <= sent.next)
  }

  /**
   * Sends a progress report if all watches are up to date. Ignores watches that are midway through a batch or still
   * waiting for their first batch, because the report does not apply to them.
   */
  #progress(): void {
    for (const sent of this.#sent.values()) {
      if (!sent.isNew && sent.rest === null && this.#hasUnsentChanges(sent)) return
    }
    this.#call?.progress(this.revision)
  }

  #hasUnsentChanges({ prefix, revision }: WatchState): boolean {
    return this.#history.some((change) => change.key.startsWith(prefix) && change.revision > revision)
  }
}

function latest(changes: readonly Change[]): Map<string, Change> {
  return new Map(changes.map((change) => [change.key, change]))
}

/** Reads a watch one batch at a time, and records the latest revision of each key. */
class Reader {
  readonly prefix: string
  readonly #steps: AsyncIterator<WatchBatch>
  readonly entries = new Map<string, bigint>()
  #revision = -1n
  #reading: Promise<void> | undefined

  constructor(prefix: string, watch: AsyncIterable<WatchBatch>) {
    this.prefix = prefix
    this.#steps = watch[Symbol.asyncIterator]()
  }

  /** Starts reading the next batch, unless a read is already pending. */
  read(): void {
    this.#reading ??= this.#steps.next().then(({ done, value }) => {
      if (done) return
      this.#apply(value)
      this.#reading = undefined
    })
  }

  /** Closes the watch. Throws if any batch failed an assertion. */
  async end(): Promise<void> {
    await this.#steps.return?.()
    await this.#reading
  }

  #apply({ revision, changes, merged, reset }: WatchBatch): void {
    expect(revision).toBeGreaterThanOrEqual(this.#revision)
    if (reset) this.entries.clear()
    for (const change of changes) {
      // No change is delivered twice, and transactions are never split.
      if (!reset) expect(change.revision).toBeGreaterThan(this.#revision)
      if (!reset && !merged) expect(change.revision).toBe(revision)
      if (change.value === null) this.entries.delete(change.key)
      else this.entries.set(change.key, change.revision)
    }
    this.#revision = revision
  }
}

/**
 * Randomly interleaves commits, deliveries, reads and disconnects, then checks that every reader converges on the
 * server's state.
 */
async function run(seed: number): Promise<void> {
  const random = new Random(seed)
  const server = new Server(random)
  const nodes = new FakeNodes('a:1', 'b:1')
  const readers = PREFIXES.map((prefix) => new Reader(prefix, nodes.db.watch(prefix, { after: 0 })))
  await turn()
  await turn()
  const serve = async () => {
    await turn()
    await vi.advanceTimersByTimeAsync(LIMITS.retryFirstMs)
    await turn()
    if (!nodes.call.isOver) server.read(nodes.call)
  }
  for (let step = 0; step < STEPS; step += 1) {
    await serve()
    const dice = random.fraction()
    if (dice < 0.2) server.commit()
    else if (dice < 0.7) server.send()
    else if (dice < 0.95) random.pick(readers).read()
    else nodes.call.end()
  }
  const expected = (prefix: string) =>
    [...server.state.values()].flatMap(({ key, value, revision }) =>
      key.startsWith(prefix) && value !== undefined ? [`${key}@${revision}`] : [],
    )
  const isDone = ({ prefix, entries }: Reader) =>
    [...entries]
      .map(([key, revision]) => `${key}@${revision}`)
      .sort()
      .join() === expected(prefix).sort().join()
  for (let step = 0; step < 20 * STEPS && !readers.every(isDone); step += 1) {
    await serve()
    for (const reader of readers) reader.read()
    for (let times = 0; times < 10; times += 1) server.send()
  }
  expect(readers.filter((reader) => !isDone(reader)).map(({ prefix }) => `seed ${seed}: ${prefix}`)).toEqual([])
  for (const reader of readers) await reader.end()
  await nodes.db.close()
}

test("watch readers converge on the server's state at any read speed, despite disconnects", async () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) await run(seed)
})
