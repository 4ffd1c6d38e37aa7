import type { Leading } from '../../node/core/state.ts'
import type { Engine } from '../../node/engine/engine.ts'
import type { Executor } from '../../node/exec/index.ts'
import { Failure } from './failure.ts'
import type { World } from './world.ts'

/** Checks that only a busy leader postpones its handoff, and not for too long. */
export class BusyLeader {
  readonly #world: World
  readonly #name: string
  readonly #engine: Engine
  readonly #extensionsMax: number
  #term: Leading | null = null
  #extensions = 0
  #pending = 0
  /** Whether a request was pending at any time since the previous extension. */
  #hadRequests = false

  constructor(world: World, name: string, engine: Engine, extensionsMax: number) {
    this.#world = world
    this.#name = name
    this.#engine = engine
    this.#extensionsMax = extensionsMax
    // Observe the executor itself, because the node submits the runs of live queries internally.
    const executor = engine.executor as Executor
    const submit = executor.submit.bind(executor)
    executor.submit = (request, respond, nowMs) => {
      this.#count(1)
      const counting: typeof respond = (...args) => {
        this.#count(-1)
        respond(...args)
      }
      submit(request, counting, nowMs)
    }
  }

  #count(change: 1 | -1): void {
    this.check()
    this.#pending += change
    this.#hadRequests = true
  }

  /** Call this on each tick, and whenever the node yields to the event loop. */
  check(): void {
    const { witness } = this.#world
    const phase = this.#engine.core?.state.phase
    if (phase !== this.#term) {
      if (this.#extensions > 0 && this.#term?.handoff === null) witness.record('extended term ended by a fault')
      this.#term = phase?.type === 'leading' ? phase : null
      this.#extensions = 0
    }
    if (this.#term === null) return
    const { extensions, handoff } = this.#term
    if (handoff !== null && extensions > 0 && extensions === this.#extensionsMax)
      witness.record('handoff after the longest term')
    if (extensions === this.#extensions) return
    if (extensions > this.#extensionsMax) this.#fail(`has extended its term ${extensions} times`)
    if (!this.#hadRequests) this.#fail('has extended its term while it was idle')
    this.#extensions = extensions
    this.#hadRequests = this.#pending > 0
  }

  #fail(what: string): void {
    this.#world.checkSoon(() => {
      throw new Failure('liveness', `${this.#name} ${what}`)
    })
  }
}
