import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Writable } from 'node:stream'
import type { OnEntries } from '../admin/backup/restore.ts'
import { describeRevisionBefore } from '../admin/partial-change.ts'
import { Rate } from '../admin/rate.ts'
import { durationText, entriesText } from '../admin/words.ts'
import { invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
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
  readonly show: (text: string) => void
  readonly clear: () => void
}

export const NO_PROGRESS: Progress = { show: () => {}, clear: () => {} }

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
  return { show, clear }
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

/** Shows progress in the form `45 % of 12,000 entries saved, 8 s left`. */
export function entryProgressReporter(progress: Progress, done: string): OnEntries {
  const rate = new Rate()
  return ({ entries, all }) => {
    if (!rate.sample(entries) && entries < all) return
    const text = `${all === 0 ? 100 : Math.floor((100 * entries) / all)} % of ${entriesText(all)} ${done}`
    progress.show(entries < all ? rate.withTimeLeft(text, all) : text)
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
