import { dirname } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { WatchBatch } from '../../../proto/gen/decree/v1/store.ts'
import { ALL_ENTRIES } from '../../../proto/wire/entries-format.ts'
import { invalid } from '../../arguments.ts'
import { connectSession } from '../../connect.ts'
import { DecreeError } from '../../errors.ts'
import { programOf, stateOf } from '../../program/requests.ts'
import { explainOldServer } from '../../released/probes.ts'
import { dialGrpc } from '../../session/grpc.ts'
import type { Session } from '../../session/session.ts'
import { type Feed, type FeedConsumer, openFeed } from '../../watch/feed.ts'
import { asInt } from '../../wire/parts.ts'
import type { ClusterAccess } from '../fetch-status.ts'
import { systemReason } from '../words.ts'
import { ChangeWriter, type CheckSpace, type Coverage, type Origin, timeCoveredBy } from './change-file.ts'

/** Changes are written at this interval or when they reach `FLUSH_BYTES`, unless a write is still in progress. */
const FLUSH_MS = 500
const FLUSH_BYTES = 1024 * 1024
/** Above this backlog, a large batch waits for the disk. */
const PAUSE_BYTES = 4 * 1024 * 1024
/** The recorder fails if this much is waiting for a slow disk. */
const PENDING_BYTES_MAX = 64 * 1024 * 1024
/** A file should be replaced once it has this size. */
const FILE_BYTES = 16 * 1024 * 1024
const POLL_MS = 10
const CHANGE_BYTES = 200
/** The recorder fails if no server has accepted its watch for this long. */
const UNSERVED_MS_MAX = 10_000

/** The changes since the latest backup cannot be recorded, so a new full backup is needed. */
export class Gap extends DecreeError {
  constructor(why: string) {
    super('compacted', `a new full backup is needed, because ${why}`)
  }
}

/** Watches all entries of a cluster, and appends their changes to one file at a time. */
export class ChangeRecorder implements FeedConsumer {
  readonly prefix = ALL_ENTRIES
  after = 0
  cluster: string | undefined
  lineage: string | undefined
  /** Why the recorder has stopped, if it has. */
  failure: DecreeError | undefined
  /** The cluster time up to which this recorder has synced all changes. */
  savedMs: number | undefined
  /** Whether `finish` has succeeded. */
  isFinished = false
  readonly #session: Session
  readonly #checkSpace: CheckSpace | undefined
  readonly #feed: Feed
  readonly #retainingWatch: number
  readonly #retainer: FeedConsumer
  #isRetaining = false
  #watch = 0
  #file: ChangeWriter | undefined
  /** The last of the queued file operations, or undefined if the disk is idle. */
  #writing: Promise<void> | undefined
  #hasWriteFailed = false
  #pending: WatchBatch[] = []
  #pendingBytes = 0
  #coveredMs = 0
  #isServed = false
  /** Whether the last part received is not the end of its batch. A batch cannot span two files. */
  #isMidBatch = false
  /** A revision and a time at which it was current. Idle periods are covered only through such readings. */
  #reading: Coverage | 'requested' | undefined
  #flushTimer: NodeJS.Timeout | undefined
  #unservedTimer: NodeJS.Timeout | undefined

  static async open({ servers, credentials }: ClusterAccess, checkSpace?: CheckSpace): Promise<ChangeRecorder> {
    return new ChangeRecorder(await connectSession({ servers }, undefined, dialGrpc(credentials)), checkSpace)
  }

  private constructor(session: Session, checkSpace: CheckSpace | undefined) {
    this.#checkSpace = checkSpace
    this.#session = session
    this.#feed = openFeed(session, {
      lost: (error) => {
        this.#unservedTimer ??= setTimeout(() => this.end(error), UNSERVED_MS_MAX)
      },
      served: () => {
        clearTimeout(this.#unservedTimer)
        this.#unservedTimer = undefined
      },
    })
    // Any watch makes its node retain changes, so use a prefix that matches next to nothing.
    this.#retainer = {
      prefix: '\u0001\u0001',
      after: 0,
      lineage: undefined,
      received: () => {
        this.#isRetaining = true
      },
      progressed: () => {},
      interrupted: () => {},
      end: (error) => this.end(error),
    }
    this.#retainingWatch = this.#feed.add(this.#retainer)
  }

  /**
   * Waits until a node retains changes, or sets `failure`. Call this before a full backup: a node that has just
   * started rejects watches for a moment, and would lose the changes that follow the backup.
   */
  async retain(): Promise<void> {
    const untilMs = performance.now() + UNSERVED_MS_MAX
    while (this.failure === undefined && !this.#isRetaining) {
      if (performance.now() > untilMs) this.end(new DecreeError('timeout', 'no server has accepted the watch'))
      await pause(POLL_MS)
    }
  }

  /**
   * Records into a draft during a full backup that no recording leads up to. Call this after `retain`, and before the
   * snapshot. After a long backup, the cluster may no longer have the changes that followed its snapshot.
   * `lastRevisionOf` returns the latest revision that the directory has of a cluster, or 0.
   */
  async recordDraft(path: string, lastRevisionOf: (cluster: string) => Promise<number>): Promise<void> {
    const cluster = this.#retainer.lineage?.split('_')[0]
    if (cluster === undefined) return
    // After a rollback, the draft would seem to continue the earlier files. No watch can resume from revision 0.
    const lastRevision = await lastRevisionOf(cluster)
    const now = await this.#fetchReading(UNSERVED_MS_MAX)
    if (now !== undefined && now.revision > lastRevision && this.#file === undefined)
      this.record(path, { cluster, revision: now.revision, timeMs: now.timeMs - 1 }, true)
  }

  /** Publishes the draft if it continues `backup`, and returns whether it does. Otherwise deletes the draft. */
  async publishDraft(backup: Pick<Origin, 'cluster' | 'revision'>): Promise<boolean> {
    if (this.failure !== undefined || !this.#file?.isDraft) return false
    const { cluster, revision } = this.#file.origin
    const continuesBackup = cluster === backup.cluster && revision <= backup.revision
    if (continuesBackup) this.#enqueue((file) => file.publish())
    await (continuesBackup ? this.#writing : this.close())
    return continuesBackup
  }

  /** If the recorder is writing a draft, stops it and deletes the draft. */
  async discardDraft(): Promise<void> {
    if (this.#file?.isDraft) await this.close()
  }

  /** The file that receives the changes, unless it is a draft. Once it has content, all earlier files are closed. */
  get file(): Pick<ChangeWriter, 'path' | 'origin' | 'hasContent' | 'changedAtMs'> | undefined {
    return this.#file?.isDraft ? undefined : this.#file
  }

  /** Whether the file is large or its first change is `fileMs` old, and a new file can begin without a new watch. */
  isFileDue(fileMs: number): boolean {
    const { bytes = 0, changedAtMs = Number.POSITIVE_INFINITY } = this.#file ?? {}
    return this.#isServed && !this.#isMidBatch && (bytes >= FILE_BYTES || performance.now() - changedAtMs >= fileMs)
  }

  /** Starts a new file with the changes after `from`. By default, the file continues the previous one. */
  record(path: string, from?: Origin, isDraft = false): void {
    if (this.failure !== undefined) return
    const keepsWatch = from === undefined && this.#isServed && !this.#isMidBatch
    this.#closeFile(keepsWatch)
    const origin = from ?? { cluster: this.cluster ?? '', revision: this.after, timeMs: this.#coveredMs }
    this.#file = new ChangeWriter(path, origin, isDraft)
    this.cluster = origin.cluster
    this.lineage = origin.cluster
    this.after = origin.revision
    this.#coveredMs = origin.timeMs
    if (!keepsWatch) this.#watch = this.#feed.add(this)
    this.#flushTimer ??= setInterval(() => {
      this.#feed.credit(this.#watch)
      if (this.#isServed) this.#readClock()
      if (this.#writing === undefined) this.#flush()
    }, FLUSH_MS)
  }

  received(part: WatchBatch): void {
    const { revision, changes, reset, more } = part
    // A watch from revision 0 always begins with a reset.
    const isGap = reset && (this.after > 0 || revision > 0 || changes.length > 0)
    if (isGap || this.lineage?.split('_')[0] !== this.#file?.origin.cluster)
      return this.end(new Gap('the cluster was replaced, or no longer has all changes since the previous one'))
    this.#isServed = true
    this.#isMidBatch = more
    this.#pending.push(part)
    for (const { key, value } of changes) this.#pendingBytes += CHANGE_BYTES + key.length + (value?.length ?? 0)
    if (!more) this.progressed(revision)
    this.#coveredMs = Math.max(this.#coveredMs, timeCoveredBy(part))
    if (this.#pendingBytes >= FLUSH_BYTES && this.#writing === undefined) this.#flush()
    if (more && this.#pendingBytes >= PAUSE_BYTES) this.#feed.setPaused(this.#watch, true)
    if (this.#pendingBytes > PENDING_BYTES_MAX) this.end(new Gap('the directory is too slow for the changes'))
  }

  progressed(revision: number): void {
    if (this.failure === undefined) this.after = Math.max(this.after, revision)
  }

  interrupted(): void {
    // Make readers discard the parts of an unfinished batch.
    if (this.#isServed) this.#pending.push({ ...WatchBatch.decode(new Uint8Array()), again: true, more: true })
    this.#isServed = false
  }

  /** Saves every change that was committed before this call, or sets `failure`. */
  async finish(): Promise<void> {
    const now = await this.#fetchReading()
    while (this.failure === undefined && !(this.#isServed && this.after >= (now?.revision ?? 0))) await pause(POLL_MS)
    if (this.failure !== undefined || now === undefined) return
    this.#coveredMs = Math.max(this.#coveredMs, now.timeMs - 1)
    this.#flush()
    await this.#writing
    this.isFinished = this.failure === undefined
  }

  /** Disconnects, and waits until the changes received so far are written. */
  async close(): Promise<void> {
    this.end(new DecreeError('closed', 'the backup has stopped'))
    await this.#writing
  }

  end(error: DecreeError): void {
    if (this.failure !== undefined) return
    // Before 0.3.0, nodes reject the watch's prefix as malformed.
    this.failure = explainOldServer(error, 'continuous backups', 'protocol_error')
    clearInterval(this.#flushTimer)
    clearTimeout(this.#unservedTimer)
    this.#closeFile()
    this.#feed.remove(this.#retainingWatch)
    this.#session.close()
  }

  #closeFile(keepsWatch = false): void {
    if (!keepsWatch) this.#feed.remove(this.#watch)
    // The file must reach the revision at which the next one begins.
    if (this.#pending.length > 0 || this.failure === undefined) this.#flush()
    this.#isServed = keepsWatch
    this.#enqueue((file) => file.close())
  }

  #readClock(): void {
    const reading = this.#reading
    if (reading === 'requested' || (reading?.revision ?? 0) > this.after) return
    this.#coveredMs = Math.max(this.#coveredMs, (reading?.timeMs ?? 0) - 1)
    this.#reading = 'requested'
    void this.#fetchReading().then((next) => {
      this.#reading = next
    })
  }

  async #fetchReading(timeoutMs = Number.POSITIVE_INFINITY): Promise<Coverage | undefined> {
    try {
      const response = await this.#session.execute(programOf('return now();', {}), false, { timeoutMs })
      return { revision: Number(stateOf(response).at), timeMs: Number(asInt(response.value.value)) }
    } catch (error) {
      this.end(DecreeError.from(error))
      return undefined
    }
  }

  #flush(): void {
    if (!this.#isServed && this.#pending.length === 0) return
    const [batches, coverage] = [this.#pending, { revision: this.after, timeMs: this.#coveredMs }]
    const bytes = this.#pendingBytes
    this.#pending = []
    this.#pendingBytes = 0
    this.#feed.setPaused(this.#watch, false)
    this.#enqueue(async (file) => {
      if (this.#hasWriteFailed) return
      await this.#checkSpace?.(bytes)
      await file.append(batches, coverage)
      this.savedMs = coverage.timeMs
    })
  }

  #enqueue(operation: (file: ChangeWriter) => Promise<void>): void {
    const file = this.#file
    if (file === undefined) return
    const writing = Promise.resolve(this.#writing).then(async () => {
      await operation(file).catch((error: unknown) => {
        this.#hasWriteFailed = true
        if (error instanceof DecreeError) return this.end(error)
        // Each retry uses a new file. Omit its name, so that the failure is recognized as a repetition.
        this.end(invalid(`a change file in ${dirname(file.path)} cannot be written: ${systemReason(error)}`))
      })
      if (this.#writing !== writing) return
      this.#writing = undefined
      if (this.#pendingBytes >= FLUSH_BYTES) this.#flush()
    })
    this.#writing = writing
  }
}
