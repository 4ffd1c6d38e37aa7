import { type Epoch, WatchBatch } from '../../../proto/gen/decree/v1/store.ts'
import { epochAt } from '../../../proto/wire/epochs.ts'
import { type Coverage, endBefore, type Origin, timeCoveredBy } from '../../admin/backup/change-file.ts'
import { DecreeError } from '../../errors.ts'

// Turns the responses of a watch into the frames of change files. This state machine has no clock, files or network.
// `ChangeRecorder` performs its effects, in order.

/** The interval of `tick`. Changes are written this often or at `FLUSH_BYTES`, unless a write is still in progress. */
export const TICK_MS = 500
const FLUSH_BYTES = 1024 * 1024
/** Above this backlog, a large batch waits for the disk. */
const PAUSE_BYTES = 4 * 1024 * 1024
/** The recorder fails if this much is waiting for a slow disk. */
const PENDING_BYTES_MAX = 64 * 1024 * 1024
const CHANGE_BYTES = 200
/** The recorder fails if no server has accepted its watch for this long. */
export const UNSERVED_MS_MAX = 10_000

/** The changes since the latest backup cannot be recorded, so a new full backup is needed. */
export class Gap extends DecreeError {
  constructor(why: string) {
    super('compacted', `a new full backup is needed, because ${why}`)
  }
}

type Life =
  | { readonly name: 'running' }
  /** The recorder waits for the changes up to `until`, and then, as `flushing`, for the disk. */
  | { readonly name: 'finishing'; readonly until: Coverage }
  | { readonly name: 'flushing' }
  | { readonly name: 'finished' }
  /** This stage is final. */
  | { readonly name: 'failed'; readonly error: DecreeError }

export interface RecorderState {
  life: Life
  /** A batch cannot span two files, so a file that ends `midBatch` needs a new watch. */
  watch: 'none' | 'requested' | 'served' | 'midBatch'
  /** The last reason why no server accepts the watches, and how long that has lasted. */
  outage: { readonly error: DecreeError; ms: number } | undefined
  /** How far the written and the pending parts reach. */
  position: Origin
  /** The cluster's epochs, as reported together with `position`. */
  epochs: readonly Epoch[]
  pending: WatchBatch[]
  pendingBytes: number
  /** The number of `append` effects in progress. */
  appends: number
  /** A revision and a time at which it was current. Idle periods are covered only through such readings. */
  reading: Coverage | { readonly requestedAt: number } | undefined
  /** When the current file received its first change, in the sum of ticks. */
  changedAtMs: number | undefined
  nowMs: number
  /** The cluster time up to which all changes are synced. */
  savedMs: number | undefined
}

/** What the server of the watch has reported about its cluster. */
interface Source {
  readonly cluster: string | undefined
  readonly epochs: readonly Epoch[]
}

export type RecorderEvent =
  | { readonly type: 'tick' }
  /** Starts a new file with the changes after `from`. By default, the file continues the previous one. */
  | { readonly type: 'record'; readonly path: string; readonly from: Origin | undefined; readonly isDraft: boolean }
  | ({ readonly type: 'received'; readonly part: WatchBatch } & Source)
  | ({ readonly type: 'progressed'; readonly revision: number } & Pick<Source, 'epochs'>)
  /** The watch will start again. The rest of an unfinished batch will not arrive. */
  | { readonly type: 'interrupted' }
  | { readonly type: 'lost'; readonly error: DecreeError }
  | { readonly type: 'served' }
  | { readonly type: 'clockRead'; readonly reading: Coverage }
  | { readonly type: 'appended'; readonly coverage: Coverage }
  | { readonly type: 'finish'; readonly until: Coverage }
  | { readonly type: 'fail'; readonly error: DecreeError }

export type RecorderEffect =
  /** Replaces the watch with one that starts after `from`. */
  | { readonly type: 'watch'; readonly from: Origin }
  | { readonly type: 'pause'; readonly isPaused: boolean }
  | { readonly type: 'readClock' }
  /** Closes the previous file once its appends are done. */
  | { readonly type: 'openFile'; readonly path: string; readonly origin: Origin; readonly isDraft: boolean }
  | {
      readonly type: 'append'
      readonly batches: WatchBatch[]
      readonly bytes: number
      readonly coverage: Coverage
      readonly epochs: readonly Epoch[]
    }
  /** Closes the file and the connection. */
  | { readonly type: 'close' }

export function createRecorderState(): RecorderState {
  return {
    life: { name: 'running' },
    watch: 'none',
    outage: undefined,
    position: { cluster: '', revision: 0, timeMs: 0 },
    epochs: [],
    pending: [],
    pendingBytes: 0,
    appends: 0,
    reading: undefined,
    changedAtMs: undefined,
    nowMs: 0,
    savedMs: undefined,
  }
}

/** Updates `state`, and returns what must be done. */
export function stepRecorder(state: RecorderState, event: RecorderEvent): readonly RecorderEffect[] {
  if (event.type === 'appended') {
    state.appends -= 1
    state.savedMs = event.coverage.timeMs
  }
  if (state.life.name === 'failed') return []
  const effects = handle(state, event)
  const { life, position } = state
  if (life.name === 'finishing' && isServed(state) && position.revision >= life.until.revision) {
    coverUntil(state, life.until.timeMs - 1)
    state.life = { name: 'flushing' }
    return [...effects, ...flush(state)]
  }
  if (life.name === 'flushing' && state.appends === 0) state.life = { name: 'finished' }
  return state.pendingBytes >= FLUSH_BYTES && state.appends === 0 ? [...effects, ...flush(state)] : effects
}

function handle(state: RecorderState, event: RecorderEvent): readonly RecorderEffect[] {
  switch (event.type) {
    case 'tick':
      return tick(state)
    case 'record':
      return record(state, event)
    case 'received':
      return receive(state, event)
    case 'progressed':
      if (state.watch === 'served') advance(state, event.revision, event.epochs)
      return []
    case 'interrupted':
      // Make readers discard the parts of an unfinished batch.
      if (isServed(state)) state.pending.push({ ...WatchBatch.decode(new Uint8Array()), again: true, more: true })
      state.watch = 'requested'
      return []
    case 'lost':
      state.outage ??= { error: event.error, ms: 0 }
      return []
    case 'served':
      state.outage = undefined
      return []
    case 'clockRead': {
      // A revision that goes back comes from another history, whose time says nothing about this one.
      const isCurrent =
        state.reading && 'requestedAt' in state.reading && event.reading.revision >= state.reading.requestedAt
      state.reading = isCurrent ? event.reading : undefined
      return []
    }
    case 'appended':
      return []
    case 'finish':
      state.life = { name: 'finishing', until: event.until }
      return []
    case 'fail':
      return fail(state, event.error)
  }
}

function tick(state: RecorderState): readonly RecorderEffect[] {
  const { outage, reading, position } = state
  state.nowMs += TICK_MS
  if (outage !== undefined) outage.ms += TICK_MS
  if (outage !== undefined && outage.ms > UNSERVED_MS_MAX) return fail(state, outage.error)
  const isReadingDue = isServed(state) && (!reading || ('revision' in reading && reading.revision <= position.revision))
  if (isReadingDue) {
    if (reading) coverUntil(state, reading.timeMs - 1)
    state.reading = { requestedAt: position.revision }
  }
  return [...(isReadingDue ? [{ type: 'readClock' } as const] : []), ...(state.appends === 0 ? flush(state) : [])]
}

function record(state: RecorderState, { path, from, isDraft }: RecorderEvent & { type: 'record' }): RecorderEffect[] {
  const keepsWatch = from === undefined && state.watch === 'served'
  // The file must reach the revision at which the next one begins.
  const effects = flush(state)
  const origin = from ?? state.position
  state.position = origin
  state.changedAtMs = undefined
  // The reading may come from the cluster that was recorded before.
  if (from !== undefined) state.reading = undefined
  if (!keepsWatch) state.watch = 'requested'
  return [
    ...effects,
    { type: 'openFile', path, origin, isDraft },
    ...(keepsWatch ? [] : [{ type: 'watch', from: origin } as const]),
  ]
}

function receive(state: RecorderState, { part, cluster, epochs }: { part: WatchBatch } & Source): RecorderEffect[] {
  const { revision, changes, reset, more } = part
  const { position } = state
  // A watch from revision 0 always begins with a reset.
  const isGap = reset && (position.revision > 0 || revision > 0 || changes.length > 0)
  if (isGap || cluster !== position.cluster)
    return fail(
      state,
      new Gap('the cluster was replaced or rolled back, or no longer has all changes since the previous one'),
    )
  if (position.epoch !== undefined && epochs.length === 0)
    return fail(state, new Gap('a node runs an earlier release, which cannot rule out a rollback'))
  state.watch = more ? 'midBatch' : 'served'
  state.pending.push(part)
  for (const { key, value } of changes) state.pendingBytes += CHANGE_BYTES + key.length + (value?.length ?? 0)
  if (changes.length > 0) state.changedAtMs ??= state.nowMs
  if (revision > position.revision) state.position = endBefore(position, part.timeMs)
  advance(state, more ? position.revision : revision, epochs)
  coverUntil(state, timeCoveredBy(part))
  if (state.pendingBytes > PENDING_BYTES_MAX) return fail(state, new Gap('the directory is too slow for the changes'))
  return more && state.pendingBytes >= PAUSE_BYTES ? [{ type: 'pause', isPaused: true }] : []
}

function advance(state: RecorderState, reached: number, epochs: readonly Epoch[]): void {
  const revision = Math.max(state.position.revision, reached)
  state.position = { ...state.position, revision, epoch: epochAt(epochs, revision) }
  state.epochs = epochs
}

function coverUntil(state: RecorderState, timeMs: number): void {
  if (timeMs > state.position.timeMs) state.position = { ...state.position, timeMs }
}

function flush(state: RecorderState): RecorderEffect[] {
  if (!isServed(state) && state.pending.length === 0) return []
  const { pending: batches, pendingBytes: bytes, position: coverage, epochs } = state
  state.pending = []
  state.pendingBytes = 0
  state.appends += 1
  return [
    { type: 'pause', isPaused: false },
    { type: 'append', batches, bytes, coverage, epochs },
  ]
}

function fail(state: RecorderState, error: DecreeError): RecorderEffect[] {
  state.life = { name: 'failed', error }
  return [...(state.pending.length > 0 ? flush(state) : []), { type: 'close' }]
}

function isServed({ watch }: RecorderState): boolean {
  return watch === 'served' || watch === 'midBatch'
}
