import { type Shape, shapeOfTree } from './compile/shape.ts'
import { withSourcePositions } from './diagnostics/blame.ts'
import { TokenError } from './errors.ts'
import { Lru } from './lru.ts'
import { type ParseJob, type ParseOutcome, parseShape, parseStatements, treeOf } from './parse/parse.ts'
import { type Scanned, scanProgram } from './parse/scan.ts'
import { BoundProgram, type Program } from './program.ts'

/** The contents of the cache, and its hits and misses since it was created. */
export interface CacheStats {
  /** Programs whose exact text was cached. */
  readonly textHits: number
  /** Programs whose shape was cached, so that only their literals were new. Includes shapes known to be invalid. */
  readonly shapeHits: number
  /** Programs that had to be parsed. */
  readonly misses: number
  /** The number of cached shapes. */
  readonly shapes: number
  /** The estimated memory of everything in the cache. */
  readonly bytes: number
}

/**
 * A cache of compiled programs, keyed by shape: the program's text with its literals replaced by placeholders. Scanning
 * a text takes microseconds. Parsing takes milliseconds and is needed only for a new shape. A repeated text is not even
 * scanned.
 *
 * Shapes are compared in full rather than by hash, because a hash collision would run the wrong program.
 */
export class ProgramCache {
  readonly #shapes: Lru<KnownShape>
  /**
   * Cached errors of invalid shapes. Finding an error takes a full parse, and clients often resend invalid programs.
   */
  readonly #faults: Lru<ShapeFault>
  readonly #texts: Lru<Program>
  #textHits = 0
  #shapeHits = 0
  #misses = 0

  /** `bytesMax` limits the estimated memory of the cache. */
  constructor(bytesMax: number) {
    this.#shapes = new Lru(bytesMax * SHAPES_SHARE)
    this.#texts = new Lru(bytesMax * TEXTS_SHARE)
    this.#faults = new Lru(bytesMax * (1 - SHAPES_SHARE - TEXTS_SHARE))
  }

  get stats(): CacheStats {
    return {
      textHits: this.#textHits,
      shapeHits: this.#shapeHits,
      misses: this.#misses,
      shapes: this.#shapes.size,
      bytes: this.#shapes.bytes + this.#texts.bytes + this.#faults.bytes,
    }
  }

  /** Compiles a program. Parses it on this thread if necessary, however long that takes. Throws a LanguageError. */
  compile(text: string): Program {
    return this.#known(text) ?? withSourcePositions(text, true, () => this.#fromScan(text, scanProgram(text)))
  }

  /**
   * Returns the program; or, if its shape is new and so large that parsing would block the event loop, a job for
   * `parseShape` on another thread. Throws a LanguageError.
   */
  prepare(text: string): Program | ParseJob {
    const known = this.#known(text)
    if (known !== undefined) return known
    return withSourcePositions(text, true, () => {
      const scanned = scanProgram(text)
      const { shape, tokens, nesting } = scanned
      const isNew = this.#shapes.get(shape) === undefined && this.#faults.get(shape) === undefined
      const isShallow = nesting <= NESTING_HERE_MAX
      if (!isNew || (isShallow && tokens <= SMALL_TOKENS_MAX)) return this.#fromScan(text, scanned)
      const budget = PARSED_TOKENS_HERE_MAX - tokens / COPIED_PER_PARSED_TOKEN
      const outcome = isShallow && budget > 0 ? parseStatements(shape, budget) : null
      return outcome === null ? { type: 'parse', shape } : this.#fromScan(text, scanned, outcome)
    })
  }

  /** Compiles a program whose shape was parsed on another thread, and caches the outcome. Throws a LanguageError. */
  finish(text: string, job: ParseJob, outcome: ParseOutcome): Program {
    return withSourcePositions(text, true, () => {
      const scanned = scanProgram(text)
      if (scanned.shape !== job.shape) throw new Error('a text was finished with the tree of another shape')
      return this.#fromScan(text, scanned, outcome)
    })
  }

  #known(text: string): Program | undefined {
    const program = this.#texts.get(text)
    if (program !== undefined) this.#textHits += 1
    return program
  }

  /** `outcome` is the parse result, if the shape has already been parsed. Throws a TokenError. */
  #fromScan(text: string, scanned: Scanned, outcome?: ParseOutcome): Program {
    const known = this.#shapes.get(scanned.shape)
    if (known !== undefined) {
      this.#shapeHits += 1
      return this.#bind(text, known, scanned)
    }
    const fault = this.#faults.get(scanned.shape)
    if (fault !== undefined) {
      this.#shapeHits += 1
      throw new TokenError(fault.code, fault.message, fault.at)
    }
    this.#misses += 1
    return this.#bind(text, this.#learn(scanned.shape, outcome), scanned)
  }

  /** Compiles a new shape and caches either the result or the error. Throws a TokenError. */
  #learn(key: string, outcome = parseShape({ type: 'parse', shape: key })): KnownShape {
    try {
      const known: KnownShape = { key, shape: shapeOfTree(treeOf(outcome)), lastText: null }
      const bytesPerUnit = known.shape.entry === undefined ? SHAPE_BYTES_PER_UNIT : MODULE_BYTES_PER_UNIT
      this.#shapes.add(key, known, SHAPE_BYTES + key.length * bytesPerUnit)
      return known
    } catch (error) {
      if (error instanceof TokenError) {
        const { code, message, at } = error
        this.#faults.add(key, { code, message, at }, FAULT_BYTES + key.length + 2 * message.length)
      }
      throw error
    }
  }

  /**
   * Binds a text's literals to its shape. A module's text is cached immediately. Any other text is cached only when it
   * occurs twice in a row, because most texts with literals never recur.
   */
  #bind(text: string, known: KnownShape, { literals }: Scanned): Program {
    const program = new BoundProgram(text, known.key, known.shape, literals)
    if (known.lastText === text || program.name !== undefined)
      this.#texts.add(text, program, TEXT_BYTES + text.length * TEXT_BYTES_PER_UNIT)
    else if (text.length <= 2 * known.key.length + LAST_TEXT_UNITS) known.lastText = text
    return program
  }
}

/** Estimates the memory of a module's compiled program, including its shape and its text. */
export function moduleProgramBytes({ shapeKey, text }: Program): number {
  return SHAPE_BYTES + shapeKey.length * MODULE_BYTES_PER_UNIT + TEXT_BYTES + text.length * TEXT_BYTES_PER_UNIT
}

interface KnownShape {
  /** The shape's text. Its programs share this string, whose hash has already been computed. */
  readonly key: string
  readonly shape: Shape
  /** The last text with this shape that was not cached; null if it was too long. */
  lastText: string | null
}

/** A shape's error does not depend on literals, so it applies to every text with that shape. */
type ShapeFault = Pick<TokenError, 'code' | 'message' | 'at'>

// These thresholds keep `prepare` below about 50 ms, even in a new process, where the parser is several times slower
// until it warms up. If a leader blocks for 150 ms, its followers suspect that it has failed.

/** A program of up to this many tokens is parsed immediately even if it is invalid, which takes two or three passes. */
const SMALL_TOKENS_MAX = 50
/** A valid program is parsed immediately if its distinct statements have up to this many tokens. */
const PARSED_TOKENS_HERE_MAX = 150
/** Copying and compiling this many tokens of repeated statements takes as long as parsing one token. */
const COPIED_PER_PARSED_TOKEN = 32
/** More deeply nested programs are parsed on another thread, because the parser backtracks on nested brackets. */
const NESTING_HERE_MAX = 12

/** Shares of the cache's memory. The rest is for errors. */
const SHAPES_SHARE = 0.75
const TEXTS_SHARE = 0.2

/** A shape's last text is retained if its length is at most twice the shape's length plus this amount. */
const LAST_TEXT_UNITS = 512

/**
 * The estimated memory use of a shape. Its closures and its last text both grow with its length. The numbers were
 * measured with dense and sparse programs and err on the high side.
 */
const SHAPE_BYTES = 2_048
const SHAPE_BYTES_PER_UNIT = 96
/** A module keeps its syntax tree as well as its closures. */
const MODULE_BYTES_PER_UNIT = 2 * SHAPE_BYTES_PER_UNIT

/** Estimated memory of an error, without the shape and the message. */
const FAULT_BYTES = 256

/** Estimated memory of a text, with its literals and the facts about them. */
const TEXT_BYTES = 1_024
const TEXT_BYTES_PER_UNIT = 8
