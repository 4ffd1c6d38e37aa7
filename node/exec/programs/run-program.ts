import {
  LanguageError,
  type Program,
  type ProgramView,
  type RunOptions,
  type RunReport,
  type RunResult,
  type Value,
  valueBytes,
  type Written,
} from '../../../lang/index.ts'
import type { Position } from '../../../lang/source.ts'
import { reasonOf } from '../../../proto/util/reason.ts'
import { toEncoded } from '../../codec/encoded-value.ts'
import { withSubject } from '../../codec/result.ts'
import { queryBytes } from '../../history/index.ts'
import { LostEntryError, type ReadView, StoreError } from '../../store/index.ts'
import { Interrupted } from '../pending/metadata-cache.ts'
import { entryBytes } from '../pending/patch-size.ts'
import { type Failure, failed, type Request, type Result } from '../requests.ts'

/** The result of an execution whose writes are not applied yet. */
export interface Execution {
  readonly result: Result
  readonly writes: ReadonlyMap<string, Written>
  /** An upper bound on the encoded size of `writes`. */
  readonly bytes: number
  /** Deleted keys that owned more keys than one transaction can delete. Later transactions finish the cleanup. */
  readonly deferred?: ReadonlySet<string> | undefined
  readonly gaps?: RunResult['gaps']
  readonly report?: RunReport | undefined
  /** Where the program failed, if that was removed from `result`. */
  readonly redactedPosition?: Position | undefined
}

/** Wraps a result as an execution that wrote nothing. */
export function runWithoutWrites(result: Result, report?: RunReport): Execution {
  return { result, writes: NO_WRITES, bytes: 0, report }
}

/**
 * Runs a program against `view`. A commit has the revision `view.revision + 1`, or `view.revision` if the program wrote
 * nothing. Lists and maps are returned in encoded form, both in the result and in the writes.
 *
 * Program errors are returned as results. Only `StoreError` and `Interrupted` are thrown.
 */
export function run(
  program: Program,
  view: ProgramView,
  parameters: ReadonlyMap<string, Value>,
  options: RunOptions,
): Execution {
  let report: RunReport | undefined
  try {
    const outcome = program.tryRun(view, parameters, options)
    const ran = outcome.result
    report = outcome.report
    if (ran === null) throw outcome.error
    const value = toEncoded(ran.value)
    const reads = mapValues(ran.reads, toEncoded)
    if (ran.status === 'aborted') return runWithoutWrites(withRunNotes({ type: 'aborted', value, reads }, ran), report)
    const writes = mapValues(ran.writes, encodeWritten)
    let bytes = 0
    for (const [key, written] of writes) bytes += entryBytes(key, written.value, written.owner)
    const revision = writes.size > 0 ? view.revision + 1 : view.revision
    const result = withRunNotes({ type: 'committed', revision, reads, value, complete: true }, ran)
    return { result, writes, bytes, deferred: ran.deferred, gaps: ran.gaps, report }
  } catch (error) {
    if (error instanceof LostEntryError)
      return runWithoutWrites(lostRowFailure(error, options.guard === undefined), report)
    // Any other store failure is not a program result, because the program could succeed on another node.
    if (error instanceof StoreError || error instanceof Interrupted) throw error
    return runWithoutWrites(failureOf(error), report)
  }
}

/** Like `lostRowFailure`, for a failure that is not recorded. Another attempt may have run, or may still run. */
export function unrecordedLoss(error: LostEntryError, view: ReadView): Failure {
  return { ...lostRowFailure(error, !view.features.has('tokens')), outcome: 'unknown' }
}

/** The failure for a request that needs a lost row. A restricted caller must not learn the row's key. */
export function lostRowFailure({ message }: LostEntryError, mayNameKey: boolean): Failure {
  return failed('internal', mayNameKey ? message : 'a record that the request needs is damaged on every node')
}

function withRunNotes(result: Result, { notes }: RunResult): Result {
  return notes === undefined ? result : { ...result, notes }
}

function encodeWritten(written: Written): Written {
  const value = toEncoded(written.value)
  return value === written.value ? written : { ...written, value }
}

function mapValues<T>(map: ReadonlyMap<string, T>, change: (value: T) => T): ReadonlyMap<string, T> {
  if (map.size === 0) return map
  const changed = new Map<string, T>()
  for (const [key, value] of map) changed.set(key, change(value))
  return changed
}

/**
 * Returns a failure if a parameter is missing or unexpected, otherwise null. This lets the caller reject a bad request
 * without running it or recording a result in its session.
 */
export function parameterFailure(program: Program, given: ReadonlyMap<string, Value>): Failure | null {
  try {
    program.checkNames(given)
    return null
  } catch (error) {
    return failureOf(error)
  }
}

/**
 * Returns a failure if the arguments do not match a stored program's signature, otherwise null. The failure reveals
 * nothing about the program except its signature.
 */
export function argumentFailure(program: Program, given: ReadonlyMap<string, Value>): Failure | null {
  try {
    program.checkArguments(given)
    return null
  } catch (error) {
    return failureOf(error)
  }
}

/**
 * Converts an error to a failure. A `LanguageError` keeps its code and position. Any other error indicates a bug in
 * Decree. In both cases, the data is unchanged.
 */
export function failureOf(error: unknown): Failure {
  if (!(error instanceof LanguageError)) {
    return failed('internal', `the program could not be executed: ${reasonOf(error)}`)
  }
  const { code, message, position, subject, indexHash } = error
  const failure = withSubject(failed(code, message), subject, indexHash)
  return position === undefined ? failure : { ...failure, position }
}

/** Estimates the memory used by a result that is waiting to be sent. */
export function responseBytes(result: Result): number {
  const logged = result.logs?.reduce((sum, { text }) => sum + Buffer.byteLength(text), 0) ?? 0
  if (result.type === 'failed') return logged
  if (result.type === 'committed' && result.rows !== undefined) return result.rows.bytes
  let bytes = logged + Math.min(valueBytes(result.value), DEEP_BYTES)
  for (const [key, value] of result.reads) bytes += key.length + Math.min(valueBytes(value), DEEP_BYTES)
  return bytes
}

/** Estimates the memory used by a queued request. */
export function requestBytes(request: Request): number {
  const { kind } = request
  if (kind.type === 'rows') return queryBytes(kind.query)
  if (!('parameters' in kind)) return REQUEST_BYTES
  let bytes = REQUEST_BYTES + (kind.type === 'call' ? kind.name : kind.text).length
  for (const [name, value] of kind.parameters) bytes += name.length + Math.min(valueBytes(value), DEEP_BYTES)
  return bytes
}

const NO_WRITES: ReadonlyMap<string, Written> = new Map()

const REQUEST_BYTES = 256

/** Assumed size of a value that is nested too deeply to be measured. */
const DEEP_BYTES = 3 * 1024 * 1024
