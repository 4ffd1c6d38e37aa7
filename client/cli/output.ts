import { limits } from '../../lang/limits.ts'
import { calledName } from '../../lang/module/names.ts'
import { excerptAt, formatLine, offsetAt, withPosition } from '../../lang/source.ts'
import { escapeInvisible, quoted } from '../../lang/tools/visible.ts'
import type { KeyChange } from '../../proto/gen/decree/v1/store.ts'
import { countText } from '../admin/words.ts'
import { DecreeError, type LogLine, type Note, type Position } from '../errors.ts'
import { errorJson } from '../json/response.ts'
import { formatEntries, formatValue } from '../json/value.ts'
import { writesIn } from '../program/dry-run.ts'
import { notesIn } from '../program/notes.ts'
import type { ProgramResult } from '../session/call.ts'
import { isNull } from '../wire/parts.ts'
import type { Streams } from './shared-options.ts'

/**
 * Formats a transaction result for output to a file or pipe. The first line, `result: {…}`, lists the reads. A second
 * line shows the `return` or `abort` value, if any.
 */
export function describeResponse(response: ProgramResult): readonly string[] {
  const { value, reads } = response.value
  const after = (name: string) => name + formatValue(value, 'spaced')
  const result = `result: ${formatEntries(reads, 'spaced')}`
  if (response.$case === 'aborted') return [result, after('aborted: ')]
  if (!response.value.complete) return ['committed; the result is no longer available']
  const writes = writesIn(response)
  if (writes !== undefined) return [...(isNull(value) ? [] : [after('value: ')]), ...describeWrites(writes)]
  return isNull(value) ? [result] : [result, after('value: ')]
}

/**
 * Formats the result of a stored program call. Omits the `result:` line, because such calls do not report their reads.
 */
export function describeCallResult(response: ProgramResult): string {
  return (
    describeResponse(response)
      .filter((line) => !line.startsWith('result: '))
      .join('\n') || 'committed'
  )
}

/** Formats the writes of a dry run as a diff. `count` includes the writes that are not shown. */
export function describeWrites(changes: readonly KeyChange[], count = changes.length): readonly string[] {
  const line = (sign: string, key: string, entry: KeyChange | undefined): readonly string[] => {
    if (entry?.value === undefined) return []
    const expiry = entry.expiresMs === 0 ? '' : ` (expires ${new Date(entry.expiresMs).toISOString()})`
    const owner = entry.owner === '' ? '' : ` (owner ${quoted(entry.owner)})`
    return [`${sign} ${quoted(key)} ${formatValue(entry.value, 'spaced')}${expiry}${owner}`]
  }
  const shown = count > changes.length ? `, of which ${changes.length} are shown` : ''
  return [
    ...changes.flatMap((change) => [...line('-', change.key, change.previous), ...line('+', change.key, change)]),
    `dry run: ${countText(count, 'write')}${shown}; nothing was committed`,
  ]
}

/** Formats an error, followed by any notes attached to it. `text` is the source of the program that failed. */
export function describeError({ message, position, notes = [], logs, profile }: DecreeError, text?: string): string {
  return [
    ...describeLogs(logs),
    ...describeProfile(profile),
    `error: ${withExcerpt(message, position, text)}`,
    ...describeNotes(notes, text),
  ].join('\n')
}

/**
 * Prints a command's error and returns the exit status. The error normally goes to standard error. If `json` is set, it
 * is formatted with `jsonOf` and goes to standard output. Pass the program's source as `text` to show the offending
 * line.
 */
export function reportCommandFailure(
  thrown: unknown,
  json: boolean | undefined,
  { stdout, stderr }: Pick<Streams, 'stdout' | 'stderr'>,
  text?: string,
  jsonOf = errorJson,
): 1 {
  const error = DecreeError.from(thrown)
  if (json) stdout.write(`${jsonOf(error)}\n`)
  else stderr.write(`${describeError(error, text)}\n`)
  return 1
}

/** Formats what accompanies a result: its logs and notes, a dry run's `abort` and cost, and a limit's warning. */
export function describeRemarks({ value }: ProgramResult, text?: string): readonly string[] {
  const { cost, warning, abortedAt, profile } = value.usage ?? {}
  return [
    ...describeLogs(value.logs?.lines),
    ...describeNotes(notesIn(value), text),
    ...describeNotes(
      abortedAt
        ? [{ message: escapeInvisible(withPosition('the program aborted', abortedAt)), position: abortedAt }]
        : [],
      text,
    ),
    ...describeProfile(profile),
    ...(cost === undefined ? [] : [`cost: ${cost} of ${limits.costMax}`]),
    ...(warning === undefined ? [] : [`warning: ${warning}`]),
  ]
}

function describeProfile(profile: DecreeError['profile']): readonly string[] {
  const row = (cost: number, what: string) => escapeInvisible(`${String(cost).padStart(7)}  ${what}`)
  return [
    ...(profile?.lines ?? []).map((line) => row(line.cost, formatLine(line))),
    ...(profile?.helpers ?? []).map(({ name, calls, cost }) => row(cost, `in ${countText(calls, 'call')} of ${name}`)),
  ]
}

/** Formats the output of a program's `log` statements. */
export function describeLogs(logs: readonly LogLine[] = []): readonly string[] {
  return logs.map((log) => escapeInvisible(`log, ${formatLine(log)}: ${log.text}`))
}

/** Formats the notes about a program as text. */
export function describeNotes(notes: readonly Note[], text?: string): readonly string[] {
  return notes.map(({ message, position }) => `note: ${withExcerpt(message, position, text)}`)
}

/** Appends the source line, with a caret marking the position. */
function withExcerpt(message: string, position: Position | undefined, text: string | undefined): string {
  // Omit the excerpt for a stored program call, because the position refers to the module's source, not to `text`.
  if (text === undefined || calledName(text) !== undefined) return message
  const offset = position === undefined ? undefined : offsetAt(text, position)
  // Some messages already include an excerpt. They can be recognized by their line breaks.
  return offset === undefined || message.includes('\n') ? message : `${message}\n${excerptAt(text, offset)}`
}
