// Compiles `page` and `columns` for an index or a declared key, and `scan` and `delete scan` for an index.
import { createHash } from 'node:crypto'
import type { Scan } from '../ast.ts'
import { TokenError } from '../errors.ts'
import { ENTRY_KEY_BYTES_MAX } from '../indexes/entries.ts'
import { costs } from '../limits.ts'
import type { Frame } from '../runtime/frame.ts'
import type { Row } from '../runtime/index-reader.ts'
import type { ScanRange } from '../runtime/run.ts'
import type { Value } from '../value.ts'
import { spendBytes, typeName } from '../value-operations.ts'
import type { Compile, Evaluate, Scope } from './evaluate.ts'
import { compilePair } from './rows.ts'
import { checkedLimit, compileRange, rangeOf, readWithin } from './scan.ts'

/** Evaluates the operand and the bounds of a scan. */
export type Select = (frame: Frame) => {
  readonly range: ScanRange
  /** Identifies the operand in cursors. It survives a rebuild of the index. */
  readonly identity: string
  read(range: ScanRange, most: number, offset: number): readonly Row[]
}

/** Like `compileIndexRange`, for a declared key. */
export function compileKeyRange(scan: Scan, compile: Compile): Select {
  const evaluate = compileRange({ ...scan, after: scan.isPage ? null : scan.after, limit: null }, compile)
  return (frame) => {
    const [range, bound] = evaluate(frame)
    const read = (part: ScanRange, most: number) =>
      frame.transaction.scan(part, bound ?? most, scan.at).map(([key, value]) => ({ position: key, key, value }))
    return { range, identity: range[0], read }
  }
}

export function compileSelection(scan: Scan, select: Select, compile: Compile, scope: Scope): Evaluate {
  const { at } = scan
  const pairOf = compilePair(scan, scope)
  const after = scan.isPage && scan.after && compile(scan.after)
  const offset = compileCount(scan, 'offset', compile)
  const limit = compileCount(scan, 'limit', compile)
  return (frame) => {
    const { range, identity, read } = select(frame)
    const [prefix, from, to = '', isReverse = false] = range
    const signed = `${isReverse} ${identity}`
    const cursor = after?.(frame) ?? ''
    const last = cursor === '' ? '' : prefix + decodeCursor(cursor, signed, prefix, frame, scan.after?.at ?? at)
    const skipped = offset(frame) ?? 0
    const count = limit(frame)
    if (scan.isPage === undefined)
      return readWithin(frame, scan, count, (most) => read(range, most, skipped)).map((row) => pairOf(row, frame))
    if (count === null || count === 0)
      throw new TokenError('invalid_argument', 'the limit of a page must be at least 1', scan.limit?.at ?? at)
    let next: Value = null
    const rows = readWithin(frame, scan, count, () => {
      // One more row shows whether anything follows.
      const found = read(rangeOf(prefix, from, to, last, isReverse), count + 1, skipped)
      const end = found.length > count ? found[count - 1] : undefined
      if (end !== undefined) next = encodeCursor(Buffer.from(end.position.slice(prefix.length)), signed, frame)
      return found.slice(0, count)
    })
    return new Map<string, Value>([
      ['items', rows.map((row) => (scan.yields === 'groups' ? pairOf(row, frame) : pairOf(row, frame)[1]))],
      ['next', next],
    ])
  }
}

/** Compiles `delete scan` for an index. */
export function compileIndexDeletion(scan: Scan, select: Select, compile: Compile): (frame: Frame) => void {
  const limit = compileCount(scan, 'limit', compile)
  return (frame) => {
    const { range, read } = select(frame)
    for (const { key } of read(range, limit(frame) ?? Number.POSITIVE_INFINITY, 0))
      frame.transaction.put(key, null, scan.at)
  }
}

function compileCount(scan: Scan, clause: 'offset' | 'limit', compile: Compile): (frame: Frame) => number | null {
  const node = scan[clause]
  if (!node) return () => null
  const evaluate = compile(node)
  return (frame) => checkedLimit(evaluate(frame), node.at, clause)
}

const CHECKSUM_BYTES = 6

/**
 * A cursor is a checksum of the range, followed by a position relative to the range's prefix. The checksum only detects
 * mistakes: a forged cursor cannot leave the range.
 */
function encodeCursor(position: Buffer, signed: string, frame: Frame): string {
  frame.spend(costs.get)
  spendBytes(signed.length + position.length, frame.spend)
  const checksum = createHash('sha256').update(`${signed.length} ${signed}`).update(position).digest()
  return Buffer.concat([checksum.subarray(0, CHECKSUM_BYTES), position]).toString('base64url')
}

function decodeCursor(cursor: Value, signed: string, prefix: string, frame: Frame, at: number): string {
  if (typeof cursor !== 'string')
    throw new TokenError('type_error', `the cursor of a page must be a string, not ${typeName(cursor)}`, at)
  const position = Buffer.from(cursor.slice(0, 2 * ENTRY_KEY_BYTES_MAX), 'base64url').subarray(CHECKSUM_BYTES)
  const text = position.toString()
  if (Buffer.byteLength(prefix + text) <= ENTRY_KEY_BYTES_MAX && encodeCursor(position, signed, frame) === cursor)
    return text
  throw new TokenError(
    'invalid_argument',
    'the cursor is not from this list; pass the field next of the previous page',
    at,
  )
}
