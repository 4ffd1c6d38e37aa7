import { type ChildProcess, type ChildProcessByStdio, spawn } from 'node:child_process'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { appendFile, readFile, stat, writeFile } from 'node:fs/promises'
import { platform } from 'node:os'
import { basename, join, resolve } from 'node:path'
import type { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { listFiles } from '../../admin/backup/directory.ts'
import { isInFuture } from '../../admin/backup/series.ts'
import { undefinedIfMissing } from '../../admin/backup/whole-file.ts'
import { durationText, systemReason } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'

/** A command is killed after this time, plus the time that its file takes at `BYTES_PER_MS_MIN`. */
const COMMAND_MS_MAX = 300_000
const BYTES_PER_MS_MIN = 100
/** A timer with a longer delay fires immediately. */
const TIMER_MS_MAX = 2 ** 31 - 1
/** How long to wait for a failed command's last output. A daemon that it has started can keep the pipe open. */
const OUTPUT_MS_MAX = 1_000
const ERROR_CHARACTERS_MAX = 500

/**
 * Copies each finished file of a backup directory elsewhere, by running the operator's command. The latest backup and its
 * changes come first, so that a long backlog does not delay the newest state.
 */
export class Copier {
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

  /** Call this when a file has been finished. */
  fileAdded(): void {
    this.#added += 1
  }

  /**
   * Copies the recent files, and then one file of the backlog. Returns whether there was one. `finishedMs` is the time up
   * to which the finished files are complete. Calls must not overlap.
   */
  async copyNext(finishedMs: number, signal: AbortSignal): Promise<boolean> {
    const added = this.#added
    if (this.#handled !== added) await this.#copyRecent(signal)
    this.#handled = added
    this.copiedMs = finishedMs
    const old = this.#backlog.at(-1)
    // A full disk may have removed the file.
    if (old !== undefined && (await stat(old).catch(undefinedIfMissing))) await this.#copy(old, signal)
    return this.#backlog.pop() !== undefined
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
    const timeout = Math.min(TIMER_MS_MAX, Math.round(COMMAND_MS_MAX + (await stat(path)).size / BYTES_PER_MS_MIN))
    signal.throwIfAborted()
    const { child, release } = spawnGroup(program, args)
    let output = ''
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-ERROR_CHARACTERS_MAX)
    })
    const waiting = AbortSignal.timeout(timeout)
    const limit = { signal: AbortSignal.any([signal, waiting]) }
    const why = await once(child, 'exit', limit)
      .then(async ([status, name]) => {
        if (status !== 0) return `ended with ${name ?? `status ${status}`}`
        // A child that keeps the pipe open may still be uploading. Daemons close the pipe, and are left running.
        await finished(child.stderr, limit)
        return undefined
      })
      .catch((error) => (waiting.aborted ? `took over ${durationText(timeout)}` : `cannot run: ${systemReason(error)}`))
    release()
    if (why) {
      killGroup(child)
      await Promise.allSettled([finished(child.stderr, { signal: AbortSignal.timeout(OUTPUT_MS_MAX) })])
    }
    child.stderr.destroy()
    const lastLine = output.trim().split('\n').at(-1)
    if (why)
      throw invalid(`${basename(path)} was not copied, because ${program} ${why}${lastLine ? `: ${lastLine}` : ''}`)
    this.#copied.add(basename(path))
    // If a crash loses this line, the file is copied again.
    await appendFile(this.#listPath, `\n${basename(path)}`)
  }
}

/** Starts a command. Until `release` is called, the command is killed if this process exits or receives SIGQUIT. */
function spawnGroup(program: string, args: readonly string[]) {
  let child: ChildProcessByStdio<null, null, Readable>
  const kill = () => killGroup(child)
  const quit = (): void => {
    kill()
    process.kill(process.pid, 'SIGQUIT')
  }
  const release = () => process.off('exit', kill).off('SIGQUIT', quit)
  // Register the handlers first, because the command already runs before `spawn` returns.
  process.once('exit', kill).once('SIGQUIT', quit)
  try {
    // In a separate process group, the command can be killed with its children, and does not receive a Ctrl-C.
    child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'], detached: platform() !== 'win32' })
    return { child, release }
  } catch (error) {
    release()
    throw error
  }
}

/** Kills a command and the processes that it has started. */
function killGroup(child: ChildProcess): void {
  try {
    if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL')
  } catch {
    // The group is empty, belongs to another user, or this is Windows, which has no process groups.
    child.on('error', () => undefined).kill('SIGKILL')
  }
}
