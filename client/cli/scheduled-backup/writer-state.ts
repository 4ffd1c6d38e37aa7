import type { Backup } from '../../admin/backup/backup.ts'
import type { Origin } from '../../admin/backup/change-file.ts'
import { durationText } from '../../admin/words.ts'
import { DecreeError } from '../../errors.ts'
import { DirectoryInUse, RENEWAL_MS } from './lease.ts'
import { Gap } from './recorder-state.ts'

// Decides what `backup --every` does next. This state machine has no clock, files or network. `BackupWriter` performs its
// tasks, and reports each outcome as an event. Each lane runs one task at a time, and never waits for another lane's.

/** The longest time between two events. */
export const STEP_MS = 200
const METRICS_MS = 5_000
const RESUME_DELAY_MS = 2_000
/** Limits the backups after failures and gaps, so that they do not make `--keep` delete the older ones. */
const RETRY_DELAY_MS = 60_000
const COPY_DELAY_MS_MAX = 30_000
/** The time for recording the last changes. Docker kills a process after 10 s. */
const FINISH_MS_MAX = 7_000
/** The part of `FINISH_MS_MAX` for which the compression of a large file may delay the last changes. */
const COMPRESSION_MS_MAX = 2_000
/** The wait for the last copies ends after this many failures, because it is meant for a slow command. */
const LAST_COPY_FAILURES_MAX = 3

export interface WriterSettings {
  readonly everyMs: number
  readonly isContinuous: boolean
  readonly hasCopier: boolean
  /** The additional time for the last copies. */
  readonly lastCopiesMs: number
}

export interface ScheduledBackup extends Backup {
  readonly file: string
  /** The number of old backups that were deleted since the previous report. */
  readonly deleted: number
  /** Set if the cluster seems to have lost data since the previous backup. */
  readonly warning: string | undefined
}

/** A backup that is verified, and has its final name. */
export interface SavedBackup {
  /** The time in its name. */
  readonly namedMs: number
  readonly summary: Backup & { readonly file: string }
  readonly origin: Origin
  readonly keys: number
}

/** `namedMs` is the backup after which the open file is named. */
type Recording =
  /** The backups are not continuous, or the writer is stopping and records nothing more. */
  | { readonly name: 'off' }
  /** At `atMs`, the writer tries to continue where the directory ends. */
  | { readonly name: 'resuming'; readonly atMs: number }
  /** The directory cannot be continued. */
  | { readonly name: 'awaitingBackup' }
  /** The changes during a backup go into a draft, which readers ignore until that backup is saved. */
  | { readonly name: 'drafting'; readonly namedMs: number }
  | { readonly name: 'recording'; readonly namedMs: number }
  | { readonly name: 'closing'; readonly next: Recording }

/** The steps of the start, and then of each backup. `switching` and `adopting` wait for the recording's lane. */
type Job =
  | { readonly name: 'locking' | 'reading' | 'idle' | 'naming' }
  | { readonly name: 'switching' | 'saving'; readonly namedMs: number }
  | { readonly name: 'adopting' | 'comparing'; readonly saved: SavedBackup }
  | { readonly name: 'pruning'; readonly saved?: SavedBackup; readonly warning?: string | undefined }
  | { readonly name: 'reporting'; readonly report: ScheduledBackup }

type Life =
  | { readonly name: 'running' }
  /** The writer records the last changes, and finishes and copies the files. */
  | { readonly name: 'stopping'; readonly sinceMs: number }
  /** The time for the recording is over. `error` is set if changes are missing. */
  | { readonly name: 'copying'; readonly untilMs: number; readonly error: DecreeError | undefined; failures: number }
  | { readonly name: 'ended' }

export type Task =
  | { readonly type: 'lock' | 'read' | 'name' | 'resume' | 'finishFiles' | 'close' | 'renew' | 'measure' | 'makeRoom' }
  | { readonly type: 'startFile' | 'startDraft' | 'save'; readonly namedMs: number }
  /** Makes the recording depend only on the new backup. `file` is the one that was started before that backup. */
  | { readonly type: 'adopt'; readonly saved: SavedBackup; readonly file: 'open' | 'draft' | 'none' }
  | { readonly type: 'compare'; readonly saved: SavedBackup }
  | { readonly type: 'prune'; readonly madeMs: number | undefined }
  /** Fails if the recorder has failed, or a needed file is gone. With `isLast`, it first saves all changes. */
  | { readonly type: 'check'; readonly isLast: boolean }
  | { readonly type: 'copy'; readonly finishedMs: number }
  | {
      readonly type: 'writeMetrics'
      readonly latestMs: number
      readonly recordedMs: number
      readonly report?: ScheduledBackup
    }

const LANES = {
  ...({ lock: 'job', read: 'job', name: 'job', save: 'job', compare: 'job', prune: 'job' } as const),
  ...({ resume: 'recording', startFile: 'recording', startDraft: 'recording', adopt: 'recording' } as const),
  ...({ check: 'recording', finishFiles: 'recording', close: 'recording' } as const),
  ...({ renew: 'lease', measure: 'space', makeRoom: 'room', copy: 'copier', writeMetrics: 'metrics' } as const),
} satisfies Record<Task['type'], string>

type Lane = (typeof LANES)[Task['type']]

/** The result of a task that has succeeded, if it has one. */
export type Result =
  /** `ageMs` is the age of the latest backup. */
  | { readonly type: 'read'; readonly latestMs: number | null; readonly ageMs: number }
  /** `namedMs` is undefined if the directory has no backup. An `error` prevents the recording. */
  | {
      readonly type: 'resumed'
      readonly latestMs: number | null
      readonly recordedMs: number
      readonly namedMs?: number | undefined
      readonly error?: DecreeError | undefined
    }
  | { readonly type: 'named'; readonly namedMs: number }
  | { readonly type: 'saved'; readonly saved: SavedBackup }
  | { readonly type: 'compared'; readonly warning: string | undefined }
  | { readonly type: 'pruned'; readonly deleted: number }
  | { readonly type: 'copied'; readonly hasMore: boolean }

export type WriterEvent =
  | { readonly type: 'tick' | 'stop' }
  | { readonly type: 'done'; readonly task: Task; readonly result: Result | undefined }
  | { readonly type: 'failed'; readonly task: Task; readonly error: DecreeError }

export type WriterEffect =
  | { readonly type: 'start'; readonly task: Task }
  | { readonly type: 'report'; readonly event: ScheduledBackup | DecreeError }
  | { readonly type: 'warn'; readonly warning: string }
  /** Makes the recorder fail, so that a task which waits for it returns. */
  | { readonly type: 'abandon'; readonly error: DecreeError }
  | { readonly type: 'exit'; readonly error: DecreeError | undefined }

export interface RecorderStatus {
  /** The cluster time up to which all changes are synced. */
  readonly savedMs: number | undefined
  readonly isFinished: boolean
  /** While the open file is empty, its predecessor may still be written to. */
  readonly isFileEmpty: boolean
  readonly isFileDue: boolean
  /** If the open file has changes, the time at which it begins. */
  readonly unchangedMs: number | undefined
}

/** What the writer observes at each event. `nowMs` is monotonic. */
export interface Surroundings {
  readonly nowMs: number
  readonly recorder: RecorderStatus | undefined
  readonly isRoomDue: boolean
  /** Whether a new backup would free space. */
  readonly isReplacementDue: boolean
  readonly hasFilesToCopy: boolean
}

export interface WriterState {
  readonly settings: WriterSettings
  life: Life
  job: Job
  recording: Recording
  readonly busy: Set<Lane>
  /** When each lane may start its next periodic task. For `job`, that is the next backup. */
  readonly dueMs: Record<Lane, number>
  /** From when a gap may cause a backup. */
  gapDueMs: number
  backupBeganMs: number
  copyDelayMs: number
  /** Whether the directory may have open files besides the one that is being written. */
  files: 'finished' | 'due' | 'failed'
  /** The times for the metrics: of the latest backup, and up to which the changes are recorded and in finished files. */
  latestMs: number | null
  recordedMs: number
  finishedMs: number
  deleted: number
  /** The message of each ongoing failure, so that a recurring one is reported only once. */
  readonly errors: Map<Lane | Task['type'], string>
}

export function createWriterState(settings: WriterSettings): WriterState {
  return {
    settings,
    life: { name: 'running' },
    job: { name: 'locking' },
    recording: settings.isContinuous ? { name: 'resuming', atMs: 0 } : { name: 'off' },
    busy: new Set(),
    dueMs: { job: 0, recording: 0, lease: 0, space: 0, room: 0, copier: 0, metrics: 0 },
    gapDueMs: 0,
    backupBeganMs: 0,
    copyDelayMs: STEP_MS,
    files: 'due',
    latestMs: null,
    recordedMs: 0,
    finishedMs: 0,
    deleted: 0,
    errors: new Map(),
  }
}

/** Updates `state`, and returns what must be done. */
export function stepWriter(state: WriterState, event: WriterEvent, around: Surroundings): readonly WriterEffect[] {
  if (state.life.name === 'ended') return []
  const effects: WriterEffect[] = []
  if (event.type === 'stop' && state.life.name === 'running') state.life = { name: 'stopping', sinceMs: around.nowMs }
  if (event.type === 'stop') state.dueMs.copier = 0
  if (event.type === 'failed' && (event.error instanceof DirectoryInUse || isStarting(state.job, event.task)))
    return exit(state, event.error)
  if (event.type === 'done' || event.type === 'failed') {
    const { task } = event
    state.busy.delete(LANES[task.type])
    if (event.type === 'done') succeeded(state, task, event.result, around, effects)
    else failed(state, task, event.error, around, effects)
    if (task.type === 'adopt') state.job = { name: 'comparing', saved: task.saved }
    if (task.type === 'writeMetrics' && task.report) effects.push({ type: 'report', event: task.report })
  }
  observe(state, around)
  effects.push(...continueStop(state, around))
  if (effects.at(-1)?.type === 'exit') return effects
  for (const [lane, plan] of PLANS) {
    const task = state.busy.has(lane) ? undefined : plan(state, around)
    if (task === undefined) continue
    state.busy.add(lane)
    effects.push({ type: 'start', task })
  }
  return effects
}

/** Whether a compression must end, because it would delay the last changes for too long. */
export function isHurrying({ life, recording }: WriterState, nowMs: number): boolean {
  if (life.name === 'running' || recording.name === 'off') return false
  return life.name !== 'stopping' || nowMs - life.sinceMs > COMPRESSION_MS_MAX
}

function isStarting(job: Job, task?: Task): boolean {
  return (job.name === 'locking' || job.name === 'reading') && (task === undefined || LANES[task.type] === 'job')
}

function observe(state: WriterState, { recorder }: Surroundings): void {
  if (state.recording.name === 'recording' && recorder?.savedMs !== undefined) state.recordedMs = recorder.savedMs
  if (state.files !== 'finished' || state.busy.has('recording')) return
  // An idle cluster's finished files stay current without any new file.
  state.finishedMs = Math.max(state.finishedMs, recorder?.unchangedMs ?? state.recordedMs, state.latestMs ?? 0)
}

function succeeded(
  state: WriterState,
  task: Task,
  result: Result | undefined,
  around: Surroundings,
  effects: WriterEffect[],
): void {
  const { job, recording, settings } = state
  const { nowMs, recorder } = around
  if (topicOf(task) !== 'recording' && topicOf(task) !== 'job') state.errors.delete(topicOf(task))
  switch (task.type) {
    case 'lock':
      state.job = { name: 'reading' }
      break
    case 'startFile':
    case 'startDraft':
      enter(state, { name: task.type === 'startFile' ? 'recording' : 'drafting', namedMs: task.namedMs })
      break
    case 'adopt':
      enter(state, { name: 'recording', namedMs: task.saved.namedMs })
      break
    case 'check':
      if (recorder?.savedMs !== undefined) state.errors.delete('recording')
      if (recorder?.isFinished) state.recording = { name: 'closing', next: { name: 'off' } }
      break
    case 'close':
      if (recording.name === 'closing') enter(state, recording.next)
      break
    case 'finishFiles':
      state.files = 'finished'
      break
  }
  switch (result?.type) {
    case 'read':
      state.latestMs = result.latestMs
      state.dueMs.job = nowMs + Math.min(settings.everyMs, settings.everyMs - result.ageMs)
      // If the disk is full, no backup succeeds until a lower `--keep` has taken effect.
      state.job = { name: 'pruning' }
      break
    case 'resumed': {
      const { latestMs, recordedMs, namedMs, error } = result
      Object.assign(state, { latestMs, recordedMs })
      if (error) failed(state, task, error, around, effects)
      else enter(state, namedMs === undefined ? { name: 'awaitingBackup' } : { name: 'recording', namedMs })
      break
    }
    case 'named':
      state.job = { name: 'switching', namedMs: result.namedMs }
      break
    case 'saved':
      state.dueMs.job = state.backupBeganMs + settings.everyMs
      state.errors.delete('job')
      state.job = { name: 'adopting', saved: result.saved }
      state.latestMs = result.saved.namedMs
      state.recordedMs ||= result.saved.namedMs
      break
    case 'compared':
      if (job.name === 'comparing') state.job = { name: 'pruning', saved: job.saved, warning: result.warning }
      break
    case 'pruned':
      state.deleted += result.deleted
      concludeJob(state)
      break
    case 'copied':
      state.copyDelayMs = STEP_MS
      state.dueMs.copier = result.hasMore ? nowMs : nowMs + STEP_MS
      break
  }
}

function failed(
  state: WriterState,
  task: Task,
  error: DecreeError,
  { nowMs }: Surroundings,
  effects: WriterEffect[],
): void {
  const { life, recording } = state
  const topic = topicOf(task)
  if (!(topic === 'recording' && life.name === 'copying')) effects.push(...report(state, topic, error))
  if (topic === 'recording') {
    const next = error instanceof Gap ? AWAITING_BACKUP : ({ name: 'resuming', atMs: nowMs + RESUME_DELAY_MS } as const)
    state.recording = { name: 'closing', next }
  } else if (topic === 'job') {
    state.job = { name: 'idle' }
    if (recording.name === 'drafting') state.recording = { name: 'closing', next: AWAITING_BACKUP }
  } else if (topic === 'prune') concludeJob(state)
  else if (topic === 'finishFiles') state.files = 'failed'
  else if (topic === 'copier') {
    state.copyDelayMs = Math.min(2 * state.copyDelayMs, COPY_DELAY_MS_MAX)
    state.dueMs.copier = nowMs + (life.name === 'running' ? state.copyDelayMs : STEP_MS)
    if (life.name === 'copying') life.failures += 1
  }
}

const AWAITING_BACKUP = { name: 'awaitingBackup' } as const

/** A failure to prune or to finish a file affects nothing else in its lane. */
function topicOf({ type }: Task): Lane | 'prune' | 'finishFiles' {
  return type === 'prune' || type === 'finishFiles' ? type : LANES[type]
}

function report({ errors }: WriterState, topic: Lane | Task['type'], error: DecreeError): readonly WriterEffect[] {
  const isKnown = [...errors.values()].includes(error.message)
  errors.set(topic, error.message)
  return isKnown ? [] : [{ type: 'report', event: error }]
}

function enter(state: WriterState, recording: Recording): void {
  state.recording = recording
  state.files = 'due'
}

function concludeJob(state: WriterState): void {
  const { job, deleted } = state
  state.job = { name: 'idle' }
  if (job.name !== 'pruning' || job.saved === undefined) return
  state.job = { name: 'reporting', report: { ...job.saved.summary, deleted, warning: job.warning } }
  state.deleted = 0
}

/** Once the writer is stopping, limits the time for the recording, and then for the copies. */
function continueStop(state: WriterState, { nowMs, hasFilesToCopy }: Surroundings): readonly WriterEffect[] {
  const { life, recording, settings } = state
  if (life.name !== 'stopping' && life.name !== 'copying') return []
  const isRecorded = recording.name === 'off'
  if (isRecorded && !isStarting(state.job) && state.files === 'finished' && !hasFilesToCopy)
    return exit(state, life.name === 'copying' ? life.error : undefined)
  if (life.name === 'copying') {
    if (nowMs < life.untilMs && life.failures < LAST_COPY_FAILURES_MAX) return []
    const undone = `${life.error ? 'record the latest changes and ' : ''}copy all files`
    return exit(
      state,
      new DecreeError('timeout', `the backup stopped before it could ${undone}; the next run copies them`),
    )
  }
  if (nowMs - life.sinceMs < FINISH_MS_MAX) return []
  const error = isRecorded
    ? undefined
    : new DecreeError('timeout', 'the backup stopped before it could record the latest changes')
  if (!settings.hasCopier) return exit(state, error)
  state.life = { name: 'copying', untilMs: nowMs + settings.lastCopiesMs, error, failures: 0 }
  const warning = `waiting up to ${durationText(settings.lastCopiesMs)} for the last copies`
  return [...(error ? [{ type: 'abandon', error } as const] : []), { type: 'warn', warning }]
}

function exit(state: WriterState, error: DecreeError | undefined): readonly WriterEffect[] {
  state.life = { name: 'ended' }
  return [{ type: 'exit', error }]
}

/** Each advances the state, and returns the next task of a free lane. The recording comes first, because it can let the job continue. */
const PLANS: readonly (readonly [Lane, (state: WriterState, around: Surroundings) => Task | undefined])[] = [
  ['recording', advanceRecording],
  ['job', advanceJob],
  ['lease', (state, { nowMs }) => (isDue(state, 'lease', nowMs, RENEWAL_MS) ? { type: 'renew' } : undefined)],
  ['space', (state, { nowMs }) => (isDue(state, 'space', nowMs, STEP_MS) ? { type: 'measure' } : undefined)],
  [
    'room',
    (state, { nowMs, isRoomDue }) =>
      isRoomDue && isDue(state, 'room', nowMs, STEP_MS) ? { type: 'makeRoom' } : undefined,
  ],
  ['copier', planCopy],
  ['metrics', planMetrics],
]

/** Whether a lane's periodic task is due. If so, schedules the next one. */
function isDue({ job, dueMs }: WriterState, lane: Lane, nowMs: number, intervalMs: number): boolean {
  if (job.name === 'locking' || nowMs < dueMs[lane]) return false
  // A tick can be slightly early.
  dueMs[lane] = nowMs + intervalMs - STEP_MS / 2
  return true
}

function advanceRecording(state: WriterState, { nowMs, recorder }: Surroundings): Task | undefined {
  const { job, life } = state
  if (isStarting(job)) return undefined
  if (life.name === 'copying' && state.recording.name !== 'off')
    state.recording = { name: 'closing', next: { name: 'off' } }
  const { recording } = state
  if (recording.name === 'closing') return { type: 'close' }
  if (job.name === 'switching') {
    const { namedMs } = job
    // Switch files before the snapshot, so that the backup does not depend on the files of its predecessor.
    if (recording.name === 'recording' && recording.namedMs !== namedMs) return { type: 'startFile', namedMs }
    if (recording.name === 'awaitingBackup') return { type: 'startDraft', namedMs }
    state.job = { name: 'saving', namedMs }
  } else if (job.name === 'adopting') {
    const { saved } = job
    const isOpen = recording.name === 'recording' && recording.namedMs === saved.namedMs
    if (recording.name !== 'off' && recording.name !== 'resuming')
      return { type: 'adopt', saved, file: recording.name === 'drafting' ? 'draft' : isOpen ? 'open' : 'none' }
    state.job = { name: 'comparing', saved }
  }
  if (state.files === 'due' && !recorder?.isFileEmpty) return { type: 'finishFiles' }
  // Under heavy writes, a file can be due before its predecessor is finished.
  if (recording.name === 'recording' && recorder?.isFileDue && state.files === 'finished' && life.name === 'running')
    return { type: 'startFile', namedMs: recording.namedMs }
  if (!isDue(state, 'recording', nowMs, STEP_MS)) return undefined
  if (state.files === 'failed') state.files = 'due'
  if (recording.name === 'resuming' && nowMs >= recording.atMs) return { type: 'resume' }
  return recording.name === 'recording' ? { type: 'check', isLast: life.name !== 'running' } : undefined
}

function advanceJob(state: WriterState, { nowMs, isReplacementDue }: Surroundings): Task | undefined {
  const { job, recording, settings, dueMs } = state
  if (job.name === 'locking') return { type: 'lock' }
  if (job.name === 'reading') return { type: 'read' }
  if (job.name === 'saving') return { type: 'save', namedMs: job.namedMs }
  if (job.name === 'comparing') return { type: 'compare', saved: job.saved }
  if (job.name === 'pruning') return { type: 'prune', madeMs: job.saved?.namedMs }
  if (job.name !== 'idle' || (state.life.name !== 'running' && recording.name === 'off')) return undefined
  // The first attempt to resume decides whether the backup needs a draft.
  if (recording.name === 'resuming' && recording.atMs === 0) return undefined
  const isGapDue = (recording.name === 'awaitingBackup' || isReplacementDue) && nowMs >= state.gapDueMs
  if (nowMs < dueMs.job && !isGapDue) return undefined
  if (nowMs < dueMs.job) state.gapDueMs = nowMs + RETRY_DELAY_MS
  dueMs.job = nowMs + Math.min(settings.everyMs, RETRY_DELAY_MS)
  state.backupBeganMs = nowMs
  state.job = { name: 'naming' }
  return { type: 'name' }
}

function planCopy(state: WriterState, { nowMs }: Surroundings): Task | undefined {
  const isCopyDue = state.settings.hasCopier && isDue(state, 'copier', nowMs, STEP_MS)
  return isCopyDue ? { type: 'copy', finishedMs: state.finishedMs } : undefined
}

function planMetrics(state: WriterState, { nowMs }: Surroundings): Task | undefined {
  const { job, latestMs, recordedMs } = state
  const task = { type: 'writeMetrics', latestMs: latestMs ?? 0, recordedMs } as const
  if (job.name === 'reporting') {
    state.job = { name: 'idle' }
    return { ...task, report: job.report }
  }
  // The first backup must not cause an alert while it is running.
  if (isStarting(job) || (latestMs === null && state.errors.size === 0)) return undefined
  return state.life.name === 'running' && isDue(state, 'metrics', nowMs, METRICS_MS) ? task : undefined
}
