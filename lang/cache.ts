import { type Shape, type ShapeFactory, shapeFactoryOf } from './compile/shape.ts'
import { withSourcePositions } from './diagnostics/blame.ts'
import { TokenError } from './errors.ts'
import { Lru } from './lru.ts'
import { type ParseJob, type ParseOutcome, parseShape, parseStatements, treeOf } from './parse/parse.ts'
import { PREPARSED } from './parse/preparsed.ts'
import { type Scanned, scanProgram } from './parse/scan.ts'
import { BoundProgram, type Program } from './program.ts'

/** The cache's current size, and its hit and miss counts since it was created. */
export interface CacheStats {
  /** The number of lookups that found the exact program text. */
  readonly textHits: number
  /**
   * The number of lookups that found a cache entry for the program's shape (its text without the literal values).
   * Includes hits on cached compile errors.
   */
  readonly shapeHits: number
  /** The number of lookups that required parsing the program. */
  readonly misses: number
  /** The number of cached shapes. */
  readonly shapes: number
  /** The estimated memory usage of the whole cache. */
  readonly bytes: number
}

/**
 * A cache of compiled programs, keyed by shape: the program's text with its literals replaced by placeholders. For
 * example, `put "a" 1` and `put "b" 2` have the same shape. Tokenizing a program to find its shape takes microseconds.
 * Parsing takes milliseconds and is needed only for a new shape. A program that is resent verbatim is also cached by
 * its text, which skips the tokenizer too.
 *
 * Shapes are compared in full rather than by hash, because a hash collision would run the wrong program.
 */
export class ProgramCache {
  readonly #shapes: Lru<CachedShape>
  /**
   * Caches compile errors by program shape. Finding an error takes a full parse, and clients often resend invalid
   * programs.
   */
  readonly #errors: Lru<CachedError>
  readonly #texts: Lru<Program>
  #textHits = 0
  #shapeHits = 0
  #misses = 0

  /** `bytesMax` limits the cache's estimated memory usage. */
  constructor(bytesMax: number) {
    this.#shapes = new Lru(bytesMax * SHAPES_SHARE)
    this.#texts = new Lru(bytesMax * TEXTS_SHARE)
    this.#errors = new Lru(bytesMax * (1 - SHAPES_SHARE - TEXTS_SHARE))
  }

  get stats(): CacheStats {
    return {
      textHits: this.#textHits,
      shapeHits: this.#shapeHits,
      misses: this.#misses,
      shapes: this.#shapes.size,
      bytes: this.#shapes.bytes + this.#texts.bytes + this.#errors.bytes,
    }
  }

  /**
   * Compiles a program. On a cache miss, parses it on the current thread, however long that takes. Throws a
   * LanguageError if the program is invalid.
   */
  compile(text: string): Program {
    return (
      this.#lookUpText(text) ?? withSourcePositions(text, true, () => this.#compileScanned(text, scanProgram(text)))
    )
  }

  /**
   * Compiles a program if it is cached, built in or small. Otherwise, returns a parse job, because parsing a large
   * program would block the event loop. The caller must run the job with `parseShape` on another thread, and pass the
   * outcome to `finish`. Throws a LanguageError if the program is invalid.
   */
  prepare(text: string): Program | ParseJob {
    const known = this.#lookUpText(text)
    if (known !== undefined) return known
    return withSourcePositions(text, true, () => {
      const scanned = scanProgram(text)
      const { shape, tokens, nesting } = scanned
      const isNew = this.#shapes.get(shape) === undefined && this.#lookUpError(text, shape) === undefined
      const preparsed = isNew ? PREPARSED.get(shape) : undefined
      if (preparsed !== undefined) return this.#compileScanned(text, scanned, JSON.parse(preparsed))
      const mayInline = isNew && nesting <= INLINE_NESTING_MAX && !LONG_NAME.test(shape)
      if (!isNew || (mayInline && tokens <= SMALL_TOKENS_MAX)) return this.#compileScanned(text, scanned)
      const budget = INLINE_PARSED_TOKENS_MAX - tokens / COPIED_PER_PARSED_TOKEN
      const outcome = mayInline && budget > 0 ? parseStatements(shape, budget) : null
      return outcome === null ? { type: 'parse', shape } : this.#compileScanned(text, scanned, outcome)
    })
  }

  /**
   * Finishes compiling a program for which `prepare` returned a parse job, and caches the result. `outcome` is the
   * job's output. Throws a LanguageError if the program is invalid.
   */
  finish(text: string, job: ParseJob, outcome: ParseOutcome): Program {
    return withSourcePositions(text, true, () => {
      const scanned = scanProgram(text)
      if (scanned.shape !== job.shape) throw new Error('the parse job belongs to a different shape')
      return this.#compileScanned(text, scanned, outcome)
    })
  }

  #lookUpText(text: string): Program | undefined {
    const program = this.#texts.get(text)
    if (program !== undefined) this.#textHits += 1
    return program
  }

  /**
   * Compiles a tokenized program, reusing its cached shape if there is one. `outcome` is the parse result, if the
   * caller already has it. Throws a TokenError if the program is invalid.
   */
  #compileScanned(text: string, scanned: Scanned, outcome?: ParseOutcome): Program {
    const known = this.#shapes.get(scanned.shape)
    if (known !== undefined) {
      this.#shapeHits += 1
      return this.#bind(text, known, known.shapeFor(scanned.literals), scanned)
    }
    const fault = this.#lookUpError(text, scanned.shape)
    if (fault !== undefined) {
      this.#shapeHits += 1
      throw Object.assign(new TokenError(fault.code, fault.message, fault.at, fault.limit), { alsoAt: fault.alsoAt })
    }
    this.#misses += 1
    const [added, shape] = this.#addShape(text, scanned, outcome)
    return this.#bind(text, added, shape, scanned)
  }

  #lookUpError(text: string, shape: string): CachedError | undefined {
    const fault = this.#errors.get(shape)
    return fault?.onlyText === null || fault?.onlyText === text ? fault : undefined
  }

  /** Compiles and caches a new shape. If the shape is invalid, caches the TokenError and rethrows it. */
  #addShape(
    text: string,
    { shape: key, literals }: Scanned,
    outcome = parseShape({ type: 'parse', shape: key }),
  ): readonly [CachedShape, Shape] {
    const isModule = outcome.type === 'tree' && outcome.tree.type === 'module'
    try {
      const known: CachedShape = { key, shapeFor: shapeFactoryOf(treeOf(outcome)), lastText: null }
      const shape = known.shapeFor(literals)
      this.#shapes.add(key, known, SHAPE_BYTES + key.length * (isModule ? MODULE_BYTES_PER_UNIT : SHAPE_BYTES_PER_UNIT))
      return [known, shape]
    } catch (error) {
      if (error instanceof TokenError) this.#addError(key, error, isModule ? text : null)
      throw error
    }
  }

  #addError(key: string, { code, message, at, alsoAt, limit }: TokenError, onlyText: string | null): void {
    const bytes = CACHED_ERROR_BYTES + key.length + 2 * (message.length + (onlyText?.length ?? 0))
    this.#errors.delete(key)
    this.#errors.add(key, { code, message, at, alsoAt, limit, onlyText }, bytes)
  }

  /**
   * Creates a program by filling in a compiled shape with literal values.
   *
   * Most program texts are sent only once, so a text is not cached until it is repeated. Modules are cached on first
   * use.
   */
  #bind(text: string, known: CachedShape, shape: Shape, { literals }: Scanned): Program {
    const program = new BoundProgram(text, known.key, shape, literals)
    if (shape.dependsOnLiterals) this.#texts.add(text, program, moduleProgramBytes(program))
    else if (known.lastText === text || program.name !== undefined)
      this.#texts.add(text, program, TEXT_BYTES + text.length * TEXT_BYTES_PER_UNIT)
    else if (text.length <= 2 * known.key.length + LAST_TEXT_UNITS) known.lastText = text
    return program
  }
}

/** Estimates the memory usage of a compiled module, including its shape and its source text. */
export function moduleProgramBytes({ shapeKey, text }: Program): number {
  return SHAPE_BYTES + shapeKey.length * MODULE_BYTES_PER_UNIT + TEXT_BYTES + text.length * TEXT_BYTES_PER_UNIT
}

interface CachedShape {
  /** The shape's cache key. All programs with this shape share this string instance, so it is hashed only once. */
  readonly key: string
  readonly shapeFor: ShapeFactory
  /** The last program text with this shape, kept to detect repeats. Very long texts are not recorded. */
  lastText: string | null
}

interface CachedError extends Pick<TokenError, 'code' | 'message' | 'at' | 'alsoAt' | 'limit'> {
  /**
   * Null if the error applies to every text with the shape. A module's checks can depend on its literals, so their
   * errors apply only to the text that caused them.
   */
  readonly onlyText: string | null
}

// Parsing blocks the event loop, which delays the leader's heartbeats. Followers suspect a failure after 150 ms without
// a heartbeat. The limits below keep a `prepare` call to about 50 ms, even before the parser has warmed up.

/**
 * A program with at most this many tokens is cheap to parse on the current thread, even if it turns out to be invalid.
 * The limit is low because diagnosing an error takes two or three parser passes.
 */
const SMALL_TOKENS_MAX = 50
/**
 * The maximum number of tokens to parse on the current thread. Larger programs are parsed on another thread. Repeated
 * statements count as fewer tokens (see `COPIED_PER_PARSED_TOKEN`).
 */
const INLINE_PARSED_TOKENS_MAX = 150
/** Repeated statements are copied rather than parsed again. Copying is about this many times faster than parsing. */
const COPIED_PER_PARSED_TOKEN = 32
/** Programs nested deeper than this are parsed on another thread, because nested brackets make the parser backtrack. */
const INLINE_NESTING_MAX = 12
/** Programs with such a name are parsed on another thread, because the parser's time also grows with each character. */
const LONG_NAME = /\b\w{65}/

/**
 * The fraction of the cache's memory that is reserved for shapes. Program texts get `TEXTS_SHARE`, and cached errors
 * get the rest.
 */
const SHAPES_SHARE = 0.75
const TEXTS_SHARE = 0.2

/**
 * Limits the length of `CachedShape.lastText`, because large literals can make a text far longer than its shape. The
 * limit is `2 * key.length + LAST_TEXT_UNITS` code units.
 */
const LAST_TEXT_UNITS = 512

/**
 * The estimated memory usage of a cached shape: a fixed overhead, plus an amount per code unit of the cache key. The
 * estimate includes the compiled closures and `lastText`. Both numbers come from measuring programs in different coding
 * styles, and err on the high side.
 */
const SHAPE_BYTES = 2_048
const SHAPE_BYTES_PER_UNIT = 96
/**
 * A module needs twice as much memory as a plain program, because it retains its syntax tree as well as its compiled
 * closures.
 */
const MODULE_BYTES_PER_UNIT = 2 * SHAPE_BYTES_PER_UNIT

/** The estimated memory usage of a cached error, excluding its shape key, message and text. */
const CACHED_ERROR_BYTES = 256

/**
 * A cached program text is estimated to use `TEXT_BYTES`, plus `TEXT_BYTES_PER_UNIT` for each code unit. The estimate
 * includes its literals and the data derived from them.
 */
const TEXT_BYTES = 1_024
const TEXT_BYTES_PER_UNIT = 8
