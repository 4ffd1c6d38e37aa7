import { StoreError } from '../errors.ts'
import {
  decodeHead,
  encodeHead,
  FRAME_HEADER_BYTES,
  type Frame,
  Framing,
  frameSize,
  frameStartsAt,
  HEAD_BYTES,
  LOG_FORMAT,
  sizeInFrame,
} from './frame.ts'
import type { LogPlace, LogPosition, LogReading, WriteAheadLog } from './log.ts'

/** The files of a log, by segment number. */
export interface SegmentFiles {
  /** The name that identifies this log in error messages. */
  readonly place: string
  /** Numbers of the existing segments, ascending. */
  list(): readonly number[]
  read(segment: number): Uint8Array
  /**
   * Writes into a segment and calls `done`, possibly synchronously, when the bytes are durable. Only one write may be
   * in progress. If `mustBlock` is true, the implementation should use a blocking write if it can.
   *
   * If a crash interrupts the write, any subset of its 512-byte sectors may have reached the disk. Data outside the
   * written range is unaffected.
   */
  write(segment: number, offset: number, bytes: Uint8Array, done: () => void, mustBlock?: boolean): void
  /** Replaces the sync mark, which is stored apart from the segments. A power cut may bring back an earlier mark. */
  writeMark(bytes: Uint8Array): void
  /** Returns no bytes if there is no sync mark. */
  readMark(): Uint8Array
  /**
   * Creates a segment of at least `bytes` bytes that begins with the header `head`. The remaining contents are
   * arbitrary, since an old segment's file may be reused. Calls `done` asynchronously once the whole segment is
   * durable. If a crash occurs before then, the segment may or may not exist.
   */
  create(segment: number, head: Uint8Array, bytes: number, done: () => void): void
  /** Removes a segment. The removal need not be durable, so the segment may reappear after a crash. */
  remove(segment: number): void
}

export interface SegmentLogOptions {
  /** Size of a segment. Default 16 MiB. */
  readonly segmentBytes: number
  /**
   * Size of the first segment. Default 1 MiB. A new store cannot start until this segment has been created, so the
   * default is much smaller than `segmentBytes`.
   */
  readonly firstSegmentBytes: number
}

export const SEGMENT_LOG_DEFAULTS: SegmentLogOptions = { segmentBytes: 16 * 2 ** 20, firstSegmentBytes: 2 ** 20 }

/** Defers `run` to a later turn of the event loop, so that the node can send its pending messages first. */
export type Soon = (run: () => void) => void

/** The dependencies of one store's log. */
interface LogContext {
  readonly files: SegmentFiles
  readonly storeId: Uint8Array
  /** Encodes the sync mark, as a frame without records in the imaginary segment 0. */
  readonly markFraming: Framing
  readonly soon: Soon
  readonly options: SegmentLogOptions
}

/** Stores a write-ahead log in segment files. */
export class SegmentLogPlace implements LogPlace {
  readonly #files: SegmentFiles
  readonly #contextFor: (storeId: Uint8Array) => LogContext

  constructor(files: SegmentFiles, soon: Soon, options: SegmentLogOptions = SEGMENT_LOG_DEFAULTS) {
    this.#files = files
    this.#contextFor = (storeId) => ({ files, storeId, markFraming: new Framing(storeId, 0), soon, options })
  }

  hasRecords(): boolean {
    return this.#files.list().some((segment) => {
      const bytes = this.#files.read(segment)
      const head = decodeHead(bytes)
      return head !== null && new Framing(head.storeId, head.segment).hasLaterFrame(bytes, HEAD_BYTES, 0)
    })
  }

  read(storeId: Uint8Array, from: LogPosition): SegmentReading {
    return new SegmentReading(this.#contextFor(storeId), from)
  }

  begin(storeId: Uint8Array, done: (log: WriteAheadLog) => void): void {
    this.beginAt(storeId, { segment: 1, offset: HEAD_BYTES, sequence: 0 }, done)
  }

  /**
   * Replaces the log with an empty one that starts at `position`, the replay position recorded in the store's tables.
   *
   * We create the new segment before removing the old ones, so that a crash always leaves at least one segment. Without
   * any segments, a store whose tables were lost would look like a new store.
   */
  beginAt(storeId: Uint8Array, position: LogPosition, done: (log: WriteAheadLog) => void): void {
    const { segment } = position
    const context = this.#contextFor(storeId)
    createSegment(context, segment, () => {
      for (const other of this.#files.list()) if (other !== segment) this.#files.remove(other)
      done(openLog(context, position, 0, segment))
    })
  }
}

function sizeOf(segment: number, options: SegmentLogOptions): number {
  return segment === 1 ? options.firstSegmentBytes : options.segmentBytes
}

function createSegment({ files, storeId, options }: LogContext, segment: number, done: () => void): void {
  const bytes = sizeOf(segment, options)
  files.create(segment, encodeHead({ format: LOG_FORMAT, storeId, segment, bytes }), bytes, done)
}

/** Records that a frame is durable, so that recovery can distinguish its loss from an interrupted write. */
function markSynced({ files, markFraming }: LogContext, sequence: number): void {
  files.writeMark(markFraming.encode({ sequence, records: [] }))
}

function removeBefore(files: SegmentFiles, first: number): void {
  for (const segment of files.list()) if (segment < first) files.remove(segment)
}

export class SegmentReading implements LogReading {
  /** Whether a crash cut the last write short. That write was never reported as durable. */
  isTorn = false
  /** Whether any obsolete segments still exist. A segment is obsolete if it precedes the one where replay starts. */
  readonly hasRemains: boolean
  readonly #context: LogContext
  readonly #segments: readonly number[]
  #position: LogPosition
  #bytes = 0
  /** The last frame that was read, with its segment and offset. */
  #latest: { readonly segment: number; readonly offset: number; readonly bytes: Uint8Array } | null = null

  constructor(context: LogContext, from: LogPosition) {
    this.#context = context
    this.#position = from
    const all = context.files.list()
    this.#segments = all.filter((segment) => segment >= from.segment)
    this.hasRemains = all.length > this.#segments.length
    for (const [index, segment] of this.#segments.entries()) {
      if (segment !== from.segment + index) this.#throwCorrupt(`lacks segment ${from.segment + index}`)
    }
    if (this.#segments.length === 0) this.#throwCorrupt(`lacks segment ${from.segment}`)
  }

  *records(): Iterable<Uint8Array> {
    let isOver = false
    for (const segment of this.#segments) {
      const bytes = this.#readSegment(segment)
      const framing = new Framing(this.#context.storeId, segment)
      if (isOver) {
        if (framing.hasLaterFrame(bytes, HEAD_BYTES, 0)) this.#throwCorrupt('is damaged before its last record')
        continue
      }
      if (segment !== this.#position.segment) this.#position = { ...this.#position, segment, offset: HEAD_BYTES }
      const frames = this.#frames(bytes, framing)
      for (let next = frames.next(); ; next = frames.next()) {
        if (next.done) {
          isOver = !next.value
          break
        }
        for (const record of next.value.records) {
          this.#bytes += record.length
          yield record
        }
      }
    }
    if (!isOver) this.#throwCorrupt(`lacks segment ${this.#position.segment + 1}`)
    this.#checkSyncMark()
  }

  /**
   * Yields the frames from the current position on, and advances the position. Returns whether the log continues in the
   * next segment.
   */
  *#frames(bytes: Uint8Array, framing: Framing): Generator<Frame, boolean> {
    for (;;) {
      const { segment, offset, sequence } = this.#position
      const found = framing.decode(bytes, offset)
      // An invalid frame normally marks the end of the log. But we write one frame at a time, so a crash can tear only
      // the last one. A valid frame after this point therefore means corruption.
      if (found === null || found.frame.sequence !== sequence + 1) {
        if (framing.hasLaterFrame(bytes, offset, sequence)) this.#throwCorrupt('is damaged before its last record')
        this.isTorn = found === null && frameStartsAt(bytes, offset, sequence + 1)
        return false
      }
      this.#latest = { segment, offset, bytes: bytes.subarray(offset, found.end) }
      this.#position = { segment, offset: found.end, sequence: sequence + 1 }
      if (found.frame.records.length === 0) return true
      yield found.frame
    }
  }

  /**
   * Opens the log for appending, after rewriting the last frame to make sure that it is durable. If the previous
   * process was killed before syncing, that frame may exist only in the page cache.
   */
  resume(done: (log: WriteAheadLog) => void): void {
    const { files } = this.#context
    removeBefore(files, this.#segments[0] ?? 0)
    const last = this.#segments.at(-1) ?? this.#position.segment
    const log = openLog(this.#context, this.#position, this.#bytes, last)
    const latest = this.#latest
    if (latest === null) return done(log)
    files.write(latest.segment, latest.offset, latest.bytes, () => {
      markSynced(this.#context, this.#position.sequence)
      done(log)
    })
  }

  /** Throws if the log ends before a frame that was durable. The node may have acknowledged that frame's writes. */
  #checkSyncMark(): void {
    const { files, markFraming } = this.#context
    const synced = markFraming.decode(files.readMark(), 0)?.frame.sequence ?? 0
    const { sequence } = this.#position
    if (synced > sequence)
      this.#throwCorrupt(`is damaged: it was synced up to frame ${synced}, but ends at frame ${sequence}`)
  }

  #readSegment(segment: number): Uint8Array {
    const { files, storeId } = this.#context
    const bytes = files.read(segment)
    const head = decodeHead(bytes)
    if (head === null) this.#throwCorrupt(`is damaged at the beginning of segment ${segment}`)
    if (head.format > LOG_FORMAT) {
      const formats = `in format ${head.format}; this node reads formats up to ${LOG_FORMAT}`
      throw new StoreError(
        'newer_format',
        `the write-ahead log in ${files.place} was written by a newer release, ${formats}.`,
      )
    }
    if (Buffer.compare(head.storeId, storeId) !== 0) this.#throwCorrupt(`holds a segment of another store, ${segment}`)
    if (head.segment !== segment) this.#throwCorrupt(`holds segment ${head.segment} under the number ${segment}`)
    if (bytes.length < head.bytes) this.#throwCorrupt(`is truncated in segment ${segment}`)
    return bytes
  }

  #throwCorrupt(how: string): never {
    throw new StoreError('corrupt', `the write-ahead log in ${this.#context.files.place} ${how}.`)
  }
}

interface QueuedRecord {
  readonly record: Uint8Array
  readonly durable: () => void
}

/**
 * Opens the log for appending at `position`. `bytes` is the total size of the records so far, and `last` is the highest
 * existing segment.
 */
function openLog(means: LogContext, position: LogPosition, bytes: number, last: number): WriteAheadLog {
  const { files, storeId, soon, options } = means
  let framing = new Framing(storeId, position.segment)
  const waiting: QueuedRecord[] = []
  const quiet: (() => void)[] = []
  /** `isCreating` is true while the next segment file is being created. */
  let isWriting = false
  let isFlushDue = false
  let isCreating = false

  const flushSoon = (): void => {
    if (isFlushDue || isWriting) return
    isFlushDue = true
    soon(() => {
      isFlushDue = false
      flush()
    })
  }

  /** Writes one frame with as many of the queued records as fit in the current segment. */
  const flush = (): void => {
    if (isWriting) return
    if (waiting.length === 0) {
      for (const run of quiet.splice(0)) run()
      return
    }
    const segmentBytes = sizeOf(position.segment, options)
    const room = segmentBytes - position.offset - FRAME_HEADER_BYTES
    let count = 0
    let size = 0
    for (const { record } of waiting) {
      const more = sizeInFrame(record.length)
      if (frameSize(size + more) > room && (count > 0 || position.offset > HEAD_BYTES)) break
      size += more
      count += 1
    }
    if (count === 0) return switchSegment()
    const frame = waiting.splice(0, count)
    write({ sequence: position.sequence + 1, records: frame.map(({ record }) => record) }, () => {
      if (position.offset > segmentBytes / 2) createNextSegment()
      if (waiting.length === 0) for (const run of quiet.splice(0)) run()
      for (const { durable } of frame) durable()
      if (waiting.length > 0) flushSoon()
    })
  }

  const write = (frame: Frame, done: () => void): void => {
    const { segment, offset } = position
    const encoded = framing.encode(frame)
    isWriting = true
    const written = () => {
      isWriting = false
      position = { segment, offset: offset + encoded.length, sequence: frame.sequence }
      markSynced(means, frame.sequence)
      done()
    }
    // Use a blocking write if any callbacks are waiting for the log to become idle. With asynchronous writes, new
    // records could keep arriving and the log might never drain.
    files.write(segment, offset, encoded, written, quiet.length > 0)
  }

  /**
   * Switches to the next segment, or starts creating it if it does not exist yet. We end the current segment with an
   * empty frame that means "continued in the next segment", so that recovery can detect a missing file.
   */
  const switchSegment = (): void => {
    if (last === position.segment) return createNextSegment()
    write({ sequence: position.sequence + 1, records: [] }, () => {
      position = { ...position, segment: position.segment + 1, offset: HEAD_BYTES }
      framing = new Framing(storeId, position.segment)
      flush()
    })
  }

  const createNextSegment = (): void => {
    if (isCreating || last > position.segment) return
    isCreating = true
    createSegment(means, last + 1, () => {
      isCreating = false
      last += 1
      flush()
    })
  }

  return {
    get position() {
      return position
    },
    get bytes() {
      return bytes
    },
    append: (record, durable) => {
      waiting.push({ record, durable })
      bytes += record.length
      flushSoon()
    },
    whenQuiet: (run) => {
      quiet.push(run)
      flush()
    },
    truncate: ({ segment }) => removeBefore(files, segment),
  }
}
