import { calledName } from '../../lang/module/names.ts'
import { highlight } from '../../lang/tools/highlight.ts'
import { quoted } from '../../lang/tools/visible.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { countText } from '../admin/words.ts'
import { formatValue } from '../json/value.ts'
import { writesIn } from '../program/dry-run.ts'
import { callText } from '../program/named.ts'
import type { ProgramResult } from '../session/call.ts'
import { asList, asPairs, isNull, mapValue } from '../wire/parts.ts'
import { describeCallResult, describeResponse } from './output.ts'
import { colourJson, showsColours } from './repl/colours.ts'
import type { OutputStream } from './shared-options.ts'
import { type Display, listTable } from './value-table.ts'

/** Returns the terminal's width and colour support, or undefined if the output is not a terminal. */
export function displayOf(output: OutputStream): Display | undefined {
  // A terminal that does not know its size reports 0.
  return output.isTTY ? { columns: output.columns || 80, hasColours: showsColours(output) } : undefined
}

/**
 * Formats a program's result. `text` is the program's source. If `output` is not a terminal, each value is printed on
 * one line, so that scripts can parse it.
 */
export function formatResponse(response: ProgramResult, text: string, output: OutputStream): string {
  const display = displayOf(output)
  return display ? prettyResponse(response, text, display) : describeResponse(response).join('\n')
}

/** Like `formatResponse`, but formats the result of calling a stored program. */
export function formatCallResponse(response: ProgramResult, name: string, output: OutputStream): string {
  const display = displayOf(output)
  return display ? prettyResponse(response, callText(name), display) : describeCallResult(response)
}

/**
 * Formats a program's result for a terminal. `text` is the program's source. Shows the return value if there is one.
 * Otherwise shows the entries that the program read.
 */
export function prettyResponse(response: ProgramResult, text: string, display: Display): string {
  const { value, reads } = response.value
  if (response.$case === 'aborted') return prettyJson(value, display, 'aborted: ')
  if (!response.value.complete || writesIn(response) !== undefined) return describeResponse(response).join('\n')
  if (isNull(value) && !returnsValue(text)) {
    return calledName(text) === undefined ? prettyJson(mapValue(reads), display, 'result: ') : 'committed'
  }
  const items = asList(value) ?? []
  const table = listTable(items, display)
  return table === undefined ? prettyJson(value, display) : `${table}\n(${countText(items.length, 'row')})`
}

/** Formats a value in full as indented, coloured JSON, prefixed with `label`. */
export function prettyJson(value: WireValue | undefined, { columns, hasColours }: Display, label = ''): string {
  const json = formatIndented(value, columns, label.length)
  return label + (hasColours ? colourJson(json) : json)
}

/**
 * Whether the program contains `return` with a value. Only the source can tell us, because `return null;` and `return;`
 * produce the same response.
 */
function returnsValue(text: string): boolean {
  const spans = highlight(text).filter(({ look }) => look !== 'comment')
  const tokens = spans.map(({ start, end }) => text.slice(start, end))
  return spans.some(
    ({ look }, index) => look === 'keyword' && tokens[index] === 'return' && !';}'.includes(tokens[index + 1] ?? ';'),
  )
}

const INDENT = '  '

/**
 * Formats a value. A list or map that does not fit in `columns` is split, with each element on a new line. `used` is
 * the number of columns already occupied on the first line.
 */
function formatIndented(value: WireValue | undefined, columns: number, used: number): string {
  const flat = formatValue(value, 'spaced')
  if (flat.length <= columns - used) return flat
  const element = (item: WireValue, label = '') =>
    label + formatIndented(item, columns - INDENT.length, label.length + 1)
  const items = asList(value)?.map((item) => element(item))
  if (items !== undefined) return group('[]', items)
  // Never split a scalar, or a map that looks like an encoded byte string (`{"$bytes": "…"}`).
  const pairs = asPairs(value)
  if (pairs === undefined || pairs[0]?.key === '$bytes') return flat
  const fields = pairs.map((pair) => element(pair.value, `${quoted(pair.key)}: `))
  return group('{}', fields)
}

function group(brackets: string, items: readonly string[]): string {
  const lines = items.join(',\n').replaceAll('\n', `\n${INDENT}`)
  return items.length === 0 ? brackets : `${brackets[0]}\n${INDENT}${lines}\n${brackets[1]}`
}
