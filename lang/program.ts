import { bind } from './compile/bind.ts'
import { ABORTED } from './compile/calls.ts'
import { type Shape, shapeFactoryOf } from './compile/shape.ts'
import { languageError, tokenLines, tokenPosition, withSourcePositions } from './diagnostics/blame.ts'
import { type Note, notesOf } from './diagnostics/notes.ts'
import { exceeded, type LanguageError, TokenError } from './errors.ts'
import { describeGap } from './indexes/gaps.ts'
import { limits } from './limits.ts'
import { parseShape, treeOf } from './parse/parse.ts'
import { scanProgram } from './parse/scan.ts'
import { Frame } from './runtime/frame.ts'
import { checkKnownKeys, fixedKeys } from './runtime/guard.ts'
import { checkNames, checkParameters } from './runtime/parameters.ts'
import type { Profile, Profiler } from './runtime/profiler.ts'
import type { ProgramView, RunOptions, RunOutcome, RunReport, RunResult } from './runtime/run.ts'
import { valueBytes } from './size.ts'
import { comparePositions, type Line } from './source.ts'
import type { Value } from './value.ts'

/** A compiled program. It is stateless, so it can run any number of times. */
export interface Program {
  readonly text: string
  /** The qualified name of a module's program, such as `bank.transfer`. Undefined for a program outside a module. */
  readonly name?: string | undefined
  /** An opaque identifier shared by all programs that differ only in literals, comments and spacing. */
  readonly shapeKey: string
  /** False if the program can never write, regardless of the stored data and the parameters. */
  readonly canWrite: boolean
  /** Whether the program uses `ttl` or `expires`. */
  readonly usesExpiry: boolean
  /** The names of the parameters that the program uses, without `$`. */
  readonly parameters: ReadonlySet<string>
  /** Warnings about probable mistakes in the program. */
  readonly notes: readonly Note[]
  /**
   * Checks for missing and unexpected parameters without running the program. On a mismatch, throws the same
   * LanguageError that `run` would.
   */
  checkNames(parameters: ReadonlyMap<string, Value>): void
  /**
   * Like `checkNames`, but also validates each parameter's value. If the program is defined in a module, the values
   * must match the declared parameter types. The outcome does not depend on the database state.
   */
  checkArguments(parameters: ReadonlyMap<string, Value>): void
  /**
   * Returns the keys that are known before execution, so that the caller can prefetch them. The list is only a hint:
   * the program may skip some of these keys, and may compute other keys at run time.
   */
  knownKeys(parameters: ReadonlyMap<string, Value>): readonly string[]
  /**
   * Runs the program against the state in `view`. Parameter names are given without the `$`. Throws a LanguageError if
   * the program fails or its parameters are invalid, in which case nothing is written.
   */
  run(view: ProgramView, parameters: ReadonlyMap<string, Value>, options?: RunOptions): RunResult
  /** Like `run`, but returns any error instead of throwing it, and also reports the cost and the output of `log`. */
  tryRun(view: ProgramView, parameters: ReadonlyMap<string, Value>, options?: RunOptions): RunOutcome
  /** If a valid text differs from the program's only in spacing and comments, returns its program without parsing it. */
  withText?(text: string): Program | undefined
}

/** Compiles a program. Throws a LanguageError if the source is invalid. */
export function compile(text: string): Program {
  return withSourcePositions(text, true, () => {
    const { shape, literals } = scanProgram(text)
    const tree = treeOf(parseShape({ type: 'parse', shape }))
    return new BoundProgram(text, shape, shapeFactoryOf(tree)(literals), literals)
  })
}

/** A runnable program. It combines compiled code (a `Shape`) with the literal values from one source text. */
export class BoundProgram implements Program {
  readonly text: string
  readonly name: string | undefined
  readonly shapeKey: string
  readonly canWrite: boolean
  readonly usesExpiry: boolean
  readonly parameters: ReadonlySet<string>
  readonly #compiled: Shape
  readonly #literals: readonly Value[]
  #notes: readonly Note[] | undefined
  /**
   * Caches the results of `#runNote` by token index and message. Without the cache, every run that triggers a warning
   * would rescan the source to find the line and column.
   */
  #runNotes: Map<string, readonly Note[]> | undefined
  #lines: readonly Line[] | undefined

  /**
   * Binds the literals from `text` to the compiled code. Throws a TokenError if a literal is invalid where it is used.
   */
  constructor(text: string, shapeKey: string, compiled: Shape, literals: readonly Value[]) {
    const { facts } = compiled
    bind(facts, literals)
    this.name = compiled.entry?.name
    this.shapeKey = shapeKey
    this.canWrite = facts.canWrite
    this.usesExpiry = facts.usesExpiry
    this.parameters = facts.parameterNames
    this.text = text
    this.#compiled = compiled
    this.#literals = literals
  }

  withText(text: string): Program | undefined {
    const { shape, literals } = scanProgram(text)
    const isSame = shape === this.shapeKey && literals.every((literal, slot) => literal === this.#literals[slot])
    return isSame ? new BoundProgram(text, this.shapeKey, this.#compiled, literals) : undefined
  }

  get notes(): readonly Note[] {
    this.#notes ??= notesOf(this.text, this.#compiled.facts.lints, this.#literals)
    return this.#notes
  }

  checkNames(parameters: ReadonlyMap<string, Value>): void {
    this.#withErrorContext(() => this.#checkNames(parameters))
  }

  checkArguments(parameters: ReadonlyMap<string, Value>): void {
    const { facts, entry } = this.#compiled
    this.#withErrorContext(() => {
      this.#checkNames(parameters)
      const checked = checkParameters(parameters, facts)
      let cost = 0
      entry?.checkTypes(checked, (units) => {
        cost += units
        if (cost > limits.costMax) throw exceeded('costMax', 'the cost of checking the arguments', cost, undefined)
      })
    })
  }

  knownKeys(parameters: ReadonlyMap<string, Value>): readonly string[] {
    const { facts, entry } = this.#compiled
    return entry?.knownKeys(parameters, this.#literals) ?? fixedKeys(facts, this.#literals, parameters)
  }

  run(view: ProgramView, parameters: ReadonlyMap<string, Value>, options: RunOptions = {}): RunResult {
    const outcome = this.tryRun(view, parameters, options)
    if (outcome.result === null) throw outcome.error
    return outcome.result
  }

  tryRun(view: ProgramView, parameters: ReadonlyMap<string, Value>, options: RunOptions = {}): RunOutcome {
    const { facts } = this.#compiled
    let frame: Frame | undefined
    try {
      this.#checkNames(parameters)
      const checked = checkParameters(parameters, facts)
      if (options.guard !== undefined) checkKnownKeys(options.guard, facts, this.#literals, checked)
      frame = new Frame(facts, this.#literals, checked, view, options, false)
      try {
        return { result: this.#execute(frame, options), report: this.#report(frame) }
      } catch (error) {
        const isBeyondLimit = error instanceof TokenError && error.code === 'limit_exceeded'
        if (!isBeyondLimit || !frame.isCostElastic) throw error
        frame = new Frame(facts, this.#literals, checked, view, options, true)
        return { result: this.#execute(frame, options), report: this.#report(frame) }
      }
    } catch (thrown) {
      const error = thrown instanceof TokenError ? this.#toLanguageError(thrown) : thrown
      return { result: null, error, report: frame && this.#report(frame) }
    }
  }

  #checkNames(parameters: ReadonlyMap<string, Value>): void {
    const { facts, entry } = this.#compiled
    if (entry === undefined) checkNames(parameters, facts)
    else entry.checkNames(parameters)
  }

  /**
   * Calls `act`. If it throws a TokenError, rethrows the error with the source position and the program's name added.
   */
  #withErrorContext<T>(act: () => T): T {
    try {
      return act()
    } catch (error) {
      throw error instanceof TokenError ? this.#toLanguageError(error) : error
    }
  }

  #toLanguageError(error: TokenError): LanguageError {
    error.message = this.#compiled.entry?.prefixWithName(error, this.text) ?? error.message
    return languageError(error, this.text, false)
  }

  /**
   * Converts a run-time warning into a `Note` with a line and column, and returns it in a one-element list. Returns an
   * empty list if the compiler has already warned about the same position.
   */
  #runNote(at: number, sentence: string): readonly Note[] {
    this.#runNotes ??= new Map()
    const id = `${at} ${sentence}`
    const known = this.#runNotes.get(id)
    if (known !== undefined) return known
    const { message, position } = this.#toLanguageError(new TokenError('invalid_argument', sentence, at))
    const isSame = (note: Note) => position !== undefined && comparePositions(note.position, position) === 0
    const notes = position === undefined || this.notes.some(isSame) ? [] : [{ message, position }]
    this.#runNotes.set(id, notes)
    return notes
  }

  #execute(frame: Frame, options: RunOptions): RunResult {
    this.#perform(frame)
    const result = this.#result(frame, options.omitsReads === true || frame.isStrict ? NO_READS : this.#reads(frame))
    const gaps = frame.hasAborted ? undefined : frame.transaction.gaps
    if (frame.notes.found === undefined && gaps === undefined) return result
    const notes = [
      ...[...(frame.notes.found ?? [])].flatMap(([at, sentence]) => this.#runNote(at, sentence)),
      ...(gaps ?? [])
        .flatMap((gap) => this.#runNote(gap.at, describeGap(gap)))
        .map((note) => ({ ...note, isIndexGap: true })),
    ]
    return { ...result, ...(notes.length > 0 && { notes }), ...(gaps && { gaps }) }
  }

  #report(frame: Frame): RunReport {
    return {
      usage: frame,
      logs: frame.logs?.map(({ at, text }) => ({ ...this.#lineOf(at), text })),
      profile: frame.profiler && this.#profileOf(frame.profiler),
      findAbort: frame.hasAborted ? () => tokenPosition(this.text, frame.at) : undefined,
    }
  }

  #profileOf(profiler: Profiler): Profile {
    const [firstParameter = 0] = this.#compiled.facts.parameters.values()
    return profiler.finish((at) => this.#lineOf(at ?? firstParameter))
  }

  #perform(frame: Frame): void {
    try {
      this.#compiled.perform(frame)
    } catch (error) {
      if (error !== ABORTED) throw error
    }
  }

  #lineOf(at: number): Line {
    this.#lines ??= tokenLines(this.text)
    return this.#lines[at] ?? { line: 1 }
  }

  #reads(frame: Frame): RunResult['reads'] {
    const { literalReads, parameterReads } = this.#compiled.facts
    // The casts are safe, because these literals and parameters have already been validated as keys.
    for (const slot of literalReads) frame.transaction.addToReadSet(this.#literals[slot] as string)
    for (const name of parameterReads) frame.transaction.addToReadSet(frame.parameters.get(name) as string)
    const reads = new Map<string, Value>()
    for (const [key, before] of frame.transaction.readEntries()) reads.set(key, before.value)
    return reads
  }

  #result(frame: Frame, reads: RunResult['reads']): RunResult {
    const { hasAborted, value } = frame
    const { writes, deferred } = frame.transaction
    const status = hasAborted ? 'aborted' : 'committed'
    let bytes = frame.resultBytes
    for (const [key, read] of reads) bytes += Buffer.byteLength(key) + valueBytes(read) + READ_BYTES
    if (bytes > limits.resultBytesMax) throw exceeded('resultBytesMax', `a result of ${bytes} bytes`, bytes, undefined)
    if (hasAborted) return { reads, status, value, writes: NO_WRITES }
    return deferred === undefined ? { reads, status, value, writes } : { reads, status, value, writes, deferred }
  }
}

const NO_READS: RunResult['reads'] = new Map()
const NO_WRITES: RunResult['writes'] = new Map()

/**
 * The protobuf overhead (tags and length prefixes) of each key-value pair in a result's `reads`. It counts towards the
 * result's size limit.
 */
const READ_BYTES = 18
