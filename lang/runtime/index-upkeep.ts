import { TokenError } from '../errors.ts'
import { type Derived, entryValue, type Index, matchEntry, recordKeyOf } from '../indexes/entries.ts'
import { hashDefinition } from '../indexes/hash.ts'
import { costs } from '../limits.ts'
import { spendRead } from '../size.ts'
import type { Value } from '../value.ts'
import type { IndexedState } from './indexed-state.ts'

/** Replaces the entries of a record's old value with those of its new value. Throws a TokenError if that is not allowed. */
export function maintainIndexes(
  state: IndexedState,
  derive: (value: Value) => Derived,
  [key, before, after]: readonly [key: string, before: Value, after: Value],
  at: number,
): void {
  const isReadable = state.mayRead(key)
  const { entries: old, count: oldCount } = derive(isReadable ? before : spendRead(before, state.spend))
  const { entries, count, excess, misfit, unsummed } = derive(after)
  if (excess !== undefined) throw excess(at)
  if (misfit !== undefined) state.reportGap({ cause: 'value', index: misfit, at })
  if (unsummed !== undefined) state.reportGap({ cause: 'sum', index: unsummed, at })
  // Unchanged entries count too. Otherwise a caller without read access could test guesses against the limits.
  state.spend(costs.indexEntry * (oldCount + count))
  for (const [entry, index] of old) {
    if (isReadable && entries.has(entry)) continue
    const own = entryValue(index, key, null)
    if (index.definition.count !== undefined) state.writeCounted(index, entry, null, !isReadable)
    // Until the build has reached this record, its entry is absent, or belongs to a duplicate.
    else if (index.state === 'ready' || state.peek(entry) === own) state.writeEntry(entry, own, null, !isReadable)
  }
  for (const [entry, index] of entries) {
    const value = entryValue(index, key, after)
    if (isReadable && old.has(entry) && value === entryValue(index, key, before)) continue
    if (index.definition.isUnique) checkUnique(state, index, entry, key, at)
    if (index.definition.count === undefined) state.writeEntry(entry, null, value, !isReadable)
    else state.writeCounted(index, entry, value, !isReadable)
  }
}

function checkUnique(state: IndexedState, index: Index, entry: string, key: string, at: number): void {
  if (index.state !== 'ready') state.reportGap({ cause: 'unready', index, at })
  state.spend(costs.get)
  const holder = recordKeyOf(index, entry, state.peek(entry))
  if (holder === undefined || holder === key) return
  state.finishDeletion(holder, at)
  if (recordOf(state, index, entry, holder) === undefined) return
  const other = state.mayRead(holder) ? JSON.stringify(holder) : 'another key'
  const sentence = `${JSON.stringify(key)} would have the same value as ${other} in the unique index ${index.name}`
  const error = new TokenError('duplicate', sentence, at).withParameter(index.name)
  error.indexHash = hashDefinition(index.text)
  throw error
}

/**
 * Returns the record that an entry stands for, or undefined if the record does not have this entry. That happens if the
 * record has just expired, or has replaced a lost record, whose entries were unknown.
 */
export function recordOf(
  state: IndexedState,
  index: Index,
  entry: string,
  stored: Value,
): readonly [key: string, value: Value] | undefined {
  const key = recordKeyOf(index, entry, stored)
  if (key === undefined) return undefined
  state.spend(costs.get)
  const value = state.peek(key)
  const { isMatch, count } = matchEntry(index, key, value, entry)
  state.spend(costs.entry + 2 * costs.step * count)
  return isMatch ? [key, value] : undefined
}
