import { brand } from '../../proto/util/brand.ts'
import { reasonOf } from '../../proto/util/reason.ts'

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

/** A read needs an entry that a release up to 0.9.0 has lost. The store keeps working, and any write replaces the entry. */
export class LostEntryError extends StoreError {
  /** The interpreter recognizes the error by this property. See `orLost`. */
  readonly isLost = true
  readonly key: string

  constructor(place: string, key: string) {
    const remedy = 'write or delete the key, or restore it from a backup'
    const what = `the record of the entry of ${JSON.stringify(key)} in ${place}`
    super('corrupt', `${what} is damaged, and no other node has a copy; ${remedy}.`)
    this.key = key
  }
}

/** Returns the result of `read`, or of `instead` if `read` needs a lost entry. */
export function unlessLost<T, U>(read: () => T, instead: (error: LostEntryError) => U): T | U {
  try {
    return read()
  } catch (thrown) {
    if (thrown instanceof LostEntryError) return instead(thrown)
    throw thrown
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

/** Thrown after another member's files have replaced the store's own. Reopen the store to use them. */
export class ReplacedError extends RewrittenError {}

/** Thrown if too many snapshots are open. The store is unaffected. */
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
function isOutOfMemory(thrown: unknown): boolean {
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

/** Whether the error came from the operating system rather than from damaged data. */
function isSystemError(thrown: unknown): boolean {
  return thrown instanceof Error && 'syscall' in thrown
}
