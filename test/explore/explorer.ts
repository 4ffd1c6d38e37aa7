import { RULES, type Rules } from '../../node/core/rules.ts'
import { Violation } from '../walk/invariants.ts'
import type { Action } from './actions.ts'
import type { Bounds } from './bounds.ts'
import { checkDisks } from './judge.ts'
import { indexOf } from './names.ts'
import { Int32List, Visited } from './visited.ts'
import { Worlds } from './world.ts'

/**
 * Why the search ended:
 * - `exhausted`: no unexplored states remain.
 * - `depth`, `states` or `minutes`: the search reached the limit of that name.
 * - `violation`: the search found a violation.
 */
export type StopReason = 'exhausted' | 'depth' | 'states' | 'minutes' | 'violation'

export interface Report {
  readonly end: StopReason
  /** The number of distinct cluster states. States that differ only in node names count as one (see `symmetry.ts`). */
  readonly states: number
  /** The number of transitions taken, including those that led to an already visited state. */
  readonly steps: number
  /** The search depth: the number of steps needed to reach the most distant state. */
  readonly depth: number
  /** The number of states at the deepest level, which the search has not finished exploring. */
  readonly frontier: number
  readonly seconds: number
  /** The number of distinct node states. The next two fields count distinct messages and vote histories. */
  readonly nodeStates: number
  readonly messages: number
  readonly histories: number
  readonly coreSteps: number
  /** A shortest sequence of actions that leads to a violation. */
  readonly violation: { readonly what: string; readonly actions: readonly Action[] } | null
}

/** The number of states to explore between checks of the elapsed time. */
const STATES_PER_TIME_CHECK = 1024

/** Explores the cluster's state space. The search is breadth-first, so it finds a shortest path to a violation. */
export class Explorer {
  readonly worlds: Worlds
  readonly #bounds: Bounds
  readonly #visited = new Visited()
  /**
   * These parallel lists record how each state was reached: from which parent state, and by which action. States are
   * indexed in order of discovery.
   */
  readonly #parents = new Int32List()
  readonly #actions = new Int32List()
  #steps = 0
  #depth = 0

  constructor(bounds: Bounds, rules: Rules = RULES) {
    this.#bounds = bounds
    this.worlds = new Worlds(bounds, rules)
  }

  /**
   * Runs the search and returns its report.
   *
   * @param onProgress called periodically with the result so far
   */
  run(onProgress: (report: Report) => void = () => {}): Report {
    const { worlds } = this
    const started = performance.now()
    const deadline = started + this.#bounds.minutes * 60_000
    let frontier = new Int32List()
    let next = new Int32List()
    let frontierStates = 1
    let expanded = 0
    const report = (end: StopReason, violation: Report['violation'] = null): Report => ({
      end,
      states: this.#visited.size,
      steps: this.#steps,
      depth: this.#depth,
      frontier: frontierStates,
      seconds: (performance.now() - started) / 1000,
      nodeStates: worlds.nodes.size,
      messages: worlds.messages.size,
      histories: worlds.histories.size,
      coreSteps: worlds.nodes.transitions,
      violation,
    })

    const first = worlds.initial()
    const { high, low } = worlds.hash(first)
    this.#visited.add(high, low)
    this.#parents.push(-1)
    this.#actions.push(0)
    worlds.write(first, frontier)
    while (frontierStates > 0) {
      if (this.#depth >= this.#bounds.depthMax) return report('depth')
      let found = 0
      for (let place = 0; place < frontier.length; ) {
        const { world, next: following } = worlds.read(frontier, place)
        place = following
        const parent = expanded
        let violation: Report['violation'] = null
        worlds.each(world, (action, transition) => {
          if (violation !== null) return
          this.#steps += 1
          try {
            const after = worlds.after(world, action, transition)
            const { high, low } = worlds.hash(after)
            if (!this.#visited.add(high, low)) return
            checkDisks(after.history, (id) => after.nodes[indexOf(id)]?.local.disk)
            this.#parents.push(parent)
            this.#actions.push(action)
            worlds.write(after, next)
            found += 1
          } catch (error) {
            if (!(error instanceof Violation)) throw error
            violation = { what: error.message, actions: [...this.#pathTo(parent), action] }
          }
        })
        if (violation !== null) return report('violation', violation)
        expanded += 1
        if (this.#visited.size >= this.#bounds.statesMax) return report('states')
        if (expanded % STATES_PER_TIME_CHECK === 0) {
          if (performance.now() > deadline) return report('minutes')
          onProgress(report('minutes'))
        }
      }
      ;[frontier, next] = [next, frontier]
      next.clear()
      frontierStates = found
      if (found > 0) this.#depth += 1
    }
    return report('exhausted')
  }

  #pathTo(state: number): Action[] {
    const actions: Action[] = []
    for (let at = state; this.#parents.at(at) >= 0; at = this.#parents.at(at)) actions.push(this.#actions.at(at))
    return actions.reverse()
  }
}
