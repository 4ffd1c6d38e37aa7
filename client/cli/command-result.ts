import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Writable } from 'node:stream'
import type { OnEntries } from '../admin/backup/restore.ts'
import { describeRevisionBefore } from '../admin/partial-change.ts'
import { durationText } from '../admin/words.ts'
import { invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import { createMeter, type Meter, type Noun } from './meter.ts'
import { reportCommandFailure } from './output.ts'
import type { SharedOptions, Streams } from './shared-options.ts'
import { UsageError } from './usage.ts'

/** The escape sequence that moves the cursor to the start of the line and erases the line. */
const ERASE = '\r\u001b[K'
/** Interval in ms between progress lines when standard error is not a terminal. */
const PROGRESS_INTERVAL_MS = 10_000
/** How long a command that may be a scheduled job shows no progress. */
const QUIET_MS = 60_000

/** The exit status of a command whose result is, or may be, incomplete. */
export const INCOMPLETE_STATUS = 5

export interface Progress {
  /** Shows a status that has no count. */
  readonly show: (text: string) => void
  /** Begins to show a count. `verb` says what has happened to the things counted, such as `saved`. */
  readonly meter: (noun: Noun, verb: string) => Meter
  readonly clear: () => void
}

export const NO_PROGRESS: Progress = { show: () => {}, meter: () => () => {}, clear: () => {} }

/**
 * Creates a progress display. On a terminal, it updates one line in place. Otherwise it prints a new line periodically,
 * beginning `delayMs` after the first text since it was created or cleared.
 */
export function createProgress(
  stderr: Writable & { readonly isTTY?: boolean; readonly columns?: number },
  delayMs = PROGRESS_INTERVAL_MS,
): Progress {
  const isTerminal = stderr.isTTY === true
  let dueAtMs: number | undefined
  let lastText = ''
  const show = (text: string) => {
    dueAtMs ??= performance.now() + delayMs
    if (!isTerminal && (text === lastText || performance.now() < dueAtMs)) return
    // A line that wraps could not be erased. Keep its end, which has the numbers.
    stderr.write(isTerminal ? ERASE + text.slice(stderr.columns ? 1 - stderr.columns : 0) : `${text}\n`)
    dueAtMs = performance.now() + PROGRESS_INTERVAL_MS
    lastText = text
  }
  const clear = () => {
    if (isTerminal && lastText !== '') stderr.write(ERASE)
    dueAtMs = undefined
  }
  return { show, meter: (noun, verb) => createMeter(show, noun, verb), clear }
}

/** Without a terminal, the command may be a scheduled job, which by default stays quiet unless it fails or is slow. */
export function progressFor(
  { json, verbose }: { readonly json?: boolean | undefined; readonly verbose?: boolean | undefined },
  stderr: Streams['stderr'],
): Progress {
  return json ? NO_PROGRESS : createProgress(stderr, verbose ? PROGRESS_INTERVAL_MS : QUIET_MS)
}

/** A command's result: a human-readable sentence, and the fields of the JSON output. */
export interface CommandResult {
  readonly text: string
  readonly fields: object
  /** Default 0. */
  readonly exitStatus?: number
}

/** Runs a potentially slow command, reporting its progress and then its result or error. Returns the exit status. */
export async function runAndReport(
  { json, verbose }: Pick<SharedOptions, 'json' | 'verbose'>,
  { stdout, stderr }: Pick<Streams, 'stdout' | 'stderr'>,
  act: (progress: Progress) => Promise<CommandResult>,
  jsonOf?: (error: DecreeError) => string,
): Promise<number> {
  const progress = progressFor({ json, verbose }, stderr)
  try {
    const { text, fields, exitStatus = 0 } = await act(progress)
    progress.clear()
    stdout.write(`${json ? JSON.stringify({ status: 'done', ...fields }) : text}\n`)
    return exitStatus
  } catch (thrown) {
    if (thrown instanceof UsageError) throw thrown
    progress.clear()
    return reportCommandFailure(thrown, json, { stdout, stderr }, undefined, jsonOf)
  }
}

export function withRevisionBefore(result: CommandResult, revisionBefore: number | undefined): CommandResult {
  if (revisionBefore === undefined) return result
  return {
    ...result,
    text: `${result.text}\n${describeRevisionBefore(revisionBefore)}`,
    fields: { ...result.fields, revisionBefore },
  }
}

/** Marks a result that is, or may be, incomplete. */
export function asIncomplete({ text, fields }: CommandResult): CommandResult {
  return { text, fields: { status: 'incomplete', ...fields }, exitStatus: INCOMPLETE_STATUS }
}

/** Returns a meter for the progress of a backup, restore or copy. */
export function meterEntries(progress: Progress, verb: string): OnEntries {
  const meter = progress.meter('entry', verb)
  return ({ entries, all }) => meter(entries, all)
}

/** Returns a meter for `undoRestore`, which reports the number of entries that are left. */
export function meterUndo(progress: Progress): (left: number) => void {
  const meter = progress.meter('entry', 'deleted')
  let total: number | undefined
  return (left) => {
    total ??= left
    meter(total - left, total)
  }
}

/** Shows the elapsed time of work that reports no progress. */
export function showWaiting<T>(progress: Progress, text: string, work: Promise<T>): Promise<T> {
  const beganMs = performance.now()
  const timer = setInterval(() => progress.show(`${text}: ${durationText(performance.now() - beganMs)} so far`), 1_000)
  return work.finally(() => {
    clearInterval(timer)
    progress.clear()
  })
}

/**
 * Asks the user to confirm an action on a terminal. Throws a DecreeError if the user declines or cannot be prompted.
 *
 * @param warning One or more complete sentences to show before the question.
 * @param act The action to confirm. For example, `remove it` is shown as `Remove it? [y/N]`.
 */
export async function confirm(
  warning: string,
  act: string,
  isQuiet: boolean,
  { stdin, stderr }: Streams,
): Promise<true> {
  if (isQuiet || stdin.isTTY !== true) {
    throw invalid(`${warning} To ${act} anyway, add --yes.`)
  }
  stderr.write(`${warning} ${act.charAt(0).toUpperCase()}${act.slice(1)}? [y/N] `)
  const lines = createInterface({ input: stdin })
  const [response] = (await Promise.race([once(lines, 'line'), once(lines, 'close')])) as [string?]
  lines.close()
  if (/^\s*y(es)?\s*$/i.test(response ?? '')) return true
  throw new DecreeError('cancelled', 'nothing was changed.')
}
