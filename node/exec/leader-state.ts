import type { Tokens } from '../access/index.ts'
import { Fifo } from '../shared/fifo.ts'
import type { ReadView } from '../store/index.ts'
import { latestTokens } from './admission/access.ts'
import { KeyExpiry } from './expiry/key-expiry.ts'
import type { Batch } from './host.ts'
import { type HeldResponse, Layers } from './pending/layers.ts'
import { WaitingReads } from './pending/waiting-reads.ts'
import type { Deployment } from './programs/stored-programs.ts'
import { WaitEstimator } from './scheduling/wait-estimator.ts'
import { latestRestore, type Restore } from './sessions/restore-progress.ts'

type Waiting = Pick<HeldResponse, 'respond'>

/** The state that a leader keeps from winning an election until it steps down. */
export class LeaderState {
  /**
   * Whether the new leader may send responses. If the leader re-proposed a decree after its election, this stays false
   * until that decree is chosen.
   */
  established = false
  readonly layers: Layers
  readonly reads = new WaitingReads()
  /** Unsent responses to transactions whose decrees have been chosen. */
  readonly certain = new Fifo<HeldResponse>()
  /** Responses to retries of already committed requests. They wait here until the leader is `established`. */
  held: HeldResponse[] = []
  /** Approximate memory used by the responses in `held`. */
  heldBytes = 0
  /** Whether the batch being built is too full for the next queued request. */
  full = false
  /** The latest slot chosen in this term, or 0 if none has been chosen yet. */
  chosenSlot = 0

  /**
   * The state of the latest restore operation, or null if none is recorded. Programs cannot run while a backup is being
   * restored.
   */
  restore: Restore | null
  /** The cluster's access tokens, or null if it has none. A cluster without tokens allows unrestricted access. */
  tokens: Tokens | null
  /** The current versions of the modules that were called in this term, by name. */
  readonly modules = new Map<string, Deployment>()
  readonly waitEstimator: WaitEstimator
  readonly keyExpiry = new KeyExpiry()

  constructor(view: ReadView, slot: number, reproposed: Uint8Array | null, nowMs: number) {
    this.layers = new Layers(view, slot, reproposed)
    this.restore = latestRestore(this.layers)
    this.tokens = latestTokens(this.layers)
    this.waitEstimator = new WaitEstimator(nowMs)
  }

  /** Number of executed requests whose responses have not been sent yet. */
  get pending(): number {
    const { building, flight } = this.layers
    return building.responses.length + (flight?.responses.length ?? 0) + this.reads.size + this.certain.length
  }

  /** Whether `nextResponse` would return a response. */
  get hasResponses(): boolean {
    return this.certain.length > 0 || (this.established && this.reads.hasNext)
  }

  /** Dequeues the next response that is ready to be sent, if any. */
  nextResponse(): HeldResponse | undefined {
    return this.certain.removeFirst() ?? (this.established ? this.reads.next() : undefined)
  }

  /**
   * Whether to start a heartbeat round. Before this node answers a read, a majority must confirm that it is still the
   * leader. If a decree is about to be proposed, the votes for that decree will serve as the confirmation instead.
   */
  get wantsRound(): boolean {
    const { building, flight } = this.layers
    return building.count === 0 && this.reads.needsConfirmation(flight)
  }

  /**
   * Closes the current batch to new transactions and returns it. The caller must propose the batch immediately, and no
   * other batch may be in flight. Set `isLearnedByAll` if votes will be sent to all members, not just to the leader.
   */
  seal(isLearnedByAll: boolean): Batch {
    const { building } = this.layers
    building.isLearnedByAll = isLearnedByAll
    building.readsBefore = this.reads.arrived
    const body = building.encode()
    this.layers.seal()
    this.full = false
    return { body, count: building.count }
  }

  /** Called when the slot in flight is chosen. The responses to its requests may now be sent. */
  choose(): void {
    const layer = this.layers.choose()
    if (layer === null) return
    this.chosenSlot = layer.slot ?? this.chosenSlot
    this.reads.layerChosen(layer)
    for (const response of layer.responses) this.certain.push(response)
    layer.responses = []
  }

  /**
   * Ends the term. Removes all unanswered requests and returns them in three groups:
   *
   * - `certain`: the responses are final and must still be sent.
   * - `proposed`: the requests may have taken effect.
   * - `others`: the requests had no effect.
   */
  end(): {
    readonly certain: readonly HeldResponse[]
    readonly proposed: readonly Waiting[]
    readonly others: readonly Waiting[]
  } {
    const { building, flight } = this.layers
    const proposed = [...(flight?.responses ?? []), ...this.held]
    const others = [...building.responses, ...this.reads.takeAll()]
    if (flight !== null) flight.responses = []
    building.responses = []
    this.held = []
    return { certain: this.certain.takeAll(), proposed, others }
  }
}
