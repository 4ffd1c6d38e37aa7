// The steps that build, compare and remove an index. Each step sees one state and changes it atomically, and every
// write between two steps maintains the index, so a step never has to consider concurrent transactions.
import { type Value, valueBytes } from '../../../lang/index.ts'
import { type ComparedEntry, isInGroups } from '../../../lang/indexes/checksums.ts'
import { recordPrefix } from '../../../lang/indexes/definition.ts'
import { entriesIn, entryValue, type Index, matchEntry, recordKeyOf } from '../../../lang/indexes/entries.ts'
import { FIRST_USER_KEY, lifecycleOf, maxKey } from '../../../lang/keys.ts'
import { successorKey } from '../../shared/sorted-keys.ts'
import { LostEntryError } from '../../store/index.ts'
import type { Layers } from '../pending/layers.ts'
import { readAll } from './index-writes.ts'

/** A step ends once it has handled this many bytes of values, or this many entries. */
const STEP_BYTES = 512 * 1024
const STEP_ENTRIES = 2_000
/** A step counts each entry as this many bytes, in addition to its key. */
const ENTRY_BYTES = 64

/** A place where the index differs from the records. */
export interface Difference {
  /** The record's key, if it is known. */
  readonly key: string
  readonly problem: string
  /** The write that removes the difference. Absent if only a change to the records can. */
  readonly write?: readonly [entry: string, value: Value]
}

export interface Step {
  /** The number of records or entries that were examined. */
  readonly count: number
  /** Where the next step continues, or null if this was the last one. */
  readonly after: string | null
  readonly differences: readonly Difference[]
  /** The entries that the records need, or the stored entries that were examined. */
  readonly entries: readonly ComparedEntry[]
}

/**
 * Finds the entries that are missing for up to `limit` records. `after` is the last key of the previous step. If `groups`
 * is set, only the entries of the records in those checksum groups are read.
 */
export function compareRecords(layers: Layers, index: Index, after: string, limit: number, groups?: Uint8Array): Step {
  const differences: Difference[] = []
  const expected: ComparedEntry[] = []
  const checked: ComparedEntry[] = []
  let count = 0
  let bytes = 0
  let last: string | null = null
  const from = maxKey(successorKey(after), FIRST_USER_KEY)
  for (const [key, record] of layers.scan(recordPrefix(index.definition), from)) {
    // A program that deletes an owner removes its entries immediately, even if the owner itself remains for a while.
    const value = lifecycleOf(record) === 'beingDeleted' ? null : record.value
    // The limit on entries applies to all of a record's indexes together.
    const { entries, count: derived = 0, excess } = layers.indexes.deriverFor(key)?.(value) ?? {}
    if (excess !== undefined) differences.push({ key, problem: excess(undefined).message })
    const expectedValue = entryValue(index, key, value)
    const first = expected.length
    for (const [entry, entryIndex] of entries ?? []) {
      if (entryIndex === index) expected.push([entry, key, expectedValue])
      bytes += ENTRY_BYTES + Buffer.byteLength(entry) + (entryIndex === index ? valueBytes(expectedValue) : 0)
    }
    if (groups === undefined || isInGroups(groups, key)) checked.push(...expected.slice(first))
    count += 1
    bytes += valueBytes(record.value) + ENTRY_BYTES * (derived - (entries?.size ?? 0))
    if (count < limit && bytes < STEP_BYTES && expected.length < STEP_ENTRIES) continue
    last = key
    break
  }
  const stored = readAll(
    checked.map(([entry]) => entry),
    (entry) => layers.replacedEntry(entry)?.value ?? null,
  )
  // Otherwise an SQL store would need a round trip for each duplicate.
  const holders = (index.definition.isUnique ? checked : []).flatMap(([entry, key]) => {
    const holder = recordKeyOf(index, entry, stored.get(entry) ?? null) ?? key
    return holder === key ? [] : holder
  })
  readAll(holders, (holder) => void layers.get(holder))
  for (const [entry, key, value] of checked) {
    const found = stored.get(entry) ?? null
    if (found === value) continue
    const holder = index.definition.isUnique ? recordKeyOf(index, entry, found) : undefined
    if (holder !== undefined && matchEntry(index, holder, layers.get(holder)?.value ?? null, entry).isMatch) {
      differences.push({ key, problem: `${JSON.stringify(holder)} and ${JSON.stringify(key)} have the same value` })
    } else {
      differences.push({ key, problem: 'the index misses this record', write: [entry, value] })
      stored.set(entry, value)
    }
  }
  return { count, after: last, differences, entries: expected }
}

/**
 * Examines up to `limit` stored entries, and reports each one that its record no longer produces. `after` is relative to
 * the index's prefix. If `groups` is set, only the records in those checksum groups are read, and the entries of other
 * records are assumed to be correct.
 */
export function compareEntries(layers: Layers, index: Index, after: string, limit: number, groups?: Uint8Array): Step {
  const { entries, isLast } = scanEntries(layers, index.prefix, successorKey(after), limit)
  const keys = entries.map(([entry, value]) => recordKeyOf(index, entry, value) ?? '')
  let bytes = 0
  const records = readAll(keys, (key) => {
    if (groups !== undefined && !isInGroups(groups, key)) return null
    if (bytes >= STEP_BYTES) return undefined
    const value = key === '' ? null : (layers.get(key)?.value ?? null)
    const derived = entriesIn(index, key, value)
    bytes += valueBytes(value) + ENTRY_BYTES * derived.count
    return derived.entries
  })
  const differences: Difference[] = []
  let count = 0
  for (const [entry] of entries) {
    const key = keys[count] ?? ''
    const derived = records.get(key)
    if (derived === undefined) break
    count += 1
    if (derived?.has(entry) === false)
      differences.push({ key, problem: 'the index has an outdated entry', write: [entry, null] })
  }
  const examined = entries
    .slice(0, count)
    .map(([entry, value], position) => [entry, keys[position] ?? '', value] as const)
  const isDone = isLast && count === entries.length
  return {
    count,
    after: isDone ? null : (entries[count - 1]?.[0].slice(index.prefix.length) ?? null),
    differences,
    entries: examined,
  }
}

/** Lists up to `limit` entries or counters. `from` is relative to `prefix`. A lost row has the value null, and ends the list. */
export function scanEntries(layers: Layers, prefix: string, from: string, limit: number) {
  const entries: (readonly [entry: string, value: Value])[] = []
  let bytes = 0
  try {
    for (const [entry, { value }] of layers.scanWhole(prefix, prefix + from)) {
      bytes += ENTRY_BYTES + Buffer.byteLength(entry)
      if (entries.push([entry, value]) >= limit || bytes >= STEP_BYTES) return { entries, isLast: false }
    }
  } catch (error) {
    if (!(error instanceof LostEntryError)) throw error
    return { entries: [...entries, [error.key, null] as const], isLast: false }
  }
  return { entries, isLast: true }
}
