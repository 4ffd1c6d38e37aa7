import {
  type CacheStats,
  type ParseJob,
  type ParseOutcome,
  type Program,
  ProgramCache,
  parseShape,
} from '../../lang/index.ts'
import type { Programs, Request } from '../../node/exec/index.ts'

// Compilation is deterministic, so we save time by sharing compiled programs across all simulated nodes and runs.
// `NodePrograms` simulates each node's cache misses.

/** Maps each program's text to the result of calling `prepare` on an empty `ProgramCache`. */
const PREPARED = new Map<string, Program | ParseJob>()
const OUTCOMES = new Map<string, ParseOutcome>()
const FINISHED = new Map<string, Program>()

/** The capacity of the throwaway `ProgramCache` that compiles each program. It only has to hold one program. */
const CACHE_BYTES = 64 * 1024 * 1024

/**
 * How many program shapes a node's cache holds. A shape is a program's text without its literal values. The limit is
 * low so that some shapes are evicted and parsed again.
 */
const CACHED_SHAPES_MAX = 3

/** Returns the result that the parser thread would produce for `job`. */
export function outcomeOf(job: ParseJob): ParseOutcome {
  return getOrCompute(OUTCOMES, job.shape, () => parseShape(job))
}

export function isReadOnly(kind: Request['kind']): boolean {
  if (kind.type === 'program') return !canWrite(kind.text)
  return kind.type === 'call' ? kind.mode === 'readonly' : kind.type === 'rows'
}

/** Whether the program can write. Returns false for an invalid program. */
export function canWrite(text: string): boolean {
  try {
    const prepared = prepare(text)
    return ('shape' in prepared ? finish(text, prepared, outcomeOf(prepared)) : prepared).canWrite
  } catch {
    return false
  }
}

/** The cache of compiled programs in one server process. */
export class NodePrograms implements Programs {
  readonly stats: CacheStats = { textHits: 0, shapeHits: 0, misses: 0, shapes: 0, bytes: 0 }
  readonly #shapes: string[] = []

  prepare(text: string): Program | ParseJob {
    const prepared = prepare(text)
    if (!('shape' in prepared) || !this.#shapes.includes(prepared.shape)) return prepared
    return finish(text, prepared, outcomeOf(prepared))
  }

  finish(text: string, job: ParseJob, outcome: ParseOutcome): Program {
    const program = finish(text, job, outcome)
    if (!this.#shapes.includes(job.shape)) this.#shapes.push(job.shape)
    if (this.#shapes.length > CACHED_SHAPES_MAX) this.#shapes.shift()
    return program
  }
}

function prepare(text: string): Program | ParseJob {
  return getOrCompute(PREPARED, text, () => new ProgramCache(CACHE_BYTES).prepare(text))
}

function finish(text: string, job: ParseJob, outcome: ParseOutcome): Program {
  return getOrCompute(FINISHED, text, () => new ProgramCache(CACHE_BYTES).finish(text, job, outcome))
}

function getOrCompute<T>(all: Map<string, T>, key: string, make: () => T): T {
  let value = all.get(key)
  if (value === undefined) {
    value = make()
    all.set(key, value)
  }
  return value
}
