import {
  closeSync,
  constants,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  realpathSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join, relative, sep } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { escapeInvisible } from '../../lang/tools/visible.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import type { AuditedWrite } from '../exec/index.ts'
import { type Settings, usage } from '../settings/index.ts'
import { type AuditOutput, openAuditOutput } from './audit-output.ts'
import type { ServerLog } from './log.ts'
import { standardOutput } from './log-output.ts'

const FLUSH_MS = 100
/** Lines are dropped while this many characters are waiting for the disk. */
const PENDING_LENGTH_MAX = 16 * 1024 * 1024
/** How long a stopping server waits for the last lines to be written. */
const CLOSE_MS_MAX = 3_000
/** Contains `open` or `closed`, and the time of the last loss. It is separate, because the log may be rotated or a pipe. */
const STATE_FILE = 'audit-state'
const STATE_BYTES = 32

type Log = Pick<ServerLog, 'warn'>

/** Opens the destination of `--audit-log`, if there is one. */
export async function openAuditLog(
  { auditLog: path, dataDirectory }: Settings,
  log: Log,
): Promise<AuditLog | undefined> {
  if (path === undefined) return undefined
  try {
    if (dataDirectory !== null && !relative(dataDirectory, path).startsWith('..'))
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    const output = await openAuditOutput(path)
    const besideLog = output.isFile ? join(dirname(path), `.${basename(path)}.state`) : null
    return new AuditLog(output, log, dataDirectory === null ? besideLog : join(dataDirectory, STATE_FILE))
  } catch (error) {
    throw usage(`--audit-log: ${reasonOf(error)}.`)
  }
}

/** Whether a name in the data directory belongs to the audit log at `path`, or to a rotated copy. */
export function isAuditFile(name: string, dataDirectory: string, path: string | undefined): boolean {
  if (name === STATE_FILE) return true
  if (path === undefined) return false
  const [subdirectory] = relative(realpathSync(dataDirectory), realpathSync(dirname(path))).split(sep)
  return subdirectory === '' ? name.startsWith(basename(path)) : name === subdirectory
}

const mark = (fields: object): string => `${JSON.stringify({ time: new Date(), ...fields })}\n`

/** Writes a JSON line for each write, in the background. If the file is slow or full, lines are dropped and counted. */
export class AuditLog {
  readonly #output: AuditOutput
  readonly #log: Log
  readonly #statePath: string | null
  #phase: 'new' | 'open' | 'closing' | 'closed' = 'new'
  /** The lines that begin this run, until they have been written. */
  #opening = ''
  #pending = ''
  #pendingLines = 0
  #sequence = 0
  /** The number of dropped lines that the log does not report yet. */
  #lostLines = 0
  #lostMs = 0
  #writing: Promise<void> | null = null
  #time = { ms: Number.NaN, text: '' }

  constructor(output: AuditOutput, log: Log, statePath: string | null) {
    this.#output = output
    this.#log = log
    this.#statePath = statePath
  }

  /** When lines were last lost, in ms since 1970, or 0. Includes the node's log, which records administrative actions. */
  get lostMs(): number {
    return Math.max(this.#lostMs, standardOutput().droppedMs)
  }

  /** Marks the start of a run. Call this once the node is listening, so that a second copy of the node leaves no mark. */
  begin(): void {
    if (this.#phase !== 'new') return
    this.#phase = 'open'
    const path = this.#statePath
    const [state, lostMs] = path !== null && existsSync(path) ? readFileSync(path, 'utf8').split(' ') : ['closed']
    this.#lostMs = state === 'closed' ? Number(lostMs) || 0 : Date.now()
    this.#opening = (state === 'closed' ? '' : mark({ lost: null })) + mark({ audit: 'started' })
    this.#saveState('open')
    this.#writing ??= this.#writeAll(0)
  }

  readonly add = ({ timeMs, revision, token, program, isStored, keys, deleted, isUnknown }: AuditedWrite): void => {
    this.#sequence += 1
    if (this.#pending.length >= PENDING_LENGTH_MAX) return this.#drop(1, 'the file is too slow')
    if (this.#time.ms !== timeMs) this.#time = { ms: timeMs, text: new Date(timeMs).toISOString() }
    const line = {
      time: this.#time.text,
      revision,
      token,
      program,
      stored: isStored || undefined,
      keys,
      deleted: deleted.length > 0 ? deleted : undefined,
      outcome: isUnknown ? 'unknown' : undefined,
      sequence: this.#sequence,
    }
    this.#pending += `${escapeInvisible(JSON.stringify(line))}\n`
    this.#pendingLines += 1
    this.#writing ??= this.#writeAll(FLUSH_MS)
  }

  /** Waits briefly for the remaining lines, and marks the end of the run. If that fails, the next run reports a loss. */
  async close(): Promise<void> {
    if (this.#phase === 'open') {
      this.#phase = 'closing'
      this.#writing ??= this.#writeAll(0)
      const limit = new AbortController()
      await Promise.race([this.#writing, pause(CLOSE_MS_MAX, null, { signal: limit.signal })])
      limit.abort()
    }
    this.#phase = 'closed'
    await this.#output.close?.()
  }

  async #writeAll(firstDelayMs: number): Promise<void> {
    let delayMs = firstDelayMs
    do {
      await pause(delayMs)
      delayMs = FLUSH_MS
      const lines = this.#pendingLines
      const lost = this.#lostLines
      const isLast = this.#phase === 'closing'
      const ending = isLast ? mark({ audit: 'stopped', writes: this.#sequence }) : ''
      const text = this.#opening + (lost === 0 ? '' : mark({ lost })) + this.#pending + ending
      this.#pending = ''
      this.#pendingLines = 0
      try {
        await this.#output.append(text, isLast)
        this.#lostLines -= lost
        this.#opening = ''
        if (isLast && this.#phase === 'closing') this.#saveState('closed')
      } catch (error) {
        if (lines > 0) this.#drop(lines, reasonOf(error))
      }
      if (isLast) break
    } while (this.#phase === 'closing' || (this.#phase !== 'closed' && this.#pendingLines + this.#lostLines > 0))
    this.#writing = null
  }

  #drop(lines: number, why: string): void {
    if (this.#lostLines === 0) this.#log.warn({ why }, 'audit log lines are being dropped')
    this.#lostLines += lines
    this.#lostMs = Date.now()
  }

  /** Overwrites the state in place, which needs no free disk space. */
  #saveState(state: 'open' | 'closed'): void {
    if (this.#statePath === null) return
    try {
      const descriptor = openSync(this.#statePath, constants.O_WRONLY | constants.O_CREAT | constants.O_SYNC, 0o600)
      try {
        writeFileSync(descriptor, `${state} ${this.lostMs}`.padEnd(STATE_BYTES))
      } finally {
        closeSync(descriptor)
      }
    } catch (error) {
      this.#log.warn({ why: reasonOf(error) }, 'could not save the state of the audit log')
    }
  }
}
