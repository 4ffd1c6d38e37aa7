import {
  limits,
  moduleProgramBytes,
  type ParseJob,
  type ParseOutcome,
  type Program,
  type Value,
} from '../../../lang/index.ts'
import type { StoredModule } from '../../../proto/gen/decree/v1/store.ts'
import { TimeBudget, type WorkClock } from '../../../proto/util/time-budget.ts'
import { programText } from '../../../proto/wire/packed-module.ts'
import { decodeIfValid, FULL_MODULE_PREFIX, SUMMARY_PREFIX } from '../../codec/modules.ts'
import type { Compiler } from './compiler.ts'

/** The main thread's time for one call of `advance`. */
const ADVANCE_MS_MAX = 2
/** At most this many stored modules, and as many staged ones, are held in decoded form. */
const DECODED_MAX = 8
/** A staged module is dropped this long after the latest request for it. Clients ask at least twice a second. */
const STAGED_MS = 2_000

/** The compiled programs of a module, and the progress towards its latest version. */
interface WarmModule {
  /** By name. A program of an earlier version stays until its turn, because it can often be reused. */
  readonly programs: Map<string, Program>
  work: 'unread' | { readonly module: StoredModule; next: number } | 'done'
  /** Whether a program was left out for lack of memory. */
  isPartial?: boolean
}

/**
 * Compiles the stored programs before they are called, and keeps them for as long as they are deployed. Programs are
 * found by their text, so an outdated or missing one costs time, but cannot change a result.
 *
 * The engine calls `update` periodically, and `load` for the `unread` modules. `Preparation` calls `advance`.
 */
export class WarmPrograms {
  readonly #compiler: Compiler
  readonly #bytesMax: number
  readonly #budget: TimeBudget
  /** By name. */
  readonly #stored = new Map<string, WarmModule & { revision: number; hash: string }>()
  /** The modules that are about to be deployed, by hash. */
  readonly #staged = new Map<string, WarmModule & { untilMs: number }>()
  readonly #byText = new Map<string, { readonly program: Program; holders: number }>()
  #bytes = 0
  #hasWork = false
  #isCold = true

  /** `compiler` should not use the cache of the clients' programs, which a large module would flush. */
  constructor(compiler: Compiler, bytesMax: number, clock?: WorkClock) {
    this.#compiler = compiler
    this.#bytesMax = bytesMax
    this.#budget = new TimeBudget(ADVANCE_MS_MAX, clock)
  }

  get(text: string): Program | undefined {
    return this.#byText.get(text)?.program
  }

  /** The estimated memory use. */
  get bytes(): number {
    return this.#bytes
  }

  /** Whether programs remain to be compiled, or a deployment is in progress. */
  get isPreparing(): boolean {
    return this.#hasWork || this.#staged.size > 0
  }

  /** Whether the modules that were stored at start-up have yet to be compiled. */
  get isCold(): boolean {
    return this.#isCold
  }

  /** The names of the modules that should be passed to `load` now. */
  get unread(): readonly string[] {
    if (!this.#hasWork) return []
    const unfinished = [...this.#stored].filter(([, { work }]) => work !== 'done')
    const unread = unfinished.flatMap(([name, { work }]) => (work === 'unread' ? name : []))
    return unread.slice(0, DECODED_MAX - (unfinished.length - unread.length))
  }

  /** Takes all entries under `SUMMARY_PREFIX`, or null if they cannot be read. */
  update(summaries: Iterable<readonly [string, { revision: number; value: Value }]> | null, nowMs: number): void {
    const removed = new Set(summaries && this.#stored.keys())
    const bytes = this.#bytes
    for (const [key, { revision, value }] of summaries ?? []) {
      const name = key.slice(SUMMARY_PREFIX.length)
      const known = this.#stored.get(name)
      removed.delete(name)
      const hash = known?.revision === revision ? undefined : decodeIfValid(key, value)?.hash
      if (hash === undefined) continue
      if (known !== undefined) known.work = 'done'
      this.#stored.set(name, { revision, hash, programs: known?.programs ?? new Map(), work: 'unread' })
    }
    for (const name of removed) this.#drop(this.#stored, name)
    const unfinished = () => [...this.#stored.values()].filter(({ work }) => work !== 'done')
    // A module that has just been deployed must first take over its staged programs.
    for (const [hash, { untilMs }] of this.#staged)
      if (untilMs < nowMs && !unfinished().some((each) => each.hash === hash)) this.#drop(this.#staged, hash)
    if (this.#bytes < bytes) for (const each of this.#stored.values()) if (each.isPartial) each.work = 'unread'
    this.#hasWork ||= unfinished().length > 0
    this.#isCold &&= this.#hasWork
  }

  /** Takes the value of a module's full entry, or null if it cannot be read. */
  load(name: string, value: Value): void {
    const warm = this.#stored.get(name)
    if (warm === undefined) return
    const module = decodeIfValid(FULL_MODULE_PREFIX + name, value)
    if (module?.hash !== warm.hash) {
      // Snapshots and restores deliver the summary first. Try again after the next update.
      warm.revision = -1
      warm.work = 'done'
      return
    }
    warm.work = { module, next: 0 }
    warm.isPartial = false
    const names = new Set(module.programs.map((program) => program.name))
    for (const old of warm.programs.keys()) if (!names.has(old)) this.#release(warm, old)
  }

  /** Starts or continues to compile a module before it is deployed. Returns whether that has finished. */
  stage(module: StoredModule, nowMs: number): boolean {
    const known = this.#staged.get(module.hash)
    if (known !== undefined) known.untilMs = nowMs + STAGED_MS
    else if ([...this.#staged.values()].filter(({ work }) => work !== 'done').length < DECODED_MAX) {
      this.#staged.set(module.hash, { programs: new Map(), work: { module, next: 0 }, untilMs: nowMs + STAGED_MS })
      this.#hasWork = true
    }
    return known?.work === 'done'
  }

  /** Compiles a few programs. If it returns a job, do not call it again before that job has finished. */
  advance(): BackgroundJob | null {
    if (!this.#hasWork) return null
    this.#budget.renew()
    for (const warm of [...this.#stored.values(), ...this.#staged.values()]) {
      const { work } = warm
      if (typeof work === 'string') continue
      while (work.next < work.module.programs.length) {
        const job = this.#compile(warm, work.module, work.next++)
        if (job !== null || this.#budget.charge()) return job
      }
      warm.work = 'done'
    }
    this.#hasWork = this.unread.length > 0
    this.#isCold &&= this.#hasWork || this.#stored.size === 0
    return null
  }

  /** A program that is invalid, or that kills the parser, is skipped. Its callers will receive the error. */
  #compile(warm: WarmModule, module: StoredModule, index: number): BackgroundJob | null {
    const name = module.programs[index]?.name ?? ''
    const text = programText(module, index, limits.programBytesMax) ?? ''
    const known = this.get(text)
    const earlier = this.#stored.get(module.name)?.programs.get(name)
    this.#release(warm, name)
    if (known === undefined && this.#bytes >= this.#bytesMax) {
      warm.isPartial = true
      return null
    }
    const prepared = known ?? this.#compiler.prepare(text)
    const result = ('shape' in prepared && earlier?.withText?.(text)) || prepared
    if (!('shape' in result)) {
      if (!('code' in result)) this.#hold(warm, name, result)
      return null
    }
    const { work } = warm
    const finish = (outcome: ParseOutcome | null): void => {
      if (outcome === null || warm.work !== work) return
      const program = this.#compiler.finish(text, result, outcome)
      if (!('code' in program)) this.#hold(warm, name, program)
    }
    return { job: { ...result, isBackground: true }, finish }
  }

  #hold({ programs }: WarmModule, name: string, program: Program): void {
    const shared = this.#byText.get(program.text) ?? { program, holders: 0 }
    if (shared.holders++ === 0) this.#bytes += moduleProgramBytes(program)
    this.#byText.set(program.text, shared)
    programs.set(name, shared.program)
  }

  #release({ programs }: WarmModule, name: string): void {
    const program = programs.get(name)
    const shared = program && this.#byText.get(program.text)
    programs.delete(name)
    if (shared === undefined || --shared.holders > 0) return
    this.#byText.delete(shared.program.text)
    this.#bytes -= moduleProgramBytes(shared.program)
  }

  #drop(modules: Map<string, WarmModule>, key: string): void {
    const warm = modules.get(key)
    if (warm === undefined) return
    for (const name of warm.programs.keys()) this.#release(warm, name)
    warm.work = 'done'
    modules.delete(key)
  }
}

/** A job for the parser thread that no request is waiting for. `outcome` is null if the parser died. */
export interface BackgroundJob {
  readonly job: ParseJob
  finish(outcome: ParseOutcome | null): void
}
