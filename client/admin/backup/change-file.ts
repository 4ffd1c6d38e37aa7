import { type FileHandle, open, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { crc32 } from 'node:zlib'
import { type KeyChange, type WatchBatch, WatchResponse } from '../../../proto/gen/decree/v1/store.ts'
import { invalid } from '../../arguments.ts'
import { systemReason } from '../words.ts'
import type { BackupHead } from './format.ts'
import { syncDirectoryAsync, undefinedIfMissing } from './whole-file.ts'

// The files of a continuous backup. See "Change files" in docs/internals/formats.md.

const FORMAT = 1
const HEADER_BYTES = 28
const CHECKED_BYTES = HEADER_BYTES - 4
const READ_BYTES = 64 * 1024

/** A backup and its change files contain every change up to this revision, and every change up to this time. */
export type Coverage = Pick<BackupHead, 'revision' | 'timeMs'>
/** The state that a backup contains, or after which a change file begins. */
export type Origin = Coverage & Pick<BackupHead, 'cluster'>

export interface ChangeFile {
  readonly path: string
  readonly origin: Origin
  /** Whether the file belongs to a later backup. Retention may have deleted the files before it. */
  readonly isOptional?: boolean
}

export const compareCoverage = (a: Coverage, b: Coverage): number => a.revision - b.revision || a.timeMs - b.timeMs

export function furthest(a: Coverage, b: Coverage): Coverage {
  return { revision: Math.max(a.revision, b.revision), timeMs: Math.max(a.timeMs, b.timeMs) }
}

/** The changes that lead to the state at `revision`. None of them is later than `timeMs`. */
export interface ChangeBatch extends Coverage {
  /** The last change to a key wins. */
  readonly changes: readonly KeyChange[]
  /** Whether the batch may combine several transactions. */
  readonly merged: boolean
  /** What was covered before this batch. */
  readonly since: Coverage
}

const titleOf = (cluster: string): Buffer => Buffer.from(JSON.stringify({ decree: 'changes', format: FORMAT, cluster }))

/** Writes a new change file. Calls must not overlap. */
export class ChangeWriter implements ChangeFile {
  readonly path: string
  readonly origin: Origin
  #handle: FileHandle | undefined
  #checksum = 0
  #bytes = 0
  #hasContent = false

  constructor(path: string, origin: Origin) {
    this.path = path
    this.origin = origin
  }

  /** Appends parts of batches and syncs them. The first call creates the file. After an error, only `close` is allowed. */
  async append(batches: WatchBatch[], coverage: Coverage): Promise<void> {
    if (this.#handle === undefined) {
      this.#handle = await open(this.path, 'ax', 0o600)
      await this.#handle.appendFile(this.#frame(titleOf(this.origin.cluster), this.origin))
      await syncDirectoryAsync(dirname(this.path))
    }
    await this.#handle.appendFile(this.#frame(WatchResponse.encode({ batches, revision: 0 }).finish(), coverage))
    await this.#handle.datasync()
    this.#hasContent = true
    const found = await stat(this.path).catch(undefinedIfMissing)
    if (found?.size !== this.#bytes) throw new Error('it was moved, deleted or changed')
  }

  async close(): Promise<void> {
    if (this.#handle === undefined) return
    await this.#handle.close()
    // On a full disk, every retry would otherwise leave another file behind.
    if (!this.#hasContent) await rm(this.path, { force: true })
  }

  #frame(body: Uint8Array, { revision, timeMs }: Coverage): Buffer {
    const header = Buffer.alloc(HEADER_BYTES)
    header.writeUInt32LE(body.length, 0)
    header.writeUInt32LE(crc32(body), 4)
    header.writeDoubleLE(revision, 8)
    header.writeDoubleLE(timeMs, 16)
    this.#checksum = crc32(header.subarray(0, CHECKED_BYTES), this.#checksum)
    header.writeUInt32LE(this.#checksum, CHECKED_BYTES)
    this.#bytes += HEADER_BYTES + body.length
    return Buffer.concat([header, body])
  }
}

/** Reads a change file's header. Returns undefined if it is torn, and throws a `DecreeError` if it is unreadable. */
export async function readOrigin(path: string): Promise<Origin | undefined> {
  try {
    for await (const { body, revision, timeMs } of framesIn(path)) {
      const cluster = String(JSON.parse(body.toString()).cluster)
      if (!body.equals(titleOf(cluster))) throw new Error('it is from a newer release')
      return { cluster, revision, timeMs }
    }
    return undefined
  } catch (error) {
    throw invalid(`${path} cannot be used: ${systemReason(error)}`)
  }
}

/** Reads the changes after a backup, once. The files must be sorted by origin, and may overlap. */
export class ChangeReader {
  /** What the backup and the batches read so far contain. */
  coverage: Coverage
  /** The faults found so far. A torn end of a file is not a fault. */
  readonly problems: string[] = []
  /** The fault that ends the coverage, unless another file has continued from there. */
  blocker: string | undefined
  readonly #files: readonly ChangeFile[]

  constructor({ revision, timeMs }: Coverage, files: readonly ChangeFile[]) {
    this.coverage = { revision, timeMs }
    this.#files = files
  }

  /** Verifies the files without decoding the changes. */
  async skipToEnd(): Promise<this> {
    for (const file of this.#files) for await (const _ of this.#bodiesIn(file));
    return this
  }

  /** Throws a `DecreeError` if the files contain different transactions with the same revision. */
  async *batches(): AsyncGenerator<ChangeBatch> {
    let last: Coverage | undefined
    for (const file of this.#files) {
      let changes: KeyChange[] = []
      for await (const body of this.#bodiesIn(file)) {
        for (const { revision, timeMs = 0, merged, more, again, changes: part } of WatchResponse.decode(body).batches) {
          if (again) changes = []
          for (const change of part) changes.push(change)
          if (more) continue
          if (!merged && changes.length > 0) {
            if (last === undefined || revision > last.revision) last = { revision, timeMs }
            else if (timeMs > last.timeMs)
              throw invalid(
                `the cluster was rolled back before ${file.path}; move the earlier files to another directory`,
              )
          }
          const since = this.coverage
          if (revision > since.revision && changes.length > 0) {
            this.coverage = furthest(since, { revision, timeMs: timeCoveredBy({ merged, timeMs }) })
            yield { revision, timeMs, merged, changes, since }
          }
          changes = []
        }
      }
    }
  }

  async *#bodiesIn({ path, origin, isOptional }: ChangeFile): AsyncGenerator<Buffer> {
    if (isOptional && origin.revision > this.coverage.revision) return
    try {
      if (origin.revision > this.coverage.revision) throw new Error('the file before it is missing or truncated')
      for await (const frame of framesIn(path)) {
        if (!frame.isFirst) yield frame.body
        if (compareCoverage(frame, this.coverage) > 0) this.blocker = undefined
        this.coverage = furthest(this.coverage, frame)
      }
    } catch (error) {
      this.problems.push(`${path} cannot be used: ${systemReason(error)}`)
      this.blocker ??= this.problems.at(-1)
    }
  }
}

/** Further transactions may follow in the same millisecond, and the time of a merged batch is only an upper bound. */
export function timeCoveredBy({ merged, timeMs = 0 }: Pick<WatchBatch, 'merged' | 'timeMs'>): number {
  return merged ? 0 : timeMs - 1
}

async function* framesIn(
  path: string,
): AsyncGenerator<Coverage & { readonly isFirst: boolean; readonly body: Buffer }> {
  const file = await open(path, 'r')
  let unread = Buffer.alloc(0)
  const take = async (bytes: number): Promise<Buffer | undefined> => {
    while (unread.length < bytes) {
      const { buffer, bytesRead } = await file.read({ buffer: Buffer.allocUnsafe(Math.max(READ_BYTES, bytes)) })
      if (bytesRead === 0) return undefined
      unread = Buffer.concat([unread, buffer.subarray(0, bytesRead)])
    }
    const taken = unread.subarray(0, bytes)
    unread = unread.subarray(bytes)
    return taken
  }
  try {
    let [at, checksum] = [0, 0]
    for (let header = await take(HEADER_BYTES); header !== undefined; header = await take(HEADER_BYTES)) {
      checksum = crc32(header.subarray(0, CHECKED_BYTES), checksum)
      if (checksum !== header.readUInt32LE(CHECKED_BYTES)) throw new Error(`it is damaged at byte ${at}`)
      const body = await take(header.readUInt32LE(0))
      if (body === undefined) return
      if (crc32(body) !== header.readUInt32LE(4)) throw new Error(`it is damaged after byte ${at}`)
      yield { isFirst: at === 0, body, revision: header.readDoubleLE(8), timeMs: header.readDoubleLE(16) }
      at += HEADER_BYTES + body.length
    }
  } finally {
    await file.close()
  }
}
