import type { KeyValue } from '../../../proto/gen/etcd.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import { type Reads, unexpectedResponse } from '../../program/requests.ts'
import { asInt, asPairs, asString, isNull } from '../../wire/parts.ts'
import { bytesOf, leaseId, valueBytes } from './keys.ts'

/** An entry as returned by `entry(key)` or by a watch. */
interface StoredEntry {
  readonly value: WireValue | undefined
  readonly version: number
  readonly revision: number
  /** The revision at which the key was created, or 0 if it was not recorded. */
  readonly created: number
  /** The key of this entry's owner, or an empty string if there is no owner. An etcd lease is one kind of owner. */
  readonly owner: string
}

export function keyValue(key: string, { value, version, revision, created, owner }: StoredEntry): KeyValue {
  return {
    key: bytesOf(key),
    // Older Decree versions did not record `created`. A key that was never updated must have been created at
    // `revision`. For any other key, we use 1 as a placeholder. Reporting 0 would make the key look absent to etcd
    // clients, and reporting `revision` would make it look new.
    createRevision: BigInt(created || (version === 0 ? revision : 1)),
    modRevision: BigInt(revision),
    version: BigInt(version + 1),
    value: valueBytes(value),
    lease: leaseId(owner),
  }
}

/**
 * Decodes the result of `entry(key)`. Returns undefined if the key does not exist.
 *
 * If the result omits the value, the value is taken from `reads`. See `BY_READS` in txn-programs.ts for the reason.
 */
export function foundEntry(key: string, entry: WireValue | undefined, reads?: Reads): KeyValue | undefined {
  if (isNull(entry)) return undefined
  const pairs = asPairs(entry)
  if (pairs === undefined) throw unexpectedResponse('entry()')
  const properties = new Map(pairs.map((pair) => [pair.key, pair.value]))
  const count = (name: string): number => Number(asInt(properties.get(name)) ?? 0)
  return keyValue(key, {
    value: isNull(properties.get('value')) ? reads?.get(key) : properties.get('value'),
    version: count('version'),
    revision: count('revision'),
    created: count('created'),
    owner: asString(properties.get('owner')) ?? '',
  })
}

export function intOf(value: WireValue | undefined): bigint {
  const int = asInt(value)
  if (int === undefined) throw unexpectedResponse('a number')
  return int
}

export function textIn(value: WireValue | undefined): string {
  const text = asString(value)
  if (text === undefined) throw unexpectedResponse('a text')
  return text
}

/**
 * Returns the revision for the header of a read. On a SQL database, a read can return entries that are newer than its
 * own revision, which etcd clients do not expect. A watch can also start after such an entry without missing a change.
 */
export function revisionCovering(revision: number, entries: readonly KeyValue[]): number {
  return entries.reduce((highest, { modRevision }) => Math.max(highest, Number(modRevision)), revision)
}
