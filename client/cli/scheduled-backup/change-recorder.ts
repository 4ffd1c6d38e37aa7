import { dirname } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { ALL_ENTRIES } from '../../../proto/wire/entries-format.ts'
import { ChangeWriter, type CheckSpace, type Coverage, type Origin } from '../../admin/backup/change-file.ts'
import type { ClusterAccess } from '../../admin/fetch-status.ts'
import { systemReason } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import { connectSession } from '../../connect.ts'
import { DecreeError } from '../../errors.ts'
import { programOf, stateOf } from '../../program/requests.ts'
import { dialGrpc } from '../../session/grpc.ts'
import type { Session } from '../../session/session.ts'
import { type Feed, type FeedConsumer, openFeed } from '../../watch/feed.ts'
import { lineageOf, splitLineage } from '../../watch/position.ts'
import { asInt } from '../../wire/parts.ts'
import {
  createRecorderState,
  type RecorderEffect,
  type RecorderEvent,
  stepRecorder,
  TICK_MS,
  UNSERVED_MS_MAX,
} from './recorder-state.ts'
import type { RecorderStatus } from './writer-state.ts'

/** A file should be replaced once it has this size. */
const FILE_BYTES = 16 * 1024 * 1024
const POLL_MS = 10

/** Watches all entries of a cluster, and appends their changes to one file at a time. See `stepRecorder`. */
export class ChangeRecorder {
  readonly #state = createRecorderState()
  readonly #session: Session
  readonly #checkSpace: CheckSpace | undefined
  readonly #feed: Feed
  readonly #timer: NodeJS.Timeout
  readonly #retainer: FeedConsumer
  readonly #retainingWatch: number
  #watch = 0
  #file: ChangeWriter | undefined
  /** The last of the queued file operations. It never rejects. */
  #writing: Promise<void> = Promise.resolve()
  #hasWriteFailed = false

  static async open({ servers, credentials }: ClusterAccess, checkSpace?: CheckSpace): Promise<ChangeRecorder> {
    return new ChangeRecorder(await connectSession({ servers }, undefined, dialGrpc(credentials)), checkSpace)
  }

  private constructor(session: Session, checkSpace?: CheckSpace) {
    this.#checkSpace = checkSpace
    this.#session = session
    this.#feed = openFeed(session, {
      lost: (error) => this.#step({ type: 'lost', error }),
      served: () => this.#step({ type: 'served' }),
    })
    // Any watch makes its node retain changes, so use a prefix that matches next to nothing.
    const ignore = () => {}
    const handlers = { received: ignore, progressed: ignore, interrupted: ignore, end: this.end }
    this.#retainer = { prefix: '\u0001\u0001', after: 0, lineage: undefined, ...handlers }
    this.#retainingWatch = this.#feed.add(this.#retainer)
    this.#timer = setInterval(() => {
      this.#feed.credit(this.#watch)
      this.#step({ type: 'tick' })
    }, TICK_MS)
  }

  /** Why the recorder has stopped, if it has. */
  get failure(): DecreeError | undefined {
    return this.#state.life.name === 'failed' ? this.#state.life.error : undefined
  }

  get cluster(): string {
    return this.#state.position.cluster
  }

  /** The path of the file that receives the changes. Once that file has content, all earlier files are closed. */
  get path(): string | undefined {
    return this.#file?.path
  }

  /** A file is due if it is large or its first change is `fileMs` old, and the next one needs no new watch. */
  status(fileMs: number): RecorderStatus {
    const { life, watch, savedMs, nowMs, changedAtMs } = this.#state
    const file = this.#file?.isDraft ? undefined : this.#file
    const isOld = changedAtMs !== undefined && nowMs - changedAtMs >= fileMs
    return {
      savedMs,
      isFinished: life.name === 'finished',
      isFileEmpty: file?.hasContent === false,
      isFileDue: watch === 'served' && file?.hasContent === true && (isOld || file.bytes >= FILE_BYTES),
      unchangedMs: changedAtMs === undefined ? undefined : file?.origin.timeMs,
    }
  }

  /**
   * Waits until a node retains changes, or sets `failure`. Call this before a full backup: a node that has just
   * started rejects watches for a moment, and would lose the changes that follow the backup.
   */
  async retain(): Promise<void> {
    for (let waitedMs = 0; this.failure === undefined && this.#retainer.lineage === undefined; waitedMs += POLL_MS) {
      if (waitedMs > UNSERVED_MS_MAX) this.end(new DecreeError('timeout', 'no server has accepted the watch'))
      await pause(POLL_MS)
    }
  }

  /**
   * Records into a draft during a full backup that no recording leads up to. Call this after `retain`, and before the
   * snapshot. After a long backup, the cluster may no longer have the changes that followed its snapshot. `endOf`
   * returns the end of a cluster's files in the directory.
   */
  async recordDraft(path: string, endOf: (cluster: string) => Promise<Origin | undefined>): Promise<void> {
    const { cluster } = splitLineage(this.#retainer.lineage)
    if (cluster === undefined) return
    const end = await endOf(cluster)
    // Opening a session takes a revision. After a rollback, that begins the epoch which sets the new files apart.
    const now = await this.#readClock(UNSERVED_MS_MAX, end !== undefined)
    // Without epochs, the draft would seem to continue the earlier files. No watch can resume from revision 0.
    const revisionMin = end === undefined || (end.epoch && this.#feed.epochs.length > 0) ? 0 : end.revision
    if (now !== undefined && now.revision > revisionMin)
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

  /** Starts a new file with the changes after `from`. By default, the file continues the previous one. */
  record(path: string, from?: Origin, isDraft = false): void {
    this.#step({ type: 'record', path, from, isDraft })
  }

  /** Saves every change that was committed before this call, or sets `failure`. */
  async finish(): Promise<void> {
    const until = await this.#readClock()
    if (until !== undefined) this.#step({ type: 'finish', until })
    while (!['finished', 'failed'].includes(this.#state.life.name)) await pause(POLL_MS)
  }

  /** Disconnects, and waits until the changes received so far are written. Deletes a draft. */
  async close(): Promise<void> {
    this.end(new DecreeError('closed', 'the backup has stopped'))
    await this.#writing
  }

  readonly end = (error: DecreeError): void => {
    this.#step({ type: 'fail', error })
  }

  #step(event: RecorderEvent): void {
    for (const effect of stepRecorder(this.#state, event)) this.#perform(effect)
  }

  #perform(effect: RecorderEffect): void {
    switch (effect.type) {
      case 'watch':
        this.#feed.remove(this.#watch)
        this.#watch = this.#feed.add(this.#consumerFrom(effect.from))
        return
      case 'pause':
        return this.#feed.setPaused(this.#watch, effect.isPaused)
      case 'readClock':
        return void this.#readClock().then((reading) => reading && this.#step({ type: 'clockRead', reading }))
      case 'openFile':
        this.#enqueue((file) => file.close())
        this.#file = new ChangeWriter(effect.path, effect.origin, effect.isDraft)
        return
      case 'append':
        return this.#enqueue(async (file) => {
          if (this.#hasWriteFailed) return
          await this.#checkSpace?.(effect.bytes)
          await file.append(effect.batches, effect.coverage, effect.epochs)
          this.#step({ type: 'appended', coverage: effect.coverage })
        })
      case 'close':
        clearInterval(this.#timer)
        this.#enqueue((file) => file.close())
        for (const watch of [this.#watch, this.#retainingWatch]) this.#feed.remove(watch)
        return this.#session.close()
      default:
        effect satisfies never
    }
  }

  #consumerFrom({ cluster, epoch }: Origin): FeedConsumer {
    const state = this.#state
    const source = () => ({ cluster: splitLineage(consumer.lineage).cluster, epochs: this.#feed.epochs })
    const consumer: FeedConsumer = {
      prefix: ALL_ENTRIES,
      get after() {
        return state.position.revision
      },
      lineage: lineageOf(cluster, epoch),
      received: (part) => this.#step({ type: 'received', part, ...source() }),
      progressed: (revision) => this.#step({ type: 'progressed', revision, ...source() }),
      interrupted: () => this.#step({ type: 'interrupted' }),
      end: this.end,
    }
    return consumer
  }

  async #readClock(timeoutMs = Number.POSITIVE_INFINITY, opensSession = false): Promise<Coverage | undefined> {
    try {
      const response = await this.#session.execute(programOf('return now();', {}), opensSession, { timeoutMs })
      return { revision: Number(stateOf(response).at), timeMs: Number(asInt(response.value.value)) }
    } catch (error) {
      this.end(DecreeError.from(error))
      return undefined
    }
  }

  #enqueue(operation: (file: ChangeWriter) => Promise<void>): void {
    const file = this.#file
    if (file === undefined) return
    const fail = (error: unknown): void => {
      this.#hasWriteFailed = true
      // Each retry uses a new file. Omit its name, so that the failure is recognized as a repetition.
      const why = `a change file in ${dirname(file.path)} cannot be written: ${systemReason(error)}`
      this.end(error instanceof DecreeError ? error : invalid(why))
    }
    this.#writing = this.#writing.then(() => operation(file)).catch(fail)
  }
}
