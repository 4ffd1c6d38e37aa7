import { closeSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { reasonOf } from '../../../../proto/util/reason.ts'
import { OWNER_ONLY_FILE } from '../../directory/directory.ts'

/** Contains one character for each of the latest runs that did not close the store, including the current run. */
export const CRASH_RECORD_FILE = 'unfinished-runs'

const INSIDE_LMDB = 'x'
const ELSEWHERE = '.'

/** After this many consecutive runs have died inside lmdb, the data file is suspect. */
export const CRASHES_MAX = 3

/** Recording a read costs two system calls, so reads are recorded only for this long, and only after repeated deaths. */
const RECORD_READS_MS = 600_000

/**
 * Records on disk whether the process is inside lmdb, which reacts to some damage by crashing. The record needs no sync,
 * because it only has to survive the process.
 *
 * A crash leaves the same record as a SIGKILL or a lack of memory at that moment. The record is therefore never a reason
 * to discard data.
 */
export class CrashRecord {
  /** Whether the last `CRASHES_MAX` runs died inside lmdb. The count then starts again. */
  readonly isLooping: boolean
  readonly #path: string
  readonly #earlier: string
  readonly #recordReadsUntilMs: number
  #descriptor: number | null
  /** The number of calls in progress. Reads can overlap with a commit. */
  #calls = 0
  /** Whether the disk has failed a write. The node then exits, which counts as dying inside lmdb. */
  #hasFailed = false

  constructor(directory: string) {
    this.#path = join(directory, CRASH_RECORD_FILE)
    const earlier = bestEffort(() => readFileSync(this.#path, 'latin1')) ?? ''
    this.isLooping = earlier.endsWith(INSIDE_LMDB.repeat(CRASHES_MAX))
    this.#earlier = this.isLooping ? '' : earlier.slice(1 - CRASHES_MAX)
    this.#recordReadsUntilMs = this.#earlier.length > 1 ? performance.now() + RECORD_READS_MS : 0
    this.#descriptor = bestEffort(() => openSync(this.#path, 'w', OWNER_ONLY_FILE))
    this.#count(0)
  }

  /** Runs an operation that opens or writes the data file. */
  async write<T>(operation: () => Promise<T>): Promise<T> {
    this.#count(1)
    try {
      return await operation()
    } catch (thrown) {
      this.#hasFailed ||= reasonOf(thrown).includes('Input/output error')
      throw thrown
    } finally {
      this.#count(-1)
    }
  }

  /** Runs an operation that reads the data file. */
  read<T>(operation: () => T): T {
    if (this.#recordReadsUntilMs === 0 || performance.now() > this.#recordReadsUntilMs) return operation()
    this.#count(1)
    try {
      return operation()
    } finally {
      this.#count(-1)
    }
  }

  #count(change: number): void {
    this.#calls += change
    const descriptor = this.#descriptor
    const text = this.#earlier + (this.#calls > 0 || this.#hasFailed ? INSIDE_LMDB : ELSEWHERE)
    if (descriptor !== null) bestEffort(() => writeSync(descriptor, text, 0, 'latin1'))
  }

  /** Deletes the record, unless a write has failed. */
  close(): void {
    if (this.#descriptor !== null) closeSync(this.#descriptor)
    this.#descriptor = null
    if (!this.#hasFailed) bestEffort(() => rmSync(this.#path))
  }
}

/** The record is only a hint, so a missing file or a full disk must not stop the node. Returns null on failure. */
function bestEffort<T>(access: () => T): T | null {
  try {
    return access()
  } catch {
    return null
  }
}
