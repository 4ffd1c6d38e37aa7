import { appendFileSync, closeSync, fdatasyncSync, openSync, readSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { crc32 } from 'node:zlib'
import { type KeyChange, type WatchBatch, WatchResponse } from '../../../proto/gen/decree/v1/store.ts'
import { systemReason } from '../words.ts'
import type { BackupHead } from './format.ts'
import { syncDirectory } from './whole-file.ts'

// The files of a continuous backup. See "Change files" in docs/internals/formats.md.

const FORMAT = 1
const HEADER_BYTES = 28
const CHECKED_BYTES = HEADER_BYTES - 4

/** A backup and its change files contain every change up to this revision, and every change up to this time. */
export type Coverage = Pick<BackupHead, 'revision' | 'timeMs'>
type Origin = Coverage & Pick<BackupHead, 'cluster'>

/** The changes that lead to the state at `revision`. None of them is later than `timeMs`. */
export interface ChangeBatch extends Coverage {
  /** The last change to a key wins. */
  readonly changes: readonly KeyChange[]
  /** Whether the batch may combine several transactions. */
  readonly merged: boolean
}

const titleOf = (cluster: string): Buffer => Buffer.from(JSON.stringify({ decree: 'changes', format: FORMAT, cluster }))

/** Writes a new change file. Writing blocks, so a slow disk slows down the watch instead of filling the memory. */
export class ChangeWriter {
  readonly #path: string
  readonly #origin: Origin
  #descriptor: number | undefined
  #checksum = 0
  #hasContent = false

  constructor(path: string, origin: Origin) {
    this.#path = path
    this.#origin = origin
  }

  /** Appends parts of batches and syncs them. The first call creates the file. Throws file system errors. */
  append(batches: WatchBatch[], coverage: Coverage): void {
    if (this.#descriptor === undefined) {
      this.#descriptor = openSync(this.#path, 'ax', 0o600)
      appendFileSync(this.#descriptor, this.#frame(titleOf(this.#origin.cluster), this.#origin))
      syncDirectory(dirname(this.#path))
    }
    appendFileSync(this.#descriptor, this.#frame(WatchResponse.encode({ batches, revision: 0 }).finish(), coverage))
    fdatasyncSync(this.#descriptor)
    this.#hasContent = true
  }

  close(): void {
    if (this.#descriptor === undefined) return
    closeSync(this.#descriptor)
    // On a full disk, every retry would otherwise leave another file behind.
    if (!this.#hasContent) rmSync(this.#path, { force: true })
  }

  #frame(body: Uint8Array, { revision, timeMs }: Coverage): Buffer {
    const header = Buffer.alloc(HEADER_BYTES)
    header.writeUInt32LE(body.length, 0)
    header.writeUInt32LE(crc32(body), 4)
    header.writeDoubleLE(revision, 8)
    header.writeDoubleLE(timeMs, 16)
    this.#checksum = crc32(header.subarray(0, CHECKED_BYTES), this.#checksum)
    header.writeUInt32LE(this.#checksum, CHECKED_BYTES)
    return Buffer.concat([header, body])
  }
}

/** Reads the change files that follow one backup, once, up to their end or their first problem. */
export class ChangeReader {
  /** What the backup and the frames read so far contain. */
  coverage: Coverage
  /** Why the reader stopped early, if it did. A torn end of a file is not a problem. */
  problem: string | undefined
  readonly #cluster: string
  readonly #paths: readonly string[]

  constructor({ cluster, revision, timeMs }: Origin, paths: readonly string[]) {
    this.coverage = { revision, timeMs }
    this.#cluster = cluster
    this.#paths = paths
  }

  /** Verifies the files without decoding the changes. */
  skipToEnd(): this {
    for (const path of this.#paths) for (const _ of this.#bodiesIn(path));
    return this
  }

  *batches(): Generator<ChangeBatch> {
    for (const path of this.#paths) {
      // Files overlap if two commands have used the directory at the same time.
      const known = this.coverage.revision
      let changes: KeyChange[] = []
      for (const body of this.#bodiesIn(path)) {
        for (const { revision, timeMs = 0, merged, more, again, changes: part } of WatchResponse.decode(body).batches) {
          if (again) changes = []
          for (const change of part) changes.push(change)
          if (more) continue
          if (revision > known && changes.length > 0) yield { revision, timeMs, merged, changes }
          changes = []
        }
      }
    }
  }

  *#bodiesIn(path: string): Generator<Buffer> {
    if (this.problem !== undefined) return
    try {
      for (const { isFirst, body, revision, timeMs } of framesIn(path)) {
        const known = this.coverage
        if (isFirst && !body.equals(titleOf(this.#cluster)))
          throw new Error('it is from another cluster or a newer release')
        if (isFirst && revision > known.revision) throw new Error('the file before it is missing or truncated')
        if (!isFirst) yield body
        this.coverage = { revision: Math.max(known.revision, revision), timeMs: Math.max(known.timeMs, timeMs) }
      }
    } catch (error) {
      this.problem = `${path} cannot be used: ${systemReason(error)}`
    }
  }
}

function* framesIn(path: string): Generator<Coverage & { readonly isFirst: boolean; readonly body: Buffer }> {
  const descriptor = openSync(path, 'r')
  const header = Buffer.alloc(HEADER_BYTES)
  try {
    for (let [at, checksum] = [0, 0]; readSync(descriptor, header) === HEADER_BYTES; ) {
      checksum = crc32(header.subarray(0, CHECKED_BYTES), checksum)
      if (checksum !== header.readUInt32LE(CHECKED_BYTES)) throw new Error(`it is damaged at byte ${at}`)
      const body = Buffer.allocUnsafe(header.readUInt32LE(0))
      if (readSync(descriptor, body) < body.length) return
      if (crc32(body) !== header.readUInt32LE(4)) throw new Error(`it is damaged after byte ${at}`)
      yield { isFirst: at === 0, body, revision: header.readDoubleLE(8), timeMs: header.readDoubleLE(16) }
      at += HEADER_BYTES + body.length
    }
  } finally {
    closeSync(descriptor)
  }
}
