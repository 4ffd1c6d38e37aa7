import { Lru, limits, moduleProgramBytes, type ParseJob, type Program } from '../../../lang/index.ts'
import type { StoredModule } from '../../../proto/gen/decree/v1/store.ts'
import { programText } from '../../../proto/wire/packed-module.ts'
import { decodeModule, FULL_MODULE_PREFIX, SUMMARY_PREFIX } from '../../codec/modules.ts'
import type { Layers } from '../pending/layers.ts'
import { type Failure, failed, type NamedCall } from '../requests.ts'
import type { Compiler } from './compiler.ts'
import { Redactor } from './redaction.ts'

/** A module's metadata, and the revision at which the module was deployed. */
export interface Deployment extends StoredModule {
  readonly revision: number
}

/** The part of `LeaderState` that is needed to look up a stored program. */
interface State {
  readonly layers: Layers
  readonly modules: Map<string, Deployment>
}

/**
 * Thrown when a call needs a stored program that has not been parsed yet. The call has had no effect, and must be
 * executed again after the parser thread finishes `job`.
 */
export class NotParsed extends Error {
  readonly text: string
  readonly job: ParseJob

  constructor(text: string, job: ParseJob) {
    super('a stored program must be parsed first')
    this.text = text
    this.job = job
  }
}

/**
 * Finds stored programs by name, and compiles those that `WarmPrograms` lacks. Every call checks that the module is
 * unchanged, so the cache can safely outlive a leadership change.
 */
export class StoredPrograms {
  readonly redactor = new Redactor()
  readonly #compiler: Compiler
  readonly #cache: Lru<{ readonly revision: number; readonly hash: string; readonly program: Program }>
  /** A large module takes milliseconds to decode, and the first call of each of its programs needs it. */
  #lastWhole: Deployment | undefined

  /** `bytesMax` limits the cache's estimated memory use. */
  constructor(compiler: Compiler, bytesMax: number) {
    this.#compiler = compiler
    this.#cache = new Lru(bytesMax)
  }

  /**
   * Returns the most recently compiled version of a program. It may be outdated, so use it only to predict which keys a
   * call needs.
   */
  latest({ name }: NamedCall): Program | null {
    return this.#cache.get(name)?.program ?? null
  }

  /**
   * Returns the current version of a stored program, or null if the program is not deployed.
   *
   * Throws `NotParsed` if the program must be parsed first. The caller then retries, passing the parser's result as
   * `parsed`. If the program has changed in the meantime, `parsed` is ignored.
   */
  current(state: State, call: NamedCall, parsed: Program | null): Program | Failure | null {
    const deployment = deploymentOf(state, call.module)
    if (deployment === undefined) return null
    const { revision, hash } = deployment
    const cached = this.#cache.get(call.name)
    // The revision alone does not identify a deployment. If a proposed deployment is never chosen, another one can
    // reuse its revision. So compare the hash too.
    if (cached?.revision === revision && cached.hash === hash) return cached.program
    const index = deployment.programs.findIndex(({ name }) => `${call.module}.${name}` === call.name)
    if (index < 0) return null
    const whole = this.#wholeOf(state.layers, deployment)
    const text = whole && programText(whole, index, limits.programBytesMax)
    if (text === undefined)
      return failed('internal', `the module ${call.module} is incomplete; remove it and deploy it again`)
    const prepared = parsed?.text === text ? parsed : this.#compiler.prepare(text)
    // A deployment leaves most programs unchanged. For a large module, parsing them again would take many seconds.
    const program = ('shape' in prepared && cached?.program.withText?.(text)) || prepared
    if ('shape' in program) throw new NotParsed(text, program)
    if ('code' in program) return program
    this.#cache.delete(call.name)
    this.#cache.add(call.name, { revision, hash, program }, moduleProgramBytes(program))
    return program
  }

  #wholeOf(layers: Layers, { name, revision, hash }: Deployment): StoredModule | undefined {
    const last = this.#lastWhole
    if (last?.name === name && last.revision === revision && last.hash === hash) return last
    const value = layers.get(FULL_MODULE_PREFIX + name)?.value ?? null
    this.#lastWhole = value === null ? undefined : { ...decodeModule(value), revision }
    return this.#lastWhole
  }
}

function deploymentOf({ layers, modules }: State, name: string): Deployment | undefined {
  const known = modules.get(name)
  if (known !== undefined) return known
  const entry = layers.get(SUMMARY_PREFIX + name)
  if (entry === undefined || entry.value === null) return undefined
  const deployment = { ...decodeModule(entry.value), revision: entry.revision }
  modules.set(name, deployment)
  return deployment
}
