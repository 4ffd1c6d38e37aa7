import { onAccept, onPrepare } from './acceptor.ts'
import { type CollectingDelay, collectingDelay, tickCollecting } from './collecting.ts'
import type { Effects, Event, Role } from './effects.ts'
import {
  onHandoff,
  onPrepareRejected,
  onPreVote,
  onPreVoteReply,
  onPromise,
  onUnreachable,
  tickElection,
} from './election.ts'
import { assertStep, progressOf } from './invariants.ts'
import { canPropose, onMissing, onReconfigure, onRejected, onVoted, propose, tickLeader } from './leader.ts'
import { onVoteObserved } from './learner.ts'
import { hasMajority, onConfig, sendConfig, wantsDecree } from './membership.ts'
import type { Message } from './messages.ts'
import { type CoreOptions, DEFAULT_OPTIONS } from './options.ts'
import { restTicks } from './rest.ts'
import { beginHandoff, continueHandoff, tickRotation } from './rotation.ts'
import { onConfirm, onHeartbeat, onHeartbeatAck, tickRounds } from './rounds.ts'
import { RULES, type Rules } from './rules.ts'
import { createState, type State } from './state.ts'
import { Step } from './step.ts'
import { onChosen, onSyncChunk, onSyncEnd, onSyncRequest, tickSync } from './sync.ts'
import {
  type Backing,
  type Config,
  compareBallots,
  type DurableState,
  membersAndLearner,
  type NodeId,
} from './types.ts'

/**
 * The consensus logic of one cluster member, as a deterministic state machine: the same event in the same state always
 * produces the same effects. The core uses no clock, disk or network. Its caller, the host, performs all I/O as
 * described in `Effects`.
 */
export class Core {
  readonly #options: CoreOptions
  readonly #rules: Rules
  #state: State

  /**
   * @param seed seeds the randomized timeouts; each member should use a different seed
   * @param rules the protocol's safety rules; overridden only by tests that deliberately break a rule
   */
  constructor(id: NodeId, restored: DurableState, options: Partial<CoreOptions> = {}, seed = 1, rules = RULES) {
    this.#options = { ...DEFAULT_OPTIONS, ...options }
    this.#rules = rules
    this.#state = createState(id, restored, this.#options, seed)
  }

  /** The current state, for inspection. Only `step` may change it. */
  get state(): Readonly<State> {
    return this.#state
  }

  get role(): Role {
    return this.#state.role
  }

  /** Whether `propose` is allowed now. */
  get canPropose(): boolean {
    const { phase } = this.#state
    return phase.type === 'leading' && canPropose(phase)
  }

  /**
   * Whether a membership change needs another decree to make progress. If so, the host must propose one as soon as
   * `canPropose` is true, even if there are no client requests to put in it.
   */
  get wantsDecree(): boolean {
    const { phase, settledVersion } = this.#state
    if (phase.type !== 'leading') return false
    const { ruling, requested } = phase
    if (requested === null && ruling.change === undefined && settledVersion >= ruling.version) return false
    return wantsDecree(new Step(this.#state, this.#options, this.#rules), phase)
  }

  /** Whether this node is the leader and has recently been in contact with a majority of the members in `config`. */
  reachesMajorityOf(config: Config): boolean {
    const { phase } = this.#state
    return phase.type === 'leading' && hasMajority(new Step(this.#state, this.#options, this.#rules), phase, config)
  }

  /**
   * Whether we can skip the heartbeat round for a read that another member forwarded to us.
   *
   * Before we serve a read, a majority must confirm that we are still the leader (rule E in protocol.md). Forwarding
   * the read counts as a confirmation, unless the sender has promised a higher ballot than ours. In a three-node
   * cluster, for example, the leader and the sender already form a majority.
   */
  isBackedBy({ node, promised }: Backing): boolean {
    const { id, phase } = this.#state
    if (phase.type !== 'leading' || compareBallots(promised, phase.ballot) > 0) return false
    return this.#rules.isQuorum(phase.ruling, (member) => member === id || member === node)
  }

  /**
   * Whether the next heartbeat round has already been requested. If so, the host need not request it again with a
   * `confirm` event.
   */
  get awaitsRound(): boolean {
    const { phase } = this.#state
    return phase.type === 'leading' && phase.wantsRound
  }

  /**
   * The member that is holding back tombstone removal the most. Null if there is none, or if this node is not the
   * leader.
   */
  get collectingDelay(): CollectingDelay | null {
    return collectingDelay(this.#state, this.#options)
  }

  /** Whether a message is being held back until the latest write batch is durable. */
  get awaitsLatestWrite(): boolean {
    return this.#state.waiting.some(({ token, messages }) => token === this.#state.token && messages.length > 0)
  }

  /** How many ticks the caller may sleep before the core next has work to do. See `restTicks` in rest.ts. */
  restTicks(deferredWrites = 0): number {
    return restTicks(this.#state, this.#options, this.#rules, deferredWrites)
  }

  step(event: Event): Effects {
    const step = new Step(this.#state, this.#options, this.#rules)
    const before = progressOf(this.#state)
    handleEvent(step, event)
    for (let own = step.nextToSelf(); own !== undefined; own = step.nextToSelf()) receive(step, own)
    // Skip the assertions if a test has deliberately broken a safety rule. The test's own checks must detect the
    // damage.
    if (this.#rules === RULES) assertStep(before, this.#state)
    return step.finish()
  }

  /** For tests: returns an independent core that starts from the current state. `copy` clones that state. */
  fork(copy: (state: State) => State): Core {
    const { id, config, promised, accepted, marks } = this.#state
    const restored = { config, promised, accepted, marks, sync: null, recent: [] }
    const fork = new Core(id, restored, this.#options, 1, this.#rules)
    fork.#state = copy(this.#state)
    return fork
  }
}

function handleEvent(step: Step, event: Event): void {
  const { state } = step
  switch (event.type) {
    case 'message':
      // A node delivers its own promises and votes internally, so ignore network messages that claim to come from this
      // node.
      return event.message.from === state.id ? undefined : receive(step, event.message)
    case 'tick': {
      state.tick += 1
      state.collectMax = event.collectMax ?? Number.POSITIVE_INFINITY
      state.isPreparing = event.isPreparing === true
      state.avoided = event.avoided ?? []
      if (state.phase.type === 'leading') tickLeader(step, state.phase)
      if (state.phase.type === 'leading') tickRotation(step, state.phase, event.busyMs)
      if (state.phase.type === 'leading') tickRounds(step, state.phase)
      else tickElection(step)
      tickCollecting(step)
      return tickSync(step)
    }
    case 'propose':
      return propose(step, event)
    case 'confirm':
      return onConfirm(step)
    case 'persisted': {
      state.durableToken = Math.max(state.durableToken, event.token)
      while (state.waiting[0] !== undefined && state.waiting[0].token <= state.durableToken) {
        const { complete, messages } = state.waiting[0]
        state.waiting.shift()
        state.durableComplete = Math.max(state.durableComplete, complete)
        step.release(messages)
      }
      return
    }
    case 'reconfigure':
      return onReconfigure(step, event.config)
    case 'unreachable':
      return onUnreachable(step, event.node)
    case 'handoff':
      if (state.phase.type === 'leading' && state.phase.stage === 'established')
        beginHandoff(step, state.phase, event.to)
      return
    default:
      return event satisfies never
  }
}

/**
 * Handles a message, unless it is addressed to another node or cluster. An `accept` or `heartbeat` is also ignored if
 * it carries the ballot of a node other than its sender.
 */
function receive(step: Step, { cluster, from, to, body }: Message): void {
  const { state } = step
  if (cluster !== state.config.cluster) return
  if (to !== state.id) {
    // The message is for a node that used to have our address, so the sender's member list is out of date. If the
    // sender is no longer a member, reply with the current configuration. A removed node may have no other way to learn
    // of its removal.
    const needsConfig = body.type === 'preVote' || body.type === 'config'
    if (needsConfig && !membersAndLearner(state.config).some(({ id }) => id === from)) sendConfig(step, from)
    return
  }
  if (from === state.id && body.type !== 'promise' && body.type !== 'voted') return
  state.absentSince.delete(from)
  switch (body.type) {
    case 'prepare':
      return onPrepare(step, from, body)
    case 'promise':
      return onPromise(step, from, body)
    case 'accept':
      return body.ballot.node === from ? onAccept(step, from, body) : undefined
    case 'voted':
      if (state.phase.type !== 'leading') return onVoteObserved(step, from, body)
      onVoted(step, from, body)
      return continueHandoff(step, state.phase)
    case 'missing':
      return onMissing(step, from, body)
    case 'refused':
      onPrepareRejected(step, body)
      return onRejected(step, body)
    case 'heartbeat':
      return body.ballot.node === from ? onHeartbeat(step, from, body) : undefined
    case 'heartbeatAck':
      return onHeartbeatAck(step, from, body)
    case 'config':
      return onConfig(step, from, body)
    case 'preVote':
      return onPreVote(step, from, body)
    case 'preVoteReply':
      return onPreVoteReply(step, from, body)
    case 'handoff':
      return onHandoff(step, from, body)
    case 'chosen':
      return onChosen(step, from, body)
    case 'syncRequest':
      return onSyncRequest(step, from, body)
    case 'syncEnd':
      return onSyncEnd(step, from, body)
    case 'syncChunk':
      return onSyncChunk(step, from, body)
    default:
      return body satisfies never
  }
}
