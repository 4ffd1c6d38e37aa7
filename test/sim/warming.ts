import { moduleProgramBytes, type ParseJob, type ParseOutcome } from '../../lang/index.ts'
import { decodeModule } from '../../node/codec/modules.ts'
import type { Engine } from '../../node/engine/engine.ts'
import type { StoredModule } from '../../proto/gen/decree/v1/store.ts'
import { programText } from '../../proto/wire/packed-module.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import { outcomeOf } from './programs.ts'
import type { World } from './world.ts'

/** Injects faults into one process's background parsing, and checks that it keeps exactly the deployed programs. */
export class Warming {
  readonly #world: World
  readonly #name: string
  readonly #engine: Engine
  readonly #random: Random
  /** What the node has read. Reading the store here would reveal its damage to the node. */
  #summaries: readonly StoredModule[] = []
  readonly #loaded = new Map<string, StoredModule | null>()
  #hasParserDied = false

  constructor(world: World, name: string, engine: Engine, random: Random) {
    this.#world = world
    this.#name = name
    this.#engine = engine
    this.#random = random
    const { warm } = engine.executor
    const update = warm.update.bind(warm)
    const load = warm.load.bind(warm)
    warm.update = (summaries, nowMs) => {
      this.#check()
      if (summaries !== null) this.#summaries = Array.from(summaries, ([, { value }]) => decodeModule(value))
      update(summaries, nowMs)
    }
    warm.load = (module, value) => {
      const whole = value === null ? null : decodeModule(value)
      this.#loaded.set(module, this.#summaries.some(({ hash }) => hash === whole?.hash) ? whole : null)
      load(module, value)
    }
  }

  /** Runs a background job, which can stall or kill the parser. */
  parse(job: ParseJob, done: (outcome: ParseOutcome | null) => void): void {
    const { isStorm, schedule, witness } = this.#world
    const stalls = isStorm && this.#random.chance(0.1)
    const dies = isStorm && this.#random.chance(0.05)
    const leads = () => this.#engine.core?.role === 'leader'
    const wasLeader = leads()
    this.#hasParserDied ||= dies
    schedule.after(this.#random.between(1, stalls ? 3_000 : 50), () => {
      if (dies) witness.record('parser died in the background')
      if (!wasLeader && leads()) witness.record('node elected while it prepared programs')
      done(dies ? null : outcomeOf(job))
    })
  }

  #check(): void {
    const { warm } = this.#engine.executor
    if (warm.isPreparing || this.#hasParserDied) return
    let bytes = 0
    for (const { name, hash } of this.#summaries) {
      const module = this.#loaded.get(name)
      if (module === null) return
      if (module?.hash !== hash) return this.#fail(`has not read the current version of ${name}`)
      for (const index of module.programs.keys()) {
        const program = warm.get(programText(module, index, Number.POSITIVE_INFINITY) ?? '')
        if (program === undefined) return this.#fail(`has not prepared a program of ${name}`)
        bytes += moduleProgramBytes(program)
      }
    }
    if (warm.bytes !== bytes) this.#fail(`keeps ${warm.bytes} bytes of programs instead of ${bytes}`)
    if (bytes > 0 && this.#engine.core?.role === 'follower') this.#world.witness.record('follower prepared programs')
  }

  #fail(what: string): void {
    this.#world.checkSoon(() => {
      throw new Failure('modules', `${this.#name} ${what}`)
    })
  }
}
