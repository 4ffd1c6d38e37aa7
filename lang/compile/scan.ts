import type { Expression, Scan } from '../ast.ts'
import { exceeded, TokenError } from '../errors.ts'
import { checkedKey, maxKey, prefixProblem } from '../keys.ts'
import { GROWTH_ADVICE, PAGING_RECIPE } from '../limits.ts'
import type { Frame } from '../runtime/frame.ts'
import type { ScanRange } from '../runtime/run.ts'
import type { Value } from '../value.ts'
import { compareKeys, typeName } from '../value-operations.ts'
import type { Compile, Evaluate } from './evaluate.ts'

export function compileScan(scan: Scan, compile: Compile): Evaluate {
  const range = compileRange(scan, compile)
  return (frame) => {
    const [keys, most, limit] = range(frame)
    return readWithin(frame, scan, limit, (count) => frame.transaction.scan(keys, most ?? count, scan.at))
  }
}

/** Calls `read` with the number of entries to read, and enforces `scanEntriesMax`. */
export function readWithin<T>(
  frame: Frame,
  scan: Scan,
  limit: number | null,
  read: (most: number) => readonly T[],
): readonly T[] {
  const { at } = scan
  const bound = frame.scanEntriesMax
  if (limit !== null && limit > bound) {
    const where = scan.limit?.at ?? at
    if (scan.isPage) throw exceeded('scanEntriesMax', `a page of ${limit} records`, limit, where, { bound })
    throw scanTooLargeError(`${limit} entries`, limit, frame, where)
  }
  frame.step(at)
  const entries = read(limit ?? bound + 1)
  if (limit === null) frame.scanned = Math.max(frame.scanned, entries.length)
  if (entries.length > bound) throw scanTooLargeError(`${entries.length} entries or more`, entries.length, frame, at)
  return entries
}

/**
 * Compiles a scan's clauses into a function that returns the key range and the maximum number of entries to read
 * (`most`).
 *
 * `most` is normally the same as `limit`, where null means unlimited. A scan with `to ""` selects nothing, so in that
 * case `most` is 0. The range cannot express this, because `ScanRange` treats "" as unbounded.
 */
export function compileRange(
  scan: Scan,
  compile: Compile,
): (frame: Frame) => readonly [range: ScanRange, most: number | null, limit: number | null] {
  const { at, prefix, limit, isReverse } = scan
  const start = compile(prefix)
  const from = compileBound(scan.from, 'the text after "from"', compile)
  const to = compileBound(scan.to, 'the text after "to"', compile)
  const after = compileBound(scan.after, 'the key after "after"', compile)
  const most = limit === null ? null : compile(limit)
  return (frame) => {
    const common = checkedKey(start(frame), prefixProblem, 'the prefix of a scan', prefix.at)
    const first = from(frame, common)
    const end = to(frame, common)
    const last = after(frame, '')
    const count = most === null ? null : checkedLimit(most(frame), limit?.at ?? at)
    if (prefix.type !== 'literal' && prefix.type !== 'parameter') frame.notes.usedAsKey(common, prefix.at)
    if (last && !last.startsWith(common)) frame.notes.add(scan.after?.at ?? at, AFTER_OUTSIDE_PREFIX)
    // A scan with `to ""` selects nothing, because `to` is exclusive and no string sorts before "".
    return [rangeOf(common, first ?? '', end ?? '', last ?? '', isReverse), end === '' ? 0 : count, count]
  }
}

const AFTER_OUTSIDE_PREFIX = 'unlike from and to, after takes a whole key, and this key does not begin with the prefix'

/**
 * Evaluates a scan's `from` or `to` expression, and prepends `prefix` to the result. Returns null if the scan has no
 * such bound. An empty string is returned unchanged, so that the caller can recognize `to ""`.
 */
type Bound = (frame: Frame, prefix: string) => string | null

function compileBound(part: Expression | null, role: string, compile: Compile): Bound {
  if (part === null) return () => null
  const { at } = part
  const evaluate = compile(part)
  return (frame, prefix) => {
    const value = evaluate(frame)
    if (value === null) return null
    const text = checkedKey(value, prefixProblem, role, at)
    return text === '' ? '' : checkedKey(prefix + text, prefixProblem, `${role}, with the prefix,`, at)
  }
}

/**
 * Builds a scan's range. To resume an earlier scan, pass its last key as `after`. A forward scan then continues above
 * that key, and a reverse scan continues below it.
 */
export function rangeOf(prefix: string, from: string, to: string, after: string, isReverse: boolean): ScanRange {
  if (after === '') return [prefix, from, to, isReverse]
  if (!isReverse) return [prefix, maxKey(from, `${after}\0`), to]
  return [prefix, from, to === '' || compareKeys(after, to) < 0 ? after : to, isReverse]
}

/** Validates the `limit` or `offset` of a scan and converts it to a number. */
export function checkedLimit(value: Value, at: number, clause = 'limit'): number {
  if (typeof value !== 'bigint') {
    throw new TokenError('type_error', `the ${clause} of a scan must be an int, not ${typeName(value)}`, at)
  }
  if (value < 0n)
    throw new TokenError('invalid_argument', `the ${clause} of a scan must not be negative, but is ${value}`, at)
  return Number(value)
}

function scanTooLargeError(entries: string, asked: number, frame: Frame, at: number): TokenError {
  const bound = frame.scanEntriesMax
  const advice = frame.isStrict
    ? `; ${GROWTH_ADVICE}`
    : `; read them in pages with limit ${bound}, and use after to continue from the last key; see ${PAGING_RECIPE}`
  return exceeded('scanEntriesMax', `a scan of ${entries}`, asked, at, { bound, advice })
}
