import { WatchBatch } from '../../../proto/gen/decree/v1/store.ts'
import { ALL_ENTRIES } from '../../../proto/wire/entries-format.ts'
import { invalid } from '../../arguments.ts'
import { connectSession } from '../../connect.ts'
import { DecreeError } from '../../errors.ts'
import { programOf, stateOf } from '../../program/requests.ts'
import { dialGrpc } from '../../session/grpc.ts'
import type { Session } from '../../session/session.ts'
import { type Feed, type FeedConsumer, openFeed } from '../../watch/feed.ts'
import { asInt } from '../../wire/parts.ts'
import type { ClusterAccess } from '../fetch-status.ts'
import { systemReason } from '../words.ts'
import { ChangeWriter, type Coverage } from './change-file.ts'

/** Changes are written at this interval, or as soon as they reach `PENDING_BYTES_MAX`. */
const FLUSH_MS = 500
const PENDING_BYTES_MAX = 1024 * 1024
const CHANGE_BYTES = 200
/** The recorder fails if no server has accepted its watch for this long. */
const UNSERVED_MS_MAX = 10_000

/** The changes since the latest backup cannot be recorded, so a new full backup is needed. */
export class Gap extends DecreeError {
  constructor(why: string) {
    super('compacted', `a new full backup is needed, because ${why}`)
  }
}

/** Watches all entries of a cluster, and appends their changes to one file. */
export class ChangeRecorder implements FeedConsumer {
  readonly prefix = ALL_ENTRIES
  after = 0
  cluster: string | undefined
  /** Why the recorder has stopped, if it has. */
  failure: DecreeError | undefined
  /** Whether the file has reached the cluster's current revision at least once. */
  hasCaughtUp = false
  readonly #session: Session
  readonly #feed: Feed
  readonly #watches: number[] = []
  #file: { readonly path: string; readonly cluster: string; readonly writer: ChangeWriter } | undefined
  #pending: WatchBatch[] = []
  #pendingBytes = 0
  #coveredMs = 0
  #isServed = false
  /** A revision and a time at which it was current. Idle periods are covered only through such readings. */
  #reading: Coverage | 'requested' | undefined
  #flushTimer: NodeJS.Timeout | undefined
  #unservedTimer: NodeJS.Timeout | undefined

  /** Connects to the cluster. Call this before a full backup, so that the nodes retain the changes that follow it. */
  static async open({ servers, credentials }: ClusterAccess): Promise<ChangeRecorder> {
    return new ChangeRecorder(await connectSession({ servers }, undefined, dialGrpc(credentials)))
  }

  private constructor(session: Session) {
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
    // Any watch makes the nodes retain changes, so use a prefix that matches next to nothing.
    const ignored = { received: () => {}, progressed: () => {}, interrupted: () => {} }
    const end = (error: DecreeError) => this.end(error)
    this.#watches.push(this.#feed.add({ prefix: '\u0001\u0001', after: 0, cluster: undefined, ...ignored, end }))
  }

  /** Starts to write the changes after `from` to a new file. */
  record(path: string, cluster: string, from: Coverage): void {
    if (this.failure !== undefined) return
    this.#file = { path, cluster, writer: new ChangeWriter(path, { ...from, cluster }) }
    this.cluster = cluster
    this.after = from.revision
    this.#coveredMs = from.timeMs
    const id = this.#feed.add(this)
    this.#watches.push(id)
    this.#flushTimer = setInterval(() => {
      this.#feed.credit(id)
      if (this.#isServed) this.#readClock()
      if (this.#isServed || this.#pending.length > 0) this.#flush()
    }, FLUSH_MS)
  }

  received(part: WatchBatch): void {
    const { revision, timeMs, changes, merged, reset, more } = part
    // A watch from revision 0 always begins with a reset.
    const isGap = reset && (this.after > 0 || changes.length > 0)
    if (isGap || this.cluster !== this.#file?.cluster)
      return this.end(new Gap('the cluster was replaced, or no longer has all changes since the previous one'))
    this.#isServed = true
    this.#pending.push(part)
    for (const { key, value } of changes) this.#pendingBytes += CHANGE_BYTES + key.length + (value?.length ?? 0)
    if (!more) this.progressed(revision)
    // Further transactions may follow in the same millisecond.
    if (!merged && timeMs !== undefined) this.#coveredMs = Math.max(this.#coveredMs, timeMs - 1)
    if (this.#pendingBytes >= PENDING_BYTES_MAX) this.#flush()
  }

  progressed(revision: number): void {
    if (this.failure === undefined) this.after = Math.max(this.after, revision)
  }

  interrupted(): void {
    // Make readers discard the parts of an unfinished batch.
    if (this.#isServed) this.#pending.push({ ...WatchBatch.decode(new Uint8Array()), again: true, more: true })
    this.#isServed = false
  }

  /** Whether the recorder has received every change up to this cluster time. */
  covers(timeMs: number): boolean {
    return this.#coveredMs >= timeMs
  }

  /** Writes the pending changes and disconnects. Idempotent. */
  end(error: DecreeError = new DecreeError('closed', 'the backup has stopped')): void {
    if (this.failure !== undefined) return
    this.failure = error.message.includes('U+0000')
      ? new DecreeError('version_mismatch', 'the servers are too old for continuous backups; upgrade them')
      : error
    clearInterval(this.#flushTimer)
    clearTimeout(this.#unservedTimer)
    if (this.#pending.length > 0) this.#flush()
    for (const id of this.#watches) this.#feed.remove(id)
    this.#session.close()
    this.#file?.writer.close()
  }

  #readClock(): void {
    const reading = this.#reading
    if (reading === 'requested' || (reading?.revision ?? 0) > this.after) return
    this.hasCaughtUp ||= reading !== undefined
    this.#coveredMs = Math.max(this.#coveredMs, (reading?.timeMs ?? 0) - 1)
    this.#reading = 'requested'
    this.#session.execute(programOf('return now();', {}), false, { timeoutMs: Number.POSITIVE_INFINITY }).then(
      (response) => {
        this.#reading = { revision: Number(stateOf(response).at), timeMs: Number(asInt(response.value.value)) }
      },
      (error: unknown) => this.end(DecreeError.from(error)),
    )
  }

  #flush(): void {
    const batches = this.#pending
    this.#pending = []
    this.#pendingBytes = 0
    try {
      this.#file?.writer.append(batches, { revision: this.after, timeMs: this.#coveredMs })
    } catch (error) {
      this.end(invalid(`${this.#file?.path} cannot be written: ${systemReason(error)}`))
    }
  }
}
