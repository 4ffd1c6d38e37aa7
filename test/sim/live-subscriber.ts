import { SubscribedProgram } from '../../node/api/live.ts'
import { trustedValue } from '../../node/codec/encoded-value.ts'
import type { Request, Respond } from '../../node/exec/index.ts'
import type { Watches } from '../../node/watch/index.ts'
import { Program, type WatchBatch, WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import type { Machine } from './machine.ts'
import type { World } from './world.ts'

export interface SimQuery {
  /** A program that returns a string. */
  readonly text: string
  /** Computes the same string from the entries, which have the format of `WatchTruth`. */
  expected(entryOf: (key: string) => string | null): string
}

interface Connection {
  /** The latest result on this connection. Null before the first one, and after a notice that it is stale. */
  result: string | null
  /** The revision of the previous response, if that response was empty and the node had no query to run. */
  idleRevision: number
  heardAt: number
  close(): void
}

const PROBE_MS = 50
const PATIENCE_MS = 2_000

/** A client that keeps a live query open while faults are injected, and checks it against the chosen decrees. */
export class LiveSubscriber {
  readonly #world: World
  readonly #random: Random
  readonly #query: SimQuery
  #connection: Connection | null = null
  /** No result may be older than this revision. */
  #revisionMin = 0
  #isOver = false

  constructor(world: World, random: Random, query: SimQuery) {
    this.#world = world
    this.#random = random
    this.#query = query
  }

  get isComplete(): boolean {
    const { watches } = this.#world.truth
    return this.#connection?.result === this.#expectedAfter(watches.countUpTo(watches.revision))
  }

  end(): void {
    this.#isOver = true
    this.#connection?.close()
    this.#connection = null
  }

  /** Subscribes again, on a random node. `acknowledged` is the revision of a write that the client knows of. */
  connect(acknowledged = 0): void {
    if (this.#isOver) return
    const { schedule, machines } = this.#world
    this.#connection?.close()
    this.#revisionMin = Math.max(this.#revisionMin, acknowledged)
    const connection: Connection = { result: null, idleRevision: 0, heardAt: schedule.now, close: () => {} }
    this.#connection = connection
    let probe = (): void => {}
    const look = (): void => {
      if (!machine.isRunning || schedule.now - connection.heardAt > PATIENCE_MS) return this.connect()
      probe()
      this.#later(connection, PROBE_MS, look)
    }
    this.#later(connection, PROBE_MS, look)
    const machine = this.#random.pick(machines)
    machine.useWatches((watches, actUnchecked) => {
      const act = (run: () => void) =>
        actUnchecked(() => {
          run()
          const broken = watches.brokenLiveInvariant()
          if (broken !== undefined) throw new Failure('live queries', `${machine.name} broke an invariant: ${broken}`)
        })
      const stream = this.#connection === connection ? this.#accept(connection, watches, act) : 'replaced'
      if (typeof stream === 'string') return this.#later(connection, PROBE_MS, () => this.connect())
      const runner = { nowMs: () => 0, submit: this.#submitterOn(machine, act) }
      const program = Program.encode({ text: this.#query.text, parameters: [] }).finish()
      watches.subscribe(stream, 1, new SubscribedProgram(program, this.#world.caller, runner))
      probe = () => act(() => stream.requestProgress())
      connection.close = () => act(() => watches.end(stream))
    })
  }

  #accept(connection: Connection, watches: Watches, act: (run: () => void) => void) {
    let unread = 0
    return watches.accept({
      write: (bytes, written) => {
        const response = WatchResponse.decode(Uint8Array.from(bytes))
        const isIdle = unread++ === 0 && watches.liveStats.outdated === 0 && response.batches.length === 0
        this.#later(connection, 0, () => this.#received(connection, response, isIdle))
        this.#later(connection, this.#delayMs(0.05, 300), () =>
          act(() => {
            unread -= 1
            written()
          }),
        )
      },
      reject: () => this.#later(connection, PROBE_MS, () => this.connect()),
    })
  }

  /** Delays the responses, so that changes overtake them. */
  #submitterOn(machine: Machine, act: (run: () => void) => void) {
    const { schedule } = this.#world
    return (request: Request, respond: Respond): void => {
      const delayed: Respond = (response) =>
        void schedule.after(this.#delayMs(0.7, 100), () => act(() => respond(response)))
      schedule.after(0, () => machine.submit(request, 5_000, delayed, () => {}, true))
    }
  }

  #received(connection: Connection, { batches, revision }: WatchResponse, isIdle: boolean): void {
    connection.heardAt = this.#world.schedule.now
    for (const batch of batches) this.#checkBatch(connection, batch)
    // One idle response is not enough, because a heartbeat can overtake an unsent result.
    if (isIdle && connection.idleRevision > 0 && connection.result !== null) {
      this.#checkResult(connection.result, connection.idleRevision, this.#world.truth.watches.revision)
      this.#world.witness.record('idle live query was current')
    }
    connection.idleRevision = isIdle ? revision : 0
  }

  #checkBatch(connection: Connection, { revision, result: response }: WatchBatch): void {
    const { witness } = this.#world
    const kind = response?.kind
    if (kind?.$case === 'failed') {
      connection.result = null
      if (kind.value.code === 'timeout') return witness.record('live query reported as stale')
      // The module may not be deployed yet, and the parser can die.
      if (!['unknown_program', 'internal'].includes(kind.value.code)) this.#fail(`failed: ${kind.value.message}`)
      return this.#later(connection, PROBE_MS, () => this.connect())
    }
    if (kind?.$case !== 'committed' || kind.value.value === undefined) this.#fail('received no result')
    const result = String(trustedValue(kind.value.value))
    this.#world.note(`${this.#query.text} is "${result}" at ${revision}`)
    if (revision < this.#revisionMin) this.#fail(`received revision ${revision} after ${this.#revisionMin}`)
    if (result === connection.result) this.#fail(`received "${result}" twice`)
    this.#checkResult(result, revision, revision)
    if (connection.result !== null) {
      if (this.#query.text.startsWith('call')) witness.record('live query updated by a deployment')
      else witness.record('live query updated by a write')
    }
    this.#revisionMin = revision
    connection.result = result
  }

  /** Checks that `result` was correct at some revision from `first` to `last`. */
  #checkResult(result: string, first: number, last: number): void {
    const { watches } = this.#world.truth
    for (let count = watches.countUpTo(first); count <= watches.countUpTo(last); count += 1) {
      // The states in the middle of a decree are unknown unless the decree lists every transaction.
      if (result === this.#expectedAfter(count) || watches.step(count)?.isWhole === false) return
    }
    this.#fail(`has "${result}" at revision ${first}, instead of "${this.#expectedAfter(watches.countUpTo(first))}"`)
  }

  #expectedAfter(steps: number): string {
    return this.#query.expected((key) => this.#world.truth.watches.before(key, steps))
  }

  #delayMs(chance: number, msMax: number): number {
    return this.#world.isStorm && this.#random.chance(chance) ? this.#random.between(0, msMax) : 0
  }

  #later(connection: Connection, ms: number, act: () => void): void {
    this.#world.schedule.after(ms, () => {
      if (this.#connection === connection) act()
    })
  }

  #fail(what: string): never {
    throw new Failure('live queries', `a subscriber ${what}: ${this.#query.text}`)
  }
}
