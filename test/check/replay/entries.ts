import { LanguageError, type Program, type ProgramView } from '../../../lang/index.ts'
import type { Operation } from '../history.ts'
import { type Entry, type Group, isCertain } from './entry.ts'
import { type Floor, floorsOf } from './order.ts'
import { reachOf } from './reach.ts'
import { writesOf } from './run.ts'
import { fromJson } from './values.ts'

/** A compiler for program text. `compile` throws a `LanguageError` if the program is invalid. */
export interface Programs {
  compile(text: string): Program
}

export interface Entries {
  /** The committed programs, grouped and sorted by revision. */
  readonly groups: readonly Group[]
  /** Programs with an unknown outcome. Each may have written at any revision, or not at all. */
  readonly unknown: readonly Entry[]
  readonly aborted: readonly Entry[]
  /** Committed operations that cannot be replayed, with the reason. */
  readonly opaque: readonly { readonly operation: Operation; readonly why: string }[]
}

/**
 * Classifies operations for replay according to their outcome. Rejected operations are left out, because Decree
 * guarantees that they have no effect.
 */
export function entriesOf(operations: readonly Operation[], programs: Programs): Entries {
  const byRevision = new Map<number, Entry[]>()
  const unknown: Entry[] = []
  const aborted: Entry[] = []
  const opaque: { operation: Operation; why: string }[] = []
  const floors = floorsOf(operations)
  for (const operation of operations) {
    const { outcome, index, answer } = operation
    if (outcome === 'refused') continue
    const entry = prepare(operation, floors[index] ?? NO_FLOOR, programs)
    if (typeof entry === 'string') {
      if (outcome === 'committed' && mayHaveWritten(operation)) opaque.push({ operation, why: entry })
    } else if (outcome === 'aborted') aborted.push(entry)
    else if (outcome === 'unknown') {
      if (entry.program.canWrite) unknown.push(entry)
    } else if (entry.reach.isRandom) opaque.push({ operation, why: 'uses the time or a random number' })
    else if (answer.revision === undefined) opaque.push({ operation, why: 'reports no revision' })
    else {
      const group = byRevision.get(answer.revision)
      if (group === undefined) byRevision.set(answer.revision, [entry])
      else group.push(entry)
    }
  }
  return { groups: groupsOf(byRevision), unknown, aborted, opaque }
}

/** Whether an operation may have written anything. Always true for a program, because we do not replay it here. */
export function mayHaveWritten({ program, ops }: Operation): boolean {
  return (
    program !== null || ops.some((op) => op[0] === 'append' || op[0] === 'w' || (op[0] === 'cas' && op[3] !== false))
  )
}

/** Compiles an operation's program for replay. If the operation cannot be replayed, returns the reason as a string. */
function prepare(operation: Operation, floor: Floor, programs: Programs): Entry | string {
  const { program: asked } = operation
  if (asked === null) return 'has no program'
  try {
    const program = programs.compile(asked.text)
    const parameters = new Map(Object.entries(asked.parameters).map(([name, value]) => [name, fromJson(value)]))
    return { operation, program, parameters, reach: reachOf(asked.text, asked.parameters), floor }
  } catch (error) {
    if (error instanceof LanguageError) return `does not compile (${error.code})`
    throw error
  }
}

function groupsOf(byRevision: ReadonlyMap<number, readonly Entry[]>): readonly Group[] {
  let firstFree = 1
  const sorted = [...byRevision].sort(([a], [b]) => a - b)
  return sorted.map(([revision, entries]) => {
    const writers: Entry[] = []
    const uncertain: Entry[] = []
    const readers: Entry[] = []
    for (const entry of entries) {
      if (!entry.program.canWrite) readers.push(entry)
      else if (!isCertain(entry)) uncertain.push(entry)
      else if (writesOf(entry, viewFromReads(entry)).size > 0) writers.push(entry)
      // We found no writes, but we cannot be certain that there were none. The check above misses deletions of keys
      // that the program never read.
      else uncertain.push(entry)
    }
    const group = { revision, writers, uncertain, readers, firstFree, lastFree: revision - Math.min(writers.length, 1) }
    firstFree = revision + 1
    return group
  })
}

/** Builds a view of the store that contains only the values that the program reported reading. */
function viewFromReads({ operation }: Entry): ProgramView {
  const reads = operation.answer.reads ?? {}
  return {
    revision: 0,
    get: (key) =>
      Object.hasOwn(reads, key) ? { value: fromJson(reads[key] ?? null), version: 0, revision: 0 } : undefined,
    scan: () => [],
  }
}

const NO_FLOOR: Floor = { revision: 0, by: null }
