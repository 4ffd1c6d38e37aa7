import { constants } from 'node:fs'
import { appendFile } from 'node:fs/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { escapeInvisible } from '../../lang/tools/visible.ts'
import type { AuditedWrite } from '../exec/index.ts'
import { usage } from '../settings/index.ts'
import { reasonOf } from '../shared/reason.ts'
import type { ServerLog } from './log.ts'

const FLUSH_MS = 100
/** Lines are dropped while this many characters are waiting for the disk. */
const PENDING_LENGTH_MAX = 16 * 1024 * 1024
/** How long a stopping server waits for the last lines to be written. */
const CLOSE_MS_MAX = 1_000

type Log = Pick<ServerLog, 'warn'>

/** Opens the file for `--audit-log`. Each write opens it again, so that it can be rotated by renaming. */
export async function openAuditLog(path: string, log: Log): Promise<AuditLog> {
  const flag = constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NONBLOCK
  const append = (text: string) => appendFile(path, text, { flag, mode: 0o600 })
  await append('').catch((error: unknown) => {
    throw usage(`--audit-log: ${reasonOf(error)}.`)
  })
  return new AuditLog(append, log)
}

/** Writes a JSON line for each write, in the background. If the file is slow or full, lines are dropped and counted. */
export class AuditLog {
  readonly #append: (text: string) => Promise<void>
  readonly #log: Log
  #pending = ''
  #pendingLines = 0
  #lostLines = 0
  #hasFailed = false
  #writing: Promise<void> | null = null
  #time = { ms: Number.NaN, text: '' }

  constructor(append: (text: string) => Promise<void>, log: Log) {
    this.#append = append
    this.#log = log
  }

  readonly add = ({ timeMs, revision, token, program, isStored, keys, isUnknown }: AuditedWrite): void => {
    if (this.#pending.length >= PENDING_LENGTH_MAX) return this.#drop(1, 'the file is too slow')
    if (this.#time.ms !== timeMs) this.#time = { ms: timeMs, text: new Date(timeMs).toISOString() }
    const outcome = isUnknown ? 'unknown' : undefined
    const line = { time: this.#time.text, revision, token, program, stored: isStored || undefined, keys, outcome }
    this.#pending += `${escapeInvisible(JSON.stringify(line))}\n`
    this.#pendingLines += 1
    this.#writing ??= this.#writeAll()
  }

  /** Waits briefly for the remaining lines. */
  async flush(): Promise<void> {
    await Promise.race([this.#writing, pause(CLOSE_MS_MAX, undefined, { ref: false })])
  }

  async #writeAll(): Promise<void> {
    while (this.#pendingLines > 0) {
      await pause(FLUSH_MS)
      const [text, lines, lost] = [this.#pending, this.#pendingLines, this.#lostLines]
      this.#pending = ''
      this.#pendingLines = 0
      const notice = lost === 0 ? '' : `${JSON.stringify({ time: new Date(), lost })}\n`
      try {
        // A failed write may have left half a line.
        await this.#append((this.#hasFailed ? '\n' : '') + notice + text)
        this.#lostLines -= lost
        this.#hasFailed = false
      } catch (error) {
        this.#hasFailed = true
        this.#drop(lines, reasonOf(error))
      }
    }
    this.#writing = null
  }

  #drop(lines: number, why: string): void {
    if (this.#lostLines === 0) this.#log.warn({ why }, 'audit log lines are being dropped')
    this.#lostLines += lines
  }
}
