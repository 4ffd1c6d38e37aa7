import { spawn } from 'node:child_process'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { appendFile, readFile, stat, writeFile } from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { invalid } from '../../arguments.ts'
import { durationText, systemReason } from '../words.ts'
import { listFiles } from './directory.ts'
import { isInFuture } from './series.ts'
import { undefinedIfMissing } from './whole-file.ts'

const POLL_MS = 200
const RETRY_DELAY_MS_MAX = 30_000
/** A command is killed after this time, plus the time that its file takes at `BYTES_PER_MS_MIN`. */
const COMMAND_MS_MAX = 300_000
const BYTES_PER_MS_MIN = 100
const ERROR_CHARACTERS_MAX = 500

/**
 * Copies each finished file of a backup directory elsewhere, by running the operator's command. The latest backup and its
 * changes come first, so that a long backlog does not delay the newest state.
 */
export class Archive {
  /** The time up to which the directory's finished files are complete. The writer keeps this current. */
  finishedMs = 0
  /** The time up to which the copies are complete, or 0 if that is not known yet. */
  copiedMs = 0
  readonly #directory: string
  readonly #command: readonly string[]
  /** Lists the names of the copied files. Each command has its own list, because it may have another destination. */
  readonly #listPath: string
  #copied = new Set<string>()
  #added = 1
  #handled = 0
  /** The uncopied files from before the latest backup, newest first. */
  #backlog: string[] = []

  /** `command` is a program and its arguments, in which `{path}` and `{name}` stand for the file. */
  constructor(directory: string, command: readonly string[]) {
    this.#directory = directory
    this.#command = command
    this.#listPath = join(directory, `decree-backup.archived-${hash('sha256', JSON.stringify(command)).slice(0, 12)}`)
  }

  /** Call this before any other method. */
  async load(): Promise<void> {
    this.#copied = new Set((await readFile(this.#listPath, 'utf8').catch(undefinedIfMissing))?.split('\n'))
  }

  has(path: string): boolean {
    return this.#copied.has(basename(path))
  }

  /** Whether every finished file has been copied. */
  get isComplete(): boolean {
    return this.#handled === this.#added && this.#backlog.length === 0
  }

  /** Call this when a file has been finished, before raising `finishedMs`. */
  fileAdded(): void {
    this.#added += 1
  }

  /** Copies files until `signal` fires. `attempt` must catch and report a failure. */
  async run(signal: AbortSignal, attempt: (act: () => Promise<void>) => Promise<void>): Promise<never> {
    for (let delayMs = POLL_MS; ; await pause(delayMs, undefined, { signal })) {
      delayMs = Math.min(2 * Math.max(delayMs, POLL_MS), RETRY_DELAY_MS_MAX)
      await attempt(async () => {
        const [added, finishedMs] = [this.#added, this.finishedMs]
        if (this.#handled !== added) await this.#copyRecent(signal)
        this.#handled = added
        this.copiedMs = finishedMs
        const old = this.#backlog.at(-1)
        // A full disk may have removed the file.
        if (old !== undefined && (await stat(old).catch(undefinedIfMissing))) await this.#copy(old, signal)
        this.#backlog.pop()
        delayMs = old === undefined ? POLL_MS : 1
      })
    }
  }

  async #copyRecent(signal: AbortSignal): Promise<void> {
    const files = (await listFiles(this.#directory)).filter(({ isOpen }) => !isOpen)
    const latest = files.findLast(({ number, namedMs }) => number === 0 && !isInFuture(namedMs, Date.now()))
    const pending = files.filter(({ path }) => !this.has(path))
    const isOld = ({ namedMs }: { readonly namedMs: number }) => namedMs < (latest?.namedMs ?? 0)
    this.#backlog = pending.flatMap((file) => (isOld(file) ? file.path : [])).reverse()
    for (const file of pending) if (!isOld(file)) await this.#copy(file.path, signal)
    if (this.#copied.size < 2 * files.length + 1_000) return
    this.#copied = new Set(files.filter(({ path }) => this.has(path)).map(({ path }) => basename(path)))
    await writeFile(this.#listPath, [...this.#copied].join('\n'))
  }

  async #copy(path: string, signal: AbortSignal): Promise<void> {
    const [program = '', ...args] = this.#command.map((word) =>
      word.replace(/\{(path|name)\}/g, (_, field) => (field === 'path' ? resolve(path) : basename(path))),
    )
    const timeout = Math.round(COMMAND_MS_MAX + (await stat(path)).size / BYTES_PER_MS_MIN)
    const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'], signal, killSignal: 'SIGKILL' })
    let output = ''
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-ERROR_CHARACTERS_MAX)
    })
    // A process that the command has started can keep the pipe open, so the timeout must not wait for `close`.
    const waiting = AbortSignal.timeout(timeout)
    const why = await once(child, 'close', { signal: waiting }).then(
      ([status, name]) => status !== 0 && `ended with ${name ?? `status ${status}`}`,
      (error) => (waiting.aborted ? `took over ${durationText(timeout)}` : `cannot run: ${systemReason(error)}`),
    )
    child.kill('SIGKILL')
    child.stderr.destroy()
    const lastLine = output.trim().split('\n').at(-1)
    if (why)
      throw invalid(`${basename(path)} was not copied, because ${program} ${why}${lastLine ? `: ${lastLine}` : ''}`)
    this.#copied.add(basename(path))
    // If a crash loses this line, the file is copied again.
    await appendFile(this.#listPath, `\n${basename(path)}`)
  }
}
