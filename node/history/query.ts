import type { BinaryWriter } from '@bufbuild/protobuf/wire'
import type { Guard } from '../../lang/index.ts'
import { HIDDEN_OWNER } from '../../lang/keys.ts'
import { limits } from '../../lang/limits.ts'
import { checkScan } from '../../lang/runtime/guard.ts'
import { RowsTag } from '../../proto/gen/decree/v1/store.tags.ts'
import type { RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { type Failure, failed, type Result } from '../codec/result.ts'
import { writeEntry } from '../store/index.ts'
import type { Page } from './page-reader.ts'

/** The executor reads a page in one step, so it accepts only this many ranges. */
export const EXECUTOR_RANGES_MAX = 64

const READ_BYTES = 3_000
const RANGE_BYTES = 200

/** Estimates the memory used by a pending query. */
export function queryBytes({ ranges }: RowsQuery): number {
  return ranges.reduce((sum, { prefix, from, to }) => sum + RANGE_BYTES + (prefix + from + to).length, READ_BYTES)
}

/** Returns a failure if a range is invalid or the caller may not read it, otherwise null. */
export function validateQuery({ ranges }: RowsQuery, guard: Guard | undefined): Failure | null {
  for (const { prefix, from, to } of ranges) {
    // Allow one extra byte, because a client appends U+0000 to a key to mean "just after this key".
    if ([prefix, from, to].some((key) => Buffer.byteLength(key) > limits.keyBytesMax + 1)) {
      return failed('limit_exceeded', `the prefix and the bounds of a range can have up to ${limits.keyBytesMax} bytes`)
    }
    if (prefix.includes('\0')) return failed('invalid_key', 'a prefix must not contain U+0000')
    try {
      if (guard !== undefined) checkScan(guard, prefix, undefined)
    } catch (error) {
      return { ...failed('not_allowed', reasonOf(error)), readable: guard?.readable ?? [] }
    }
  }
  return null
}

/** Wraps a page as a result. `current` is this node's latest revision. */
export function pageResult({ revision, entries, more, count, bytes }: Page, current: number, guard?: Guard): Result {
  // The result's revision is lowered later if the read cannot vouch for it, and the same must hold for the page's.
  const write = (writer: BinaryWriter, revisionMax: number): void => {
    writer.uint32(RowsTag.revision).uint64(Math.min(revision, revisionMax))
    for (const [key, entry] of entries) {
      const isHidden = entry.owner !== undefined && guard?.mayRead(entry.owner) === false
      writeEntry(writer, RowsTag.entries, key, isHidden ? { ...entry, owner: HIDDEN_OWNER } : entry)
    }
    writer.uint32(RowsTag.more).bool(more).uint32(RowsTag.count).uint64(count)
  }
  return { type: 'committed', revision: current, reads: new Map(), value: null, complete: true, rows: { bytes, write } }
}
