import { type FileHandle, open, rename, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { createGzip } from 'node:zlib'
import { WatchResponseTag } from '../../../proto/gen/decree/v1/store.tags.ts'
import {
  type Epoch,
  Epochs,
  type KeyChange,
  type WatchBatch,
  WatchResponse,
} from '../../../proto/gen/decree/v1/store.ts'
import { WireReader } from '../../../proto/wire/reader.ts'
import { invalid } from '../../arguments.ts'
import { systemReason } from '../words.ts'
import type { BackupHead } from './format.ts'
import { type Coverage, type Frame, frameEncoder, framesIn } from './frames.ts'
import { joinSpans, type Span, spansOf } from './histories.ts'
import { DRAFT, OPEN } from './series.ts'
import { syncDirectoryAsync, undefinedIfMissing, writeWholeFile } from './whole-file.ts'

// The files of a continuous backup. See "Change files" in docs/internals/formats.md.

const OPEN_FORMAT = 1
const FINISHED_FORMAT = 2
/** A batch that needs more memory than this is read again when its changes are needed. */
const BATCH_BYTES_MAX = 8 * 2 ** 20
/** The memory that a decoded change needs besides its key, owner and value. */
const CHANGE_BYTES = 200
/** More spans might not fit into the first frame, which readers limit to 1 KiB. */
const TITLE_SPANS_MAX = 8

export type { Coverage }
/** The state that a backup contains, or after which a change file begins. */
export type Origin = Coverage & Pick<BackupHead, 'cluster'> & { readonly epoch?: string | undefined }

/** The names of the change files that were before and after a file when it was finished. */
export interface Neighbours {
  readonly previous?: string | undefined
  readonly next?: string | undefined
}

/** Called before each write of about `bytes`. Rejects if the write must not happen. */
export type CheckSpace = (bytes: number) => Promise<void>

export interface ChangeFile {
  /** The path that the file has once it is finished. */
  readonly path: string
  readonly origin: Origin
  /** Whether the file belongs to another backup. The files before it may be deleted, or not be in the chain. */
  readonly isOptional?: boolean
  /** The last revision to read. What an open file has received since it was assigned to a history is unchecked. */
  readonly lastRevision?: number | undefined
}

type Title = Neighbours & Omit<ChangeFile, 'path'> & { readonly spans: readonly Span[] }

export const compareCoverage = (a: Coverage, b: Coverage): number => a.revision - b.revision || a.timeMs - b.timeMs

/** The time of a lower revision does not count. After a rollback, it can be later. */
export function furthest(known: Coverage, { revision, timeMs }: Coverage): Coverage {
  if (revision < known.revision) return known
  const earlier = revision > known.revision && timeMs > 0 ? endBefore(known, timeMs + 1) : known
  return { revision, timeMs: Math.max(earlier.timeMs, timeMs) }
}

/**
 * Ends a coverage before a later change. Only writes store the cluster's time, so idle time can pass again after a wrong
 * clock and a restart.
 */
export function endBefore<Known extends Coverage>(known: Known, changedMs = 0): Known {
  return changedMs > 0 && changedMs < known.timeMs ? { ...known, timeMs: changedMs - 1 } : known
}

/** The changes that lead to the state at `revision`. None of them is later than `timeMs`. */
export interface ChangeBatch extends Coverage {
  /** The changes, of which the last one to a key wins. An array unless the batch is large. Can be read once. */
  readonly parts: (readonly KeyChange[])[] | AsyncIterable<readonly KeyChange[]>
  /** The number of changes in all parts. */
  readonly count: number
  /** Whether the batch may combine several transactions. */
  readonly merged: boolean
  /** How far `timeMs` was ahead of the members' clocks when the batch was recorded. */
  readonly aheadMs: number
  /** What was covered before this batch. */
  readonly since: Coverage
}

/** Without `spans`, the title refers the reader to the frames. */
const titleOf = (format: number, cluster: string, neighbours?: Neighbours, spans?: readonly Span[]): Buffer =>
  Buffer.from(JSON.stringify({ decree: 'changes', format, cluster, ...neighbours, epochs: spans ?? 'in frames' }))

/** Writes a new, open change file. Calls must not overlap. */
export class ChangeWriter implements ChangeFile {
  readonly path: string
  readonly origin: Origin
  bytes = 0
  /** Whether an `append` has succeeded. */
  hasContent = false
  /** Readers ignore a draft, and `close` deletes it. */
  isDraft: boolean
  readonly #encode = frameEncoder()
  #handle: FileHandle | undefined
  /** The first revision whose epoch the file does not name yet. */
  #unnamedRevision: number

  constructor(path: string, origin: Origin, isDraft = false) {
    this.path = path
    this.origin = origin
    this.isDraft = isDraft
    this.#unnamedRevision = origin.revision
  }

  get #openPath(): string {
    return this.path + (this.isDraft ? DRAFT : OPEN)
  }

  /**
   * Appends parts of batches and syncs them. `epochs` are the cluster's. The first call creates the file. After an error,
   * only `close` is allowed.
   */
  async append(batches: WatchBatch[], coverage: Coverage, epochs: readonly Epoch[] = []): Promise<void> {
    const spans = spansOf(epochs, this.#unnamedRevision, coverage.revision)
    if (spans.length > 0) this.#unnamedRevision = coverage.revision + 1
    const body = WatchResponse.encode({ batches, revision: 0, epochs: spans[0] && { epochs: [...spans] } }).finish()
    if (this.#handle === undefined) {
      this.#handle = await open(this.#openPath, 'ax', 0o600)
      await this.#handle.appendFile(this.#frame(titleOf(OPEN_FORMAT, this.origin.cluster), this.origin))
      await syncDirectoryAsync(dirname(this.path))
    }
    await this.#handle.appendFile(this.#frame(body, coverage))
    await this.#handle.datasync()
    this.hasContent = true
    const found = await stat(this.#openPath).catch(undefinedIfMissing)
    if (found?.size !== this.bytes) throw new Error('it was moved, deleted or changed')
  }

  /** Turns a draft into an ordinary open file. */
  async publish(): Promise<void> {
    if (this.#handle !== undefined) await rename(this.path + DRAFT, this.path + OPEN)
    this.isDraft = false
    await syncDirectoryAsync(dirname(this.path))
  }

  async close(): Promise<void> {
    if (this.#handle === undefined) return
    await this.#handle.close()
    // On a full disk, every retry would otherwise leave another file behind.
    if (!this.hasContent || this.isDraft) await rm(this.#openPath, { force: true })
  }

  #frame(body: Uint8Array, coverage: Coverage): Buffer {
    const frame = this.#encode(body, coverage)
    this.bytes += frame.length
    return frame
  }
}

/**
 * Replaces an open file that is no longer being written with its finished form, which never changes. If that fails,
 * renames the file as it is, and rethrows the error.
 */
export async function finishChangeFile(path: string, neighbours: Neighbours, checkSpace?: CheckSpace): Promise<void> {
  const frames = async function* ({ origin, spans }: Title): AsyncGenerator<Buffer> {
    const title = titleOf(
      FINISHED_FORMAT,
      origin.cluster,
      neighbours,
      spans.length > TITLE_SPANS_MAX ? undefined : spans,
    )
    const encode = frameEncoder()
    /** Of several frames without changes, only the last one matters. */
    let idle: Frame | undefined
    for await (const frame of framesIn(path)) {
      if (frame.body.length > 0) await checkSpace?.(frame.body.length)
      if (frame.body.length > 0 && idle !== undefined) yield encode(idle.body, idle)
      idle = frame.body.length === 0 ? frame : undefined
      if (idle === undefined) yield encode(frame.isFirst ? title : frame.body, frame)
    }
    if (idle !== undefined) yield encode(idle.body, idle)
  }
  // After a crash, both forms can exist.
  if ((await stat(path).catch(undefinedIfMissing)) === undefined) {
    try {
      const title = await readTitle(path)
      if (title !== undefined) await writeWholeFile(path, (to) => pipeline(frames(title), createGzip({ level: 1 }), to))
    } catch (error) {
      await rename(path + OPEN, path)
      throw invalid(`${path} was not compressed: ${systemReason(error)}`)
    }
  }
  await rm(path + OPEN, { force: true })
}

/** Reads a change file's header. Returns undefined if it is torn, and throws a `DecreeError` if it is unreadable. */
export async function readTitle(path: string): Promise<Title | undefined> {
  try {
    for await (const { body, revision, timeMs } of framesIn(path, true)) {
      const { format, cluster, previous, next, epochs = [] } = JSON.parse(body.toString())
      if (format !== OPEN_FORMAT && format !== FINISHED_FORMAT) throw new Error('it is from a newer release')
      const evidence = Array.isArray(epochs) ? { spans: epochs } : await readSpans(path)
      return { origin: { cluster: String(cluster), revision, timeMs }, previous, next, ...evidence }
    }
    return undefined
  } catch (error) {
    throw invalid(`${path} cannot be used: ${systemReason(error)}`)
  }
}

async function readSpans(path: string): Promise<Pick<Title, 'spans' | 'lastRevision'>> {
  let spans: readonly Span[] = []
  let lastRevision = 0
  try {
    for await (const { isFirst, body, revision } of framesIn(path)) {
      lastRevision = revision
      // Skip the batches, because decoding them takes several times as long as reading them.
      for (const reader = new WireReader(body); !isFirst && reader.pos < body.length; ) {
        const tag = reader.uint32()
        if (tag !== WatchResponseTag.epochs) reader.skipUnknownField(tag, body.length)
        else spans = joinSpans([...spans, ...spansOf(Epochs.decode(reader.bytes()).epochs, 0, revision)])
      }
    }
  } catch (error) {
    if ('errno' in Object(error)) throw error
    // The file is usable up to the damage, which `ChangeReader` reports.
    return { spans }
  }
  return { spans, lastRevision }
}

/** Reads the changes after a backup, once. The files must be sorted by origin, and may overlap. */
export class ChangeReader {
  /** What the backup and the batches read so far contain. */
  coverage: Coverage
  /** The faults found so far. A torn end of an open file is not a fault. */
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
      let partsRead = 0
      const newBatch = () => ({ firstPart: partsRead, held: [] as KeyChange[][], count: 0, bytes: 0 })
      let batch = newBatch()
      for await (const body of this.#bodiesIn(file)) {
        for (const { revision, timeMs = 0, timeAheadMs: aheadMs = 0, merged, more, again, changes } of partsIn(body)) {
          if (again) batch = newBatch()
          partsRead += 1
          batch.count += changes.length
          for (const { key, owner, value } of changes)
            batch.bytes += CHANGE_BYTES + key.length + owner.length + (value?.length ?? 0)
          if (batch.bytes <= BATCH_BYTES_MAX) batch.held.push(changes)
          if (more) continue
          const { firstPart, held, count, bytes } = batch
          if (!merged && count > 0) {
            if (last === undefined || revision > last.revision) last = { revision, timeMs }
            else if (timeMs > last.timeMs)
              throw invalid(
                `the cluster was rolled back before ${file.path}; move the earlier files to another directory`,
              )
          }
          if (revision > this.coverage.revision && count > 0) {
            const since = endBefore(this.coverage, timeMs)
            this.coverage = furthest(since, { revision, timeMs: timeCoveredBy({ merged, timeMs }) })
            const parts = bytes <= BATCH_BYTES_MAX ? held : rereadParts(file.path, firstPart, partsRead)
            yield { revision, timeMs, aheadMs, merged, parts, count, since }
          }
          batch = newBatch()
        }
      }
    }
  }

  async *#bodiesIn({
    path,
    origin,
    isOptional,
    lastRevision = Number.POSITIVE_INFINITY,
  }: ChangeFile): AsyncGenerator<Buffer> {
    if (isOptional && origin.revision > this.coverage.revision) return
    try {
      if (origin.revision > this.coverage.revision) throw new Error('the file before it is missing or truncated')
      for await (const frame of framesIn(path)) {
        if (frame.revision > lastRevision) return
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

function partsIn(body: Buffer): readonly WatchBatch[] {
  return WatchResponse.decode(new WireReader(body)).batches
}

/** Yields a file's parts from number `from` until before `to`. Finishing a file does not change these numbers. */
async function* rereadParts(path: string, from: number, to: number): AsyncGenerator<readonly KeyChange[]> {
  try {
    let number = 0
    for await (const { isFirst, body } of framesIn(path)) {
      if (!isFirst) {
        for (const { changes } of partsIn(body)) {
          if (number >= from) yield changes
          if (++number === to) return
        }
      }
    }
    throw new Error('it is truncated')
  } catch (error) {
    throw invalid(`${path} cannot be used: ${systemReason(error)}`)
  }
}

/** Further transactions may follow in the same millisecond, and the time of a merged batch is only an upper bound. */
export function timeCoveredBy({ merged, timeMs = 0 }: Pick<WatchBatch, 'merged' | 'timeMs'>): number {
  return merged ? 0 : timeMs - 1
}
