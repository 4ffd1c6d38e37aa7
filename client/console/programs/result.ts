import type { LogLine, Position } from '../../../lang/source.ts'
import { itemsOf, membersOf, typeOf } from '../api/json-text.ts'

/** The result of a program. Values are JSON texts. */
export interface Result {
  readonly hasCommitted: boolean
  /** The transaction's revision, or undefined if the program aborted. */
  readonly revision: string | undefined
  /** The value passed to `return` or `abort`. */
  readonly value: string
  /** The keys that the program read, with their values from before the transaction. */
  readonly reads: ReadonlyMap<string, string>
  /**
   * Whether `value` and `reads` are available. False if the program committed but the cluster no longer has the result.
   */
  readonly isComplete: boolean
  /** The writes of a dry run that did not abort. Each is a map with the fields `key`, `before` and `after`. */
  readonly writes?: readonly string[]
  /** The cost of a dry run. */
  readonly cost?: number
  /** The `abort` that stopped a dry run. */
  readonly abortedAt?: Position
  /** A warning that the program is near a limit. */
  readonly warning?: string
  readonly logs?: readonly LogLine[]
}

/** Parses the node's JSON response into a program result. */
export function parseResult(json: string): Result {
  const members = membersOf(json)
  const writes = members.get('writes')
  const cost = members.get('cost')
  const warning = members.get('warning')
  const abortedAt = members.get('abortedAt')
  const logs = members.get('logs')
  return {
    hasCommitted: members.get('status') === '"committed"',
    revision: members.get('revision'),
    value: members.get('value') ?? 'null',
    reads: membersOf(members.get('reads') ?? '{}'),
    isComplete: members.get('complete') !== 'false',
    ...(writes !== undefined && { writes: itemsOf(writes) }),
    ...(cost !== undefined && { cost: Number(cost) }),
    ...(warning !== undefined && { warning: JSON.parse(warning) }),
    ...(abortedAt !== undefined && { abortedAt: JSON.parse(abortedAt) }),
    ...(logs !== undefined && { logs: JSON.parse(logs) }),
  }
}

/**
 * Parses a `scan` result, which is a list of key-value pairs. Returns undefined if the value is not such a list or is
 * empty.
 */
export function parseScanPairs(json: string): readonly (readonly [string, string])[] | undefined {
  if (typeOf(json) !== 'list') return undefined
  const pairs = itemsOf(json).flatMap((item): readonly (readonly [string, string])[] => {
    const [key = '', value, ...others] = typeOf(item) === 'list' ? itemsOf(item) : []
    return value !== undefined && others.length === 0 && key.startsWith('"') ? [[JSON.parse(key), value]] : []
  })
  return pairs.length > 0 && pairs.length === itemsOf(json).length ? pairs : undefined
}
