import { RULES, type Rules } from '../../node/core/rules.ts'
import { Violation } from '../walk/invariants.ts'
import { type Action, eventOf, kindOf, messageIdOf, nodeOf } from './actions.ts'
import type { Bounds } from './bounds.ts'
import { Histories } from './histories.ts'
import { checkDisks, checkStep } from './judge.ts'
import { applyEvent, createNodeModel, type NodeEvent, type NodeModel, type Outcome } from './local.ts'
import { configOf, IDS, indexOf, NAMES } from './names.ts'
import { messageText, writesText } from './texts.ts'
import type { ImplicitDelivery, Worlds } from './world.ts'

/** A readable description of a run. */
export interface Trace {
  readonly lines: readonly string[]
  /** The violated invariant; null if there is none. */
  readonly violation: string | null
}

interface TraceStep {
  readonly node: number
  readonly happening: NodeEvent
}

/**
 * Replays the actions on three fresh cores. This bypasses the explorer's state deduplication and caches, so a bug in
 * those cannot affect the result.
 */
export function replay(worlds: Worlds, actions: readonly Action[], bounds: Bounds, rules: Rules = RULES): Trace {
  const lines: string[] = []
  const locals = IDS.map((_, index) => createNodeModel(index, bounds, rules))
  const histories = new Histories(configOf(bounds))
  const sent = new Set<string>()
  let history = histories.at(0)
  for (const [index, { node, happening }] of traceStepsOf(worlds, actions).entries()) {
    const local = locals[node] as NodeModel
    lines.push(`${`${index + 1}.`.padEnd(4)} ${describe(local, happening)}`)
    if (!isPossible(local, happening, sent)) {
      lines.push('     this step is impossible')
      return { lines, violation: null }
    }
    try {
      const outcome = applyEvent(local, happening, bounds, rules)
      locals[node] = outcome.local
      lines.push(...describeEffects(local, outcome, sent))
      history = checkStep(histories, history, local.core.state.id, outcome)
      checkDisks(history, (id) => locals[indexOf(id)]?.disk)
    } catch (error) {
      if (!(error instanceof Violation)) throw error
      return { lines, violation: error.message }
    }
  }
  return { lines, violation: null }
}

function isPossible({ core, pending }: NodeModel, happening: NodeEvent, sent: ReadonlySet<string>): boolean {
  switch (happening.type) {
    case 'deliver':
      return sent.has(messageText(happening.message, NAMES))
    case 'persist':
      return pending.length > 0
    case 'crash':
      return pending.length >= happening.kept
    case 'propose':
      return core.canPropose
    case 'stand':
    case 'tick':
    case 'read':
    case 'catchUp':
    case 'collect':
      return true
    default:
      return happening satisfies never
  }
}

/**
 * Converts the explorer's actions to steps that can be replayed. The explorer omits message deliveries whose only
 * effect is a reply. If a later step depends on one of those replies, we add the missing delivery.
 */
function traceStepsOf(worlds: Worlds, actions: readonly Action[]): TraceStep[] {
  const steps: {
    readonly action: Action
    readonly sent: readonly number[]
    readonly answers: readonly ImplicitDelivery[]
  }[] = []
  let world = worlds.initial()
  for (const action of actions) {
    const answers: ImplicitDelivery[] = []
    const transition = worlds.transition(world, action)
    if (transition.violation === null) {
      try {
        world = worlds.after(world, action, transition, answers)
      } catch (error) {
        if (!(error instanceof Violation)) throw error
      }
    }
    steps.push({ action, sent: transition.sent, answers })
  }
  // The trace must send every message that it delivers. Walk backwards, and keep each delivered message in `wanted`
  // until we reach the step that sent it.
  const traceSteps: TraceStep[] = []
  const wanted = new Set<number>()
  for (const { action, sent, answers } of steps.reverse()) {
    for (const { node, messageId, sent: answered } of [...answers].reverse()) {
      if (!answered.some((some) => wanted.has(some))) continue
      for (const some of answered) wanted.delete(some)
      wanted.add(messageId)
      traceSteps.push({ node, happening: { type: 'deliver', message: worlds.messages.at(messageId) } })
    }
    // A `persist` step merely sends replies that were queued earlier. Keep those replies in `wanted` until we have
    // walked back to the steps that queued them.
    if (kindOf(action) !== 'persist') for (const some of sent) wanted.delete(some)
    if (kindOf(action) === 'deliver') wanted.add(messageIdOf(action))
    traceSteps.push({ node: nodeOf(action), happening: eventOf(action, worlds.messages) })
  }
  return traceSteps.reverse()
}

function describe({ core, pending }: NodeModel, happening: NodeEvent): string {
  const name = NAMES.node(core.state.id)
  switch (happening.type) {
    case 'deliver':
      return `delivered: ${messageText(happening.message, NAMES)}`
    case 'persist':
      return `${name} persists: ${writesText(pending[0]?.writes ?? [], NAMES)}`
    case 'crash':
      return `${name} crashes and restarts; ${happening.kept} of ${pending.length} pending writes survive`
    case 'stand':
      return `${name} stands for election`
    case 'propose':
      return `${name} proposes`
    case 'tick':
      return `a tick at ${name}`
    case 'read':
      return `${name} gets a read`
    case 'catchUp':
      return `${name} starts catching up`
    case 'collect':
      return `${name} drops tombstones of slots up to ${core.state.marks.complete}`
    default:
      return happening satisfies never
  }
}

/** Describes the effects of a step, and adds its outgoing messages to `sent`. */
function describeEffects(
  before: NodeModel,
  { local, sent: messages, wins, answered }: Outcome,
  sent: Set<string>,
): string[] {
  const name = NAMES.node(local.core.state.id)
  const lines: string[] = []
  for (const { writes } of local.pending) {
    if (!before.pending.some((batch) => batch.writes === writes)) {
      lines.push(`     ${name} writes: ${writesText(writes, NAMES)}`)
    }
  }
  for (const message of messages) {
    const text = messageText(message, NAMES)
    if (!sent.has(text)) lines.push(`     sent: ${text}`)
    sent.add(text)
  }
  for (const { ballot, slot } of wins) lines.push(`     ${name} leads ${NAMES.ballot(ballot)} from slot ${slot}`)
  if (answered > 0) lines.push(`     ${name} knows that slot ${answered} is chosen`)
  return lines
}
