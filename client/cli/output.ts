import { calledName } from '../../lang/module/names.ts'
import { excerptAt, offsetAt } from '../../lang/source.ts'
import { quoted } from '../../lang/tools/visible.ts'
import type { Entry } from '../../proto/gen/decree/v1/store.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { DecreeError, type Note, type Position } from '../errors.ts'
import { errorJson } from '../json/answer.ts'
import { formatEntries, formatValue } from '../json/value.ts'
import type { ProgramResult } from '../session/call.ts'
import { asList, asPairs, isNull } from '../wire/parts.ts'
import type { Streams } from './given.ts'

/**
 * Formats the result of a transaction for people: `result: {…}`, then the value of `return` or `abort`. Each is one line,
 * unless it is longer than `columns`.
 */
export function describeAnswer(answer: ProgramResult, columns = Number.POSITIVE_INFINITY): readonly string[] {
  const { value } = answer.value
  const after = (name: string) => name + valueLines(value, columns, name.length)
  const result = `result: ${entryLines(answer.value.reads, columns, 'result: '.length)}`
  if (answer.$case === 'aborted') return [result, after('aborted: ')]
  if (!answer.value.complete) return ['committed; its result came too late to be still held']
  return isNull(value) ? [result] : [result, after('value: ')]
}

/** Formats the result of a stored program, which has no reads. */
export function describeCallResult(answer: ProgramResult, columns?: number): string {
  return describeAnswer(answer, columns).find((line) => !line.startsWith('result: ')) ?? 'committed'
}

/** Formats an error for people, and the notes about the program. */
export function describeError({ message, position, notes = [] }: DecreeError, text?: string): string {
  return [`error: ${withExcerpt(message, position, text)}`, ...describeNotes(notes, text)].join('\n')
}

/**
 * Prints why a command has failed: as JSON on standard output, or for people on standard error. `text`: the program, if the error
 * may be in it. `jsonOf` makes the JSON. Returns the exit status.
 */
export function tellFailure(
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

/** Formats the notes about a program for people. */
export function describeNotes(notes: readonly Note[], text?: string): readonly string[] {
  return notes.map(({ message, position }) => `note: ${withExcerpt(message, position, text)}`)
}

/** Adds the line of the program at the position, and a caret. */
function withExcerpt(message: string, position: Position | undefined, text: string | undefined): string {
  // The positions of a stored program refer to its module, not to the text of the call.
  if (text === undefined || calledName(text) !== undefined) return message
  const offset = position === undefined ? undefined : offsetAt(text, position)
  // A message with several lines already contains the excerpt.
  return offset === undefined || message.includes('\n') ? message : `${message}\n${excerptAt(text, offset)}`
}

const INDENT = '  '

/**
 * Formats a value as JSON for a terminal with this number of columns. A list or map that does not fit into a line gets a
 * line for each element. `used`: how many columns of the first line are taken.
 */
function valueLines(value: WireValue | undefined, columns: number, used: number): string {
  const flat = formatValue(value, 'spaced')
  if (flat.length <= columns - used) return flat
  const items = asList(value)
  if (items !== undefined) {
    return group(
      '[]',
      items.map((item) => valueLines(item, columns - INDENT.length, 1)),
    )
  }
  // Bytes, and a map that looks like them, are one long string.
  const pairs = asPairs(value)
  return pairs === undefined || pairs[0]?.key === '$bytes' ? flat : pairLines(pairs, columns)
}

/** Formats keys and values in the same way. */
function entryLines(entries: readonly Entry[], columns: number, used: number): string {
  const flat = formatEntries(entries, 'spaced')
  return flat.length <= columns - used ? flat : pairLines(entries, columns)
}

function pairLines(pairs: readonly Entry[], columns: number): string {
  return group(
    '{}',
    pairs.map(({ key, value }) => {
      const name = `${quoted(key)}: `
      return name + valueLines(value, columns - INDENT.length, name.length + 1)
    }),
  )
}

function group(brackets: string, items: readonly string[]): string {
  const lines = items.join(',\n').replaceAll('\n', `\n${INDENT}`)
  return items.length === 0 ? brackets : `${brackets[0]}\n${INDENT}${lines}\n${brackets[1]}`
}
