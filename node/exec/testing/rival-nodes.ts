import { decodePatch } from '../../store/index.ts'
import { Executor } from '../cluster/executor.ts'
import type { ExecutorHost } from '../host.ts'
import type { Request, Response } from '../requests.ts'
import { MergedView } from './merged-view.ts'
import { PARSED, Toys } from './toys.ts'

/** One delivery of a request to one node. */
export interface Delivery {
  readonly request: Request
  readonly responses: Response[]
  /** The highest revision that any response had reported before this request arrived. */
  readonly knownBefore: number
}

interface Decree {
  readonly slot: number
  readonly body: Uint8Array
  /** Whether a majority has accepted this proposal. The proposer may not know yet. */
  decided: boolean
}

interface Rival {
  readonly parser: { isBusy: boolean }
  readonly executor: Executor
  readonly view: MergedView
  /** Whether the node believes that it is the leader. */
  leads: boolean
  isEstablished: boolean
  /** The last slot that this node proposed and knows to be chosen. */
  heard: number
  /** The decree that the node has in flight. */
  flight: Decree | null
  /**
   * The leadership confirmation rounds started in the node's current term. `passed` is set once a majority has
   * responded.
   */
  rounds: { readonly round: number; passed: boolean }[]
}

/**
 * A group of executors in which several may believe that they are the leader. Consensus is simulated according to rules
 * C, D and E of docs/internals/protocol.md:
 *
 * - A deposed leader keeps running until it learns of the new leader.
 * - A decree that is not chosen may be lost, or may reappear later.
 * - A node that has promised a ballot ignores confirmation rounds and decrees from lower ballots.
 */
export class RivalNodes {
  readonly rivals: readonly Rival[]
  readonly deliveries: Delivery[] = []
  /** The bodies of the chosen decrees. The body for slot n is at index n - 1. */
  readonly chosen: Uint8Array[] = []
  knownRevision = 0
  wallClockMs = 1_700_000_000_000
  /** The node with the highest ballot. */
  #leader = -1
  /**
   * Decrees that were proposed for the next slot but are not chosen. Some node may have accepted them, so a new leader
   * may recover one.
   */
  #unchosen: Decree[] = []
  #round = 0

  constructor(count: number) {
    this.rivals = Array.from({ length: count }, () => {
      const view = new MergedView()
      const parser = { isBusy: false }
      let workMs = 0
      const host: ExecutorHost = {
        clockMs: () => this.wallClockMs,
        memberBelow: () => null,
        servedMs: () => Number.POSITIVE_INFINITY,
        workClock: () => ++workMs,
        uuid: () => 'uuid',
        parse: () => {
          if (parser.isBusy) throw new Error('a parser was given a second job')
          parser.isBusy = true
        },
      }
      const executor = new Executor(view, host, { batchBytesMax: 600, turnMsMax: 3, readsMax: 3 }, new Toys())
      return { parser, executor, view, leads: false, isEstablished: false, heard: 0, flight: null, rounds: [] }
    })
  }

  submit(node: number, request: Request): Delivery {
    const responses: Response[] = []
    const delivery = { request, responses, knownBefore: this.knownRevision }
    this.deliveries.push(delivery)
    this.#rival(node).executor.submit(
      request,
      (response) => {
        responses.push(response)
        const revision = revisionOf(response)
        this.knownRevision = Math.max(this.knownRevision, revision)
      },
      0,
    )
    return delivery
  }

  /**
   * Makes `node` the leader and brings its state up to date. `recoveredIndex` selects which unfinished proposal the new
   * leader recovers. If the index is out of range, the leader recovers none.
   */
  elect(node: number, recoveredIndex: number): void {
    const rival = this.#rival(node)
    if (rival.leads) this.depose(node)
    this.#leader = node
    // A new leader starts by re-proposing the latest decree that it found, even if that decree is already chosen.
    const recovered = this.#unchosen[recoveredIndex] ?? this.#last()
    rival.flight = recovered === null ? null : { slot: recovered.slot, body: recovered.body, decided: false }
    const slot = recovered?.slot ?? 1
    this.#mergeThrough(rival, slot - 1)
    rival.leads = true
    rival.isEstablished = false
    rival.executor.candidate()
    rival.executor.leading(slot, recovered?.body ?? null, 0)
    if (recovered === null) this.#establish(rival)
  }

  /** Finishes the node's current parse job. If `succeeds` is false, simulates a parser crash instead. */
  parsed(node: number, succeeds: boolean): void {
    const { parser, executor } = this.#rival(node)
    if (!parser.isBusy) return
    parser.isBusy = false
    executor.parsed(succeeds ? PARSED : null, 0)
  }

  depose(node: number): void {
    const rival = this.#rival(node)
    if (!rival.leads) return
    rival.leads = false
    rival.flight = null
    rival.rounds = []
    rival.executor.deposed(null)
  }

  /**
   * Proposes the node's next batch. A superseded leader may propose too, because some nodes may not have heard of its
   * successor and would still accept the decree.
   */
  propose(node: number): void {
    const rival = this.#rival(node)
    if (!rival.leads || !rival.isEstablished || rival.flight !== null) return
    const batch = rival.executor.takeBatch()
    if (batch === null) return void rival.executor.turn(0)
    const slot = rival.heard + 1
    rival.flight = { slot, body: batch.body, decided: false }
    if (slot === this.chosen.length + 1) this.#unchosen.push(rival.flight)
    rival.executor.proposed(slot)
  }

  /** Makes a majority accept the newest leader's in-flight decree. */
  decide(): void {
    const flight = this.rivals[this.#leader]?.flight ?? null
    if (flight === null || flight.decided) return
    flight.decided = true
    if (flight.slot <= this.chosen.length) return
    this.chosen.push(flight.body)
    this.#unchosen = []
  }

  /** Notifies the node that the decree it proposed has been chosen. */
  notifyChosen(node: number): void {
    const rival = this.#rival(node)
    const { flight } = rival
    if (!rival.leads || flight?.decided !== true) return
    if (!rival.isEstablished) return this.#establish(rival)
    rival.flight = null
    rival.heard = flight.slot
    rival.executor.chosen(flight.slot)
  }

  merge(node: number, count: number): void {
    const rival = this.#rival(node)
    const { view, executor } = rival
    // A leader merges only the slots that it knows to be chosen. A follower may merge any chosen slot.
    this.#mergeThrough(rival, Math.min(view.applied + count, rival.leads ? rival.heard : this.chosen.length))
    executor.merged(view.applied)
  }

  /** Starts a leadership confirmation round. Like a heartbeat, it starts even if no reads are waiting. */
  startRound(node: number): void {
    const rival = this.#rival(node)
    if (!rival.leads) return
    this.#round += 1
    rival.rounds.push({ round: this.#round, passed: false })
    rival.executor.roundStarted(this.#round)
  }

  /** Makes a majority confirm that the newest leader still leads. The leader finds out in `notifyRounds`. */
  passRounds(): void {
    for (const round of this.rivals[this.#leader]?.rounds ?? []) round.passed = true
  }

  notifyRounds(node: number): void {
    const rival = this.#rival(node)
    const passed = rival.rounds.filter((round) => round.passed).at(-1)
    if (!rival.leads || passed === undefined) return
    rival.rounds = rival.rounds.filter(({ round }) => round > passed.round)
    rival.executor.confirmed(passed.round)
  }

  /** Runs the simulation until `node` has no waiting requests. `node` must be the leader. */
  finish(node: number): void {
    const { executor } = this.#rival(node)
    for (let step = 0; step < 1_000; step++) {
      this.propose(node)
      this.decide()
      this.notifyChosen(node)
      this.merge(node, 100)
      if (executor.wantsRound) this.startRound(node)
      this.passRounds()
      this.notifyRounds(node)
      executor.expire(0)
      executor.turn(0)
      this.parsed(node, true)
      if (this.#rival(node).parser.isBusy || executor.wantsTurn) continue
      if (!executor.hasBatch && !executor.wantsRound && this.#rival(node).flight === null) return
    }
    throw new Error('the simulation did not become idle')
  }

  #rival(node: number): Rival {
    const rival = this.rivals[node]
    if (rival === undefined) throw new Error(`no node ${node}`)
    return rival
  }

  #last(): Decree | null {
    const body = this.chosen.at(-1)
    return body === undefined ? null : { slot: this.chosen.length, body, decided: true }
  }

  #establish(rival: Rival): void {
    rival.isEstablished = true
    rival.heard = rival.flight?.slot ?? 0
    rival.flight = null
    rival.executor.established()
  }

  #mergeThrough({ view }: Rival, last: number): void {
    for (let slot = view.applied + 1; slot <= last; slot++) {
      view.merge(slot, this.chosen[slot - 1] ?? new Uint8Array())
    }
  }
}

function revisionOf(response: Response): number {
  if (response.type === 'committed') return response.revision
  return response.type === 'opened' ? response.session : 0
}

/** Extracts the request results from a decree. The map's keys have the form `<session id>/<request number>`. */
export function recordedIn(body: Uint8Array): Map<string, Uint8Array> {
  const recorded = new Map<string, Uint8Array>()
  for (const [id, { results }] of decodePatch(body).sessions) {
    for (const [number, result] of results) recorded.set(`${id}/${number}`, result)
  }
  return recorded
}
