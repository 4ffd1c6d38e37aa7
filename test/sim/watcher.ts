import { isDeepStrictEqual } from 'node:util'
import { isCounter } from '../../lang/indexes/catalog.ts'
import type { ReadView } from '../../node/store/index.ts'
import type { WatchCall, WatchDetail } from '../../node/watch/index.ts'
import { type KeyChange, type WatchBatch, WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import { ALL_ENTRIES } from '../../proto/wire/entries-format.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import type { Machine } from './machine.ts'
import { isWatched, textOf, textOfChange } from './watch-truth.ts'
import type { World } from './world.ts'

/** The behaviour of a simulated watch client. Numeric fields without a unit are probabilities. */
export interface WatcherOptions {
  readonly prefix: string
  /** Time in ms without a response after which the client switches to another node. */
  readonly patienceMs: number
  /** The maximum time that the client takes to read a response, in ms. */
  readonly readMs: number
  /** The probability that the client disconnects after a response. */
  readonly leaves: number
  /** The maximum time that the client stays disconnected, in ms. */
  readonly awayMs: number
  /** The probability that a disconnected client returns as a new process, without any state. */
  readonly forgets: number
}

/** A connection to a node. It either delivers messages in order or breaks. */
interface Connection {
  readonly machine: Machine
  /** The arrival time of the last message sent. Later messages must not arrive before it. */
  arrivesAt: number
  heardAt: number
  /**
   * Whether the first batch has arrived. Until then, a response's `revision` says nothing about the progress of our
   * watch, so we ignore it.
   */
  hasBegun: boolean
  close: () => void
}

/**
 * A client that watches a prefix while faults are injected, moving from node to node. It checks what it receives
 * against the chosen decrees.
 *
 * Each transaction must arrive whole, in order and exactly once. A node may also combine several transactions, as long
 * as the client ends up with the correct state.
 */
export class Watcher {
  readonly #name: string
  readonly #world: World
  readonly #options: WatcherOptions
  readonly #random: Random
  readonly #detail: WatchDetail
  /** The client's copy of the entries, as of `#revision`. */
  #state = new Map<string, string>()
  /** The revision that the client has caught up to, or null until the first batch arrives. */
  #revision: number | null = null
  /**
   * How many steps of the expected history the client has seen. A step is one transaction, or a whole decree if the
   * decree cannot be split into transactions.
   */
  #steps = 0
  /** Buffers the parts of the current batch. A batch can span several responses. */
  #parts: WatchBatch[] = []
  #connection: Connection | null = null
  /** Whether the client has resumed its watch and is still waiting for the first batch. */
  #isResumed = false
  /**
   * Whether the client still holds entries from a different cluster. This happens when the simulation restores a backup
   * into a new cluster and the client resumes its watch there.
   */
  #isForeign = false
  #isCalm = false
  #isOver = false

  constructor(name: string, world: World, options: WatcherOptions, random: Random, detail: WatchDetail) {
    this.#detail = detail
    this.#name = name
    this.#world = world
    this.#options = options
    this.#random = random
  }

  /** Simulates a client that started watching before the cluster was lost and restored from a backup. */
  resumeFromLostCluster(revision: number): void {
    this.#isForeign = true
    this.#revision = revision
    this.#state.set(`${this.#options.prefix}lost`, 'written after the backup')
  }

  /** Connects to `machine` as a client that has seen everything up to `revision`. Call this instead of `begin`. */
  resumeOn(machine: Machine, revision: number): void {
    this.#revision = revision
    this.#skipTo(revision)
    this.#connect(machine)
  }

  #skipTo(revision: number): void {
    const { watches } = this.#world.truth
    this.#steps = watches.countUpTo(revision)
    this.#state = new Map(watches.stateAfter(this.#options.prefix, this.#steps))
  }

  begin(): void {
    this.#later(this.#random.between(0, 2_000), () => this.#connect())
    const look = (): void => {
      if (this.#isOver) return
      const connection = this.#connection
      const silentMs = this.#world.schedule.now - (connection?.heardAt ?? 0)
      if (connection !== null && silentMs > this.#options.patienceMs) this.#reconnectAfter(0)
      this.#later(100, look)
    }
    look()
  }

  /** From now on, the client stays connected and reads quickly. */
  calm(): void {
    this.#isCalm = true
  }

  /** Whether the client has caught up with all chosen decrees. */
  get isComplete(): boolean {
    const { watches } = this.#world.truth
    return this.#revision !== null && !this.#isForeign && this.#parts.length === 0 && this.#revision >= watches.revision
  }

  /** Checks the client's state one last time, and closes the watch. */
  end(): void {
    if (!this.#isForeign) this.#checkState()
    this.#isOver = true
    this.#connection?.close()
    this.#connection = null
  }

  /**
   * Compares the replayed changes, including those to hidden keys, with a store that has merged all decrees. Unlike the
   * other checks, this one does not depend on how `WatchTruth` reads a decree.
   */
  checkStore(view: ReadView): void {
    if (this.#options.prefix !== ALL_ENTRIES) return
    const stored = new Map([...view.scan('\0', ''), ...view.scan('', '')].map(([key, entry]) => [key, textOf(entry)]))
    for (const key of new Set([...stored.keys(), ...this.#state.keys()])) {
      const replayed = this.#state.get(key)
      const actual = stored.get(key)
      if (replayed !== actual) this.#fail(`has replayed ${JSON.stringify(key)} as ${replayed}; the store has ${actual}`)
    }
    if ([...stored.keys()].some(isCounter)) this.#world.witness.record('replayed counters compared with the store')
  }

  #connect(target?: Machine): void {
    if (this.#isOver || this.#connection !== null) return
    const { schedule, network, machines } = this.#world
    const machine = target ?? this.#random.pick(machines)
    if (this.#options.forgets > 0 && this.#random.chance(this.#options.forgets)) this.#forget()
    const connection: Connection = {
      machine,
      arrivesAt: 0,
      heardAt: schedule.now,
      hasBegun: false,
      close: () => undefined,
    }
    this.#connection = connection
    this.#isResumed = this.#revision !== null
    this.#parts = []
    /**
     * Runs `act` on the client after a network delay. Because `act` runs as a separate event, its assertion failures
     * cannot be swallowed by the sending node's error handling.
     */
    const arrive = (act: () => void): void => {
      connection.arrivesAt = Math.max(connection.arrivesAt, schedule.now + this.#random.between(0, 3))
      schedule.after(connection.arrivesAt - schedule.now, () => {
        if (this.#connection !== connection) return
        if (network.isCut(machine.name, this.#name)) return this.#reconnectAfter(0)
        act()
      })
    }
    const after = this.#revision ?? (this.#random.chance(0.5) ? 0 : null)
    this.#world.note(`${this.#name} watches on ${machine.name} after ${after}`)
    this.#later(this.#random.between(0, 3), () => {
      if (this.#connection !== connection) return
      const call: WatchCall = {
        write: (response, written) => {
          // Copy the bytes, because the node may reuse the buffer.
          const bytes = Uint8Array.from(response)
          arrive(() => this.#received(connection, WatchResponse.decode(bytes), written))
        },
        reject: () => arrive(() => this.#reconnectAfter(this.#random.between(5, 100))),
      }
      const close = machine.watch(this.#options.prefix, after, call, this.#detail)
      if (close === null) this.#reconnectAfter(this.#random.between(5, 100))
      else connection.close = close
    })
  }

  #forget(): void {
    this.#isForeign = false
    this.#state = new Map()
    this.#revision = null
    this.#steps = 0
  }

  /** Disconnects, and connects to another node after `ms`. */
  #reconnectAfter(ms: number): void {
    this.#connection?.close()
    this.#connection = null
    this.#later(ms, () => this.#connect())
  }

  #received(connection: Connection, { batches, revision }: WatchResponse, written: () => void): void {
    connection.heardAt = this.#world.schedule.now
    for (const batch of batches) this.#handleBatch(batch)
    connection.hasBegun ||= batches.length > 0
    if (revision > 0 && connection.hasBegun && this.#parts.length === 0) this.#progress(revision)
    const readMs = this.#isCalm ? 0 : this.#options.readMs * this.#random.fraction()
    this.#later(readMs, () => {
      if (this.#connection === connection) written()
    })
    if (!this.#isCalm && this.#random.chance(this.#options.leaves)) {
      this.#reconnectAfter(this.#options.awayMs * this.#random.fraction())
    }
  }

  /** Handles the node's report that there are no further changes to the watched keys up to `revision`. */
  #progress(revision: number): void {
    if (this.#revision === null || revision <= this.#revision) return
    if (this.#isForeign) this.#fail(`received revision ${revision} of a restored cluster, but not its entries`)
    const { watches } = this.#world.truth
    if (revision > watches.revision) this.#fail(`received revision ${revision}; ${watches.revision} is chosen`)
    const count = watches.countUpTo(revision)
    const missed = watches.next(this.#options.prefix, this.#steps, count)
    if (missed !== -1) this.#fail(`missed revision ${watches.step(missed)?.revision} before ${revision}`)
    this.#revision = revision
    this.#steps = Math.max(this.#steps, count)
  }

  #handleBatch(batch: WatchBatch): void {
    this.#world.note(`${this.#name} hears ${formatBatch(batch)}`)
    if (batch.again) this.#parts = []
    this.#parts.push(batch)
    if (batch.more) return
    const parts = this.#parts
    this.#parts = []
    const { watches } = this.#world.truth
    const { revision, merged, reset } = batch
    if (this.#isForeign) {
      // Until the backup is restored, the cluster has no entries and sends empty batches. Ignore them.
      if (!reset && parts.every(({ changes }) => changes.length === 0)) return
      if (!reset) this.#fail(`received changes at revision ${revision} without a reset after the restore`)
      this.#isForeign = false
      this.#world.witness.record('watch of a lost cluster got all entries of the restored one')
    }
    const before = this.#revision
    const changes = parts.flatMap((part) => part.changes)
    if (revision > watches.revision) this.#fail(`received revision ${revision}; ${watches.revision} is chosen`)
    if (before !== null && revision < before) this.#fail(`received revision ${revision} after ${before}`)
    if (this.#options.prefix === ALL_ENTRIES && changes.length > 0) {
      const { timeMs = 0 } = watches.step(watches.countUpTo(revision) - 1) ?? {}
      if ((batch.timeMs ?? 0) < timeMs) this.#fail(`received the time ${batch.timeMs} for a change at ${timeMs}`)
      if (merged && changes.some(({ key }) => key.startsWith('\0')))
        this.#world.witness.record('backup caught up on tokens or modules')
    }
    this.#recordCoverage(parts, before)
    this.#revision = revision
    const from = this.#steps
    // A watch that asked only for future changes never receives the existing entries. Copy those entries from the
    // expected state for use in later checks.
    const isBeginning = before === null && !reset
    if (isBeginning) {
      if (changes.length > 0) this.#fail('received changes from before the watch began')
      return this.#skipTo(revision)
    }
    if (reset) this.#state.clear()
    const state = new Map(changes.map((change) => [change.key, textOfChange(change)]))
    for (const [key, text] of state) {
      if (!isWatched(key, this.#options.prefix)) this.#fail(`received ${key}`)
      if (text === null) this.#state.delete(key)
      else this.#state.set(key, text)
    }
    if (changes.length > 0 && !merged && !reset) {
      this.#checkStep(revision, state)
      return this.#checkPrevious(changes)
    }
    this.#steps = Math.max(from, watches.countUpTo(revision))
    this.#checkState()
    if (!reset) {
      for (const key of state.keys()) {
        if (!watches.isChanged(key, from, this.#steps))
          this.#fail(`received ${key} at ${revision}, although it has not changed`)
      }
    }
  }

  /** Checks that the batch is the next transaction that affects the watched prefix. */
  #checkStep(revision: number, changes: ReadonlyMap<string, string | null>): void {
    const { watches } = this.#world.truth
    const { prefix } = this.#options
    const next = watches.next(prefix, this.#steps)
    const step = watches.step(next)
    if (step?.revision !== revision) this.#fail(`received revision ${revision} instead of ${step?.revision}`)
    if (!step.isWhole) this.#fail(`received revision ${revision} as if it were one transaction`)
    const expected = new Map([...step.changes].filter(([key]) => isWatched(key, prefix)))
    if (!isDeepStrictEqual(changes, expected)) this.#fail(`received only part of revision ${revision}`)
    this.#steps = next + 1
  }

  /** Checks the previous values reported with the transaction that has just arrived. */
  #checkPrevious(changes: readonly KeyChange[]): void {
    for (const { key, revision, previous } of changes) {
      if (previous === undefined) continue
      const known = textOfChange(previous)
      const right = this.#world.truth.watches.before(key, this.#steps - 1)
      if (known !== right) this.#fail(`was told that ${key} was ${known} before revision ${revision}; it was ${right}`)
      if (known !== null) this.#world.witness.record('watch got previous values')
    }
  }

  #checkState(): void {
    const expected = this.#world.truth.watches.stateAfter(this.#options.prefix, this.#steps)
    if (isDeepStrictEqual(this.#state, expected)) return
    const wrong = [...new Set([...expected.keys(), ...this.#state.keys()])].find(
      (key) => expected.get(key) !== this.#state.get(key),
    )
    const known = this.#state.get(wrong ?? '')
    const right = expected.get(wrong ?? '')
    this.#fail(`believes at revision ${this.#revision} that ${wrong} is ${known}; it is ${right}`)
  }

  #recordCoverage(parts: readonly WatchBatch[], before: number | null): void {
    const { witness } = this.#world
    const changes = parts.flatMap((part) => part.changes)
    const [last] = parts.slice(-1)
    if (this.#isResumed && before !== null && changes.length > 0) {
      if (last?.reset === true) witness.record('watch resumed with all entries')
      else witness.record(last?.merged === true ? 'watch resumed with latest states' : 'watch resumed from memory')
      if (last?.merged === true && before > 0 && before === this.#connection?.machine.store?.merged.collectedRevision)
        witness.record('watch resumed from the oldest revision with tombstones')
    } else if (last?.merged === true && parts.length > 1) witness.record('slow watch got latest states')
    if (parts.length > 1 && last?.merged === false && !last.reset)
      witness.record('transaction sent to a watch in parts')
    const hasFixedRevision =
      parts.length > 1 && parts.every(({ merged, revision }) => merged && revision === last?.revision)
    const { watches } = this.#world.truth
    const steps = watches.countUpTo(last?.revision ?? 0)
    if (
      hasFixedRevision &&
      !this.#isResumed &&
      steps > this.#steps + 1 &&
      watches.next(this.#options.prefix, steps) !== -1
    ) {
      witness.record('lagging watch got the state after an earlier slot')
    }
    if (new Set(changes.map(({ key }) => key)).size < changes.length)
      witness.record('watched keys changed while they were read')
    // Only the first scan of a listing sends old rows, and only evicted decrees advance the revision during a scan.
    const began = parts[0]?.revision ?? 0
    const advanced = parts.flatMap((part) => (part.reset && part.revision > began ? part.changes : []))
    const areNew = advanced.map(({ revision }) => revision > began)
    if (areNew.some((isNew, index) => isNew && areNew[index + 1] === false))
      witness.record('watch got changes of evicted decrees during its scan')
    if (changes.length > 0) this.#isResumed = false
  }

  #fail(what: string): never {
    throw new Failure('watches', `${this.#name} ${what}`)
  }

  #later(ms: number, run: () => void): void {
    this.#world.schedule.after(ms, () => {
      if (!this.#isOver) run()
    })
  }
}

function formatBatch({ revision, changes, merged, reset, more, again }: WatchBatch): string {
  const flags = Object.entries({ merged, reset, more, again }).flatMap(([name, isSet]) => (isSet ? [name] : []))
  return `${[revision, ...flags].join(' ')}: ${changes.map(({ key, revision: own }) => `${key} ${own}`).join(', ')}`
}
