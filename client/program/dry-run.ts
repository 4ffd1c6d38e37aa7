import type { Profile } from '../../lang/runtime/profiler.ts'
import { withOptionalFile } from '../../lang/source.ts'
import type { KeyChange } from '../../proto/gen/decree/v1/store.ts'
import { DRY_RUN_PREFIX, PROFILE_PREFIX } from '../../proto/wire/modules.ts'
import { decodeProfile, type LogLine, type Note, type Position } from '../errors.ts'
import type { ProgramResult } from '../session/call.ts'
import { decodeValue, type Value } from '../value.ts'
import { decodeResponse, withJson } from './result.ts'

/** Makes `run` or `call` return the program's writes instead of committing them. */
export interface DryRunOption {
  readonly dryRun: true
  /** Adds `profile` to the result, or to the error if the program exceeds its budget. Default: false. */
  readonly profile?: boolean | undefined
}

/** A key's value and lifetime. */
export interface DryRunEntry {
  readonly value: Value
  /** The expiry time in ms since 1970. Absent if the key does not expire. */
  readonly expiresMs?: number
  readonly owner?: string
}

/** A write that a program would make. `before` is null for a new key, and `after` is null for a deletion. */
export interface DryRunWrite {
  readonly key: string
  readonly before: DryRunEntry | null
  readonly after: DryRunEntry | null
}

/** The result of a dry run. The status is `dry_run` if the program would have committed. */
export interface DryRunResult {
  readonly status: 'dry_run' | 'aborted'
  /** The value of `return` or `abort`. */
  readonly value: Value
  readonly reads: ReadonlyMap<string, Value>
  /** The writes in key order. Empty if the program aborted. */
  readonly writes: readonly DryRunWrite[]
  /** The cost units that the program used. Not enumerable, so comparisons ignore it. */
  readonly cost?: number
  /** The `abort` that stopped the program. Not enumerable either. */
  readonly abortedAt?: Position
  readonly profile?: Profile
  readonly notes?: readonly Note[]
  readonly logs?: readonly LogLine[]
}

/** Returns the text to send for a program or call. A profile implies a dry run. */
export function requestText(text: string, isDryRun: boolean | undefined, isProfiled?: boolean): string {
  if (isProfiled) return DRY_RUN_PREFIX + PROFILE_PREFIX + text
  return isDryRun ? DRY_RUN_PREFIX + text : text
}

/** The writes in the response to a dry run. Undefined for an aborted program or an ordinary run. */
export function writesIn(response: ProgramResult): readonly KeyChange[] | undefined {
  return response.$case === 'committed' ? response.value.rows?.entries : undefined
}

export function decodeDryRun(response: ProgramResult): DryRunResult {
  const result = decodeResponse(response)
  const writes = (writesIn(response) ?? []).map(decodeWrite)
  const tried: DryRunResult = { ...result, status: result.status === 'aborted' ? 'aborted' : 'dry_run', writes }
  const { cost, abortedAt, profile } = response.value.usage ?? {}
  if (profile) Object.assign(tried, { profile: decodeProfile(profile) })
  if (abortedAt) Object.defineProperty(tried, 'abortedAt', { value: withOptionalFile(abortedAt) })
  return withJson(Object.defineProperty(tried, 'cost', { value: cost }))
}

export function decodeWrite(change: KeyChange): DryRunWrite {
  return withJson({ key: change.key, before: decodeEntry(change.previous), after: decodeEntry(change) })
}

function decodeEntry(change: KeyChange | undefined): DryRunEntry | null {
  return change?.value === undefined ? null : { value: decodeValue(change.value), ...lifetimeOf(change) }
}

export function lifetimeOf({ expiresMs, owner }: KeyChange): Omit<DryRunEntry, 'value'> {
  return { ...(expiresMs !== 0 && { expiresMs }), ...(owner !== '' && { owner }) }
}
