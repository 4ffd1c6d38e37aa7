import { brand } from '../../proto/util/brand.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import type { Row, Table } from './tables.ts'

/**
 * Why a store cannot be opened or read:
 * - `locked`: the data directory is already in use, either by this process or by another.
 * - `newer_format`: a later release of Decree wrote the records.
 * - `corrupt`: a record cannot be read, or contradicts another.
 * - `unusable`: the path is not a writable directory, the directory contains unrelated files, or the disk is full.
 */
export type StoreErrorCode = 'locked' | 'newer_format' | 'corrupt' | 'unusable'

/** A store cannot be opened or read. The message is one sentence that includes the store's location. */
export class StoreError extends Error {
  override readonly name = 'StoreError'
  readonly code: StoreErrorCode

  constructor(code: StoreErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.code = code
  }
}
brand(StoreError, 'StoreError')

/** One row cannot be read. The store keeps working, and has recorded the row for repair. */
export class DamagedRowError extends StoreError {
  /** Whether no member has a copy of the row, so that waiting for a repair is pointless. */
  readonly isLost: boolean
  readonly key: string

  constructor(place: string, table: Table, key: Uint8Array, isLost = false) {
    const remedy = table === 'entries' ? '; write or delete the key, or restore it from a backup' : ''
    const more = isLost ? `, and no other node has a copy${remedy}` : ''
    super('corrupt', `the record of ${describeRow(table, Buffer.from(key))} in ${place} is damaged${more}.`)
    this.isLost = isLost
    this.key = Buffer.from(key).toString()
  }
}
// A `directoryStorage` throws this error, and can come from another copy of the library than its node.
brand(DamagedRowError, 'DamagedRowError')

/** Returns the result of `read`, or of `instead` if `read` needs a damaged row. */
export function unlessDamaged<T, U>(read: () => T, instead: (error: DamagedRowError) => U): T | U {
  try {
    return read()
  } catch (thrown) {
    if (thrown instanceof DamagedRowError) return instead(thrown)
    throw thrown
  }
}

/** Skips the damaged rows, and passes their keys to `onDamaged`. */
export function* readableRows(rows: Iterable<Row>, onDamaged?: (key: Uint8Array) => void): Iterable<Row> {
  for (const row of rows) {
    const value = unlessDamaged(
      () => row.value,
      () => null,
    )
    if (value === null) onDamaged?.(row.key)
    else yield row
  }
}

function describeRow(table: Table, key: Buffer): string {
  switch (table) {
    case 'state':
      return 'the node’s own state'
    case 'journal':
      return key.length === BigUint64Array.BYTES_PER_ELEMENT ? `slot ${key.readBigUInt64BE()}` : 'the accepted decree'
    case 'entries':
    case 'deletedEntries':
    case 'expiries':
      return `the entry of ${JSON.stringify(key.toString())}`
    case 'sessions':
    case 'deletedSessions':
      return `the session ${key}`
    default:
      return table satisfies never
  }
}

/**
 * Thrown when a write has failed or may not be durable. The message explains why in one sentence. The store accepts no
 * further writes.
 */
export class WriteError extends Error {
  override readonly name = 'WriteError'
}

/**
 * Thrown after the store has recovered from the deletion of its files. The deleted files were still open and readable,
 * so the store copied their contents to new files. Reopen the store to resume writing.
 */
export class RewrittenError extends WriteError {}

/** Thrown after another member's data file has replaced the store's own. Reopen the store to use the new file. */
export class ReplacedError extends RewrittenError {}

/** Thrown if too many snapshots are open, or if one needs too much disk space. The store is unaffected. */
export class SnapshotLimitError extends StoreError {
  constructor(message: string) {
    super('unusable', message)
  }
}
brand(SnapshotLimitError, 'SnapshotLimitError')

/** Wraps a read error in a StoreError whose message begins with `what`. */
export function unreadable(what: string, thrown: unknown): StoreError {
  if (thrown instanceof StoreError) return thrown
  const code = isOutOfMemory(thrown) || (isSystemError(thrown) && !isBadSector(thrown)) ? 'unusable' : 'corrupt'
  return new StoreError(code, `${what} cannot be read: ${reasonOf(thrown)}.`, thrown)
}

/** Linux's EBADMSG and EUCLEAN, with which a file system reports its own damage. Node.js has no names for them. */
const DAMAGE_ERRNOS = [-74, -117]

/** Whether the disk has failed to read part of a file, or its inode. */
export function isBadSector(thrown: unknown): boolean {
  const { code, errno = 0, syscall } = (thrown ?? {}) as NodeJS.ErrnoException
  return (code === 'EIO' && syscall === 'read') || DAMAGE_ERRNOS.includes(errno)
}

/** Whether the error results from a failed allocation, which says nothing about the data. */
export function isOutOfMemory(thrown: unknown): boolean {
  if (!(thrown instanceof Error)) return false
  return (
    /^(Array buffer allocation failed|ENOMEM|(Failed to|Cannot) allocate memory)/.test(thrown.message) ||
    isOutOfMemory(thrown.cause)
  )
}

/** The error for reading from or writing to a closed store. */
export function closedError(place: string): StoreError {
  return new StoreError('unusable', `${place} is closed.`)
}

/**
 * Whether the error came from the operating system rather than from damaged data. System errors from lmdb have a
 * positive numeric `code`. System errors from Node.js have a `syscall` property.
 */
function isSystemError(thrown: unknown): boolean {
  if (!(thrown instanceof Error && 'code' in thrown)) return false
  return 'syscall' in thrown || (typeof thrown.code === 'number' && thrown.code > 0)
}
