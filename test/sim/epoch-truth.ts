import { isDeepStrictEqual } from 'node:util'
import { isOfKind, sessionId } from '../../node/codec/session-name.ts'
import type { Ballot, NodeId } from '../../node/core/index.ts'
import type { Patch } from '../../node/store/index.ts'
import type { Epoch } from '../../proto/gen/decree/v1/store.ts'
import { EPOCHS_MAX } from '../../proto/wire/epochs.ts'
import { Failure } from './failure.ts'

/** Derives the epochs from the chosen decrees, and checks that every start and every election begins one. */
export class EpochTruth {
  /** Includes the epochs that have been dropped. */
  readonly #all: Epoch[] = []
  /** The nodes' processes, oldest first. A process leads only with ballots above the promise that it started with. */
  readonly #processes: { readonly node: NodeId; readonly promised: number; hasEpoch: boolean }[] = []
  /** How many processes had started when each ballot first proposed. A later one may have a reverted promise. */
  readonly #startsByBallot = new Map<string, number>()
  /** The counters of the ballots that may result from a handoff. */
  readonly #handoffs = new Set<number>()
  #latestOrigin: Ballot | null = null
  #revision = 0

  /** The epochs that a store must contain after the chosen decrees, oldest first. */
  get kept(): readonly Epoch[] {
    return this.#all.slice(-EPOCHS_MAX)
  }

  started(node: NodeId, promised: Ballot): void {
    this.#processes.push({ node, promised: promised.counter, hasEpoch: false })
  }

  acceptSent({ node, counter }: Ballot): void {
    const ballot = `${counter} ${node}`
    if (!this.#startsByBallot.has(ballot)) this.#startsByBallot.set(ballot, this.#processes.length)
  }

  handoffSent({ counter }: Ballot): void {
    this.#handoffs.add(counter + 1)
  }

  /** Adds the decree chosen for `slot`, which was first proposed in the ballot `origin`. */
  add(slot: number, origin: Ballot, { revision, sessions }: Patch): void {
    const begun: Epoch[] = []
    const dropped: Epoch[] = []
    for (const [name, update] of sessions) {
      if (!isOfKind('epoch', name)) continue
      const [first, id = ''] = sessionId(name).split(' ')
      const list = update.dropped ? dropped : begun
      list.push({ first: Number(first), id })
    }
    const surplus = [...this.kept, ...begun].slice(0, -EPOCHS_MAX)
    if (!isDeepStrictEqual(dropped, surplus)) fail(`slot ${slot} drops [${textOf(dropped)}], not [${textOf(surplus)}]`)
    const started = this.#processes.slice(0, this.#startsByBallot.get(`${origin.counter} ${origin.node}`))
    const process = started.findLast(({ node, promised }) => node === origin.node && promised < origin.counter)
    if (process === undefined) fail(`slot ${slot} comes from ${origin.node}, which has not started`)
    for (const epoch of begun) {
      if (epoch.first !== this.#revision + 1 || epoch.first > revision)
        fail(`slot ${slot} leads from revision ${this.#revision} to ${revision}, and begins ${textOf([epoch])}`)
      if (this.#all.some(({ id }) => id === epoch.id)) fail(`slot ${slot} reuses the epoch ${epoch.id}`)
      if (isDeepStrictEqual(origin, this.#latestOrigin)) fail(`slot ${slot} begins a second epoch in one term`)
      this.#all.push(epoch)
      this.#latestOrigin = origin
      process.hasEpoch = true
    }
    if (revision === this.#revision) return
    this.#revision = revision
    if (!process.hasEpoch) fail(`slot ${slot} begins no epoch, although its leader has started since its last one`)
    if (!this.#handoffs.has(origin.counter) && !isDeepStrictEqual(origin, this.#latestOrigin))
      fail(`slot ${slot} begins no epoch, although its leader was elected without a handoff`)
  }

  /** Checks the epochs of a node that has merged all chosen decrees. */
  checkNode(node: string, epochs: readonly Epoch[]): void {
    if (!isDeepStrictEqual(epochs, this.kept)) fail(`${node} has [${textOf(epochs)}], not [${textOf(this.kept)}]`)
  }
}

function textOf(epochs: readonly Epoch[]): string {
  return epochs.map(({ first, id }) => `epoch ${id} at ${first}`).join(', ')
}

function fail(what: string): never {
  throw new Failure('invariants', what)
}
