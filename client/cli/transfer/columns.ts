import { abbreviate } from '../../../lang/diagnostics/abbreviate.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import type { Input } from '../../value.ts'
import { UsageError } from '../usage.ts'
import { parseCell, parseText, resemblesNumber } from './cell.ts'
import { type Entry, EXPIRES, type FieldWarner, indexOfName, type OnLoss, VALUE, validateEntry } from './record.ts'
import type { TableHeader } from './table-head.ts'

export interface CellOptions {
  /** Columns to import as strings, without type detection. */
  readonly strings: readonly string[]
  /** Whether a comma separates the decimals, and a point the thousands, as in `1.250,5`. */
  readonly decimalComma: boolean
  /** Whether `12.000` is a fraction even in a file with semicolons. */
  readonly decimalPoint?: boolean | undefined
  /** The columns that a declaration types as text. A file need not contain them. */
  readonly textColumns?: readonly { readonly name: string; readonly isOptional: boolean }[]
}

interface Column {
  readonly name: string
  readonly index: number
  readonly read: typeof parseCell
}

/** Files with semicolons usually come from regions in which `12.000` means twelve thousand. */
const MAYBE_THOUSANDS = /^-?[1-9]\d{0,2}\.\d{3}$/
/** Matches `12,5`, `12.000` and `1.250,50`. */
const WITH_DECIMAL_COMMA = /^-?(?:\d+|[1-9]\d{0,2}(?:\.\d{3})+)(?:,\d+)?$/

/**
 * Returns a function that converts a row to an entry or an error message. `place` is the header's location, for use in
 * error messages. Throws `UsageError` if two columns have the same name.
 */
export function createRowParser(
  { names, key, delimiter }: TableHeader,
  { strings, decimalComma, decimalPoint, textColumns = [] }: CellOptions,
  place: string,
  note: FieldWarner,
): (cells: readonly string[]) => Entry | string {
  const twice = names.find((name, index) => name !== '' && names.indexOf(name) !== index)
  if (twice !== undefined) {
    throw new UsageError(
      `${place}: two columns have the name ${JSON.stringify(abbreviate(twice))}; rename one of them.`,
    )
  }
  const unknown = strings.find((name) => indexOfName(names, name) < 0)
  if (unknown !== undefined) {
    throw new UsageError(`${place}: there is no column ${JSON.stringify(abbreviate(unknown))}, which --strings names.`)
  }
  const asText = new Set(strings.map((name) => indexOfName(names, name)))
  const isOptionalText = new Map(textColumns.map(({ name, isOptional }) => [indexOfName(names, name), isOptional]))
  const readerOf = (index: number): typeof parseCell => {
    if (isOptionalText.get(index)) return readOptionalText
    return asText.has(index) || isOptionalText.has(index) ? readText : decimalComma ? readWithComma : parseCell
  }
  const keyAt = indexOfName(names, key)
  /** Index of the expiry column, or -1 if there is none. */
  const expiresAt = names.indexOf(EXPIRES)
  const others = names.flatMap((name, index): readonly Column[] =>
    name === '' || index === keyAt || index === expiresAt ? [] : [{ name, index, read: readerOf(index) }],
  )
  const [only] = others
  const hasValue = others.length === 1 && only?.name.toLowerCase() === VALUE

  const readCell = ({ name, read }: Column, text: string): Input => {
    const onLoss: OnLoss = (what, loss) => note('column', name, `${what}; --strings stores the column as text`, loss)
    const value = read(text, onLoss)
    if (read === readText || read === readOptionalText) return value
    if (value === text && resemblesNumber(text)) {
      const isComma = !decimalComma && WITH_DECIMAL_COMMA.test(text)
      onLoss(
        `has ${JSON.stringify(abbreviate(text))}, which stays text${isComma ? ' without --decimal-comma' : ''}`,
        'text',
      )
    }
    if (delimiter === ';' && !decimalComma && !decimalPoint && MAYBE_THOUSANDS.test(text))
      throw invalid(
        `the column ${JSON.stringify(abbreviate(name))} has ${text}, which is ambiguous; specify --decimal-comma or --decimal-point`,
      )
    return value
  }

  const readRow = (cells: readonly string[]): Entry | string => {
    if (cells.length === 1 && names.length > 1) return 'there is only one cell'
    for (let index = 0; index < cells.length; index += 1) {
      if (cells[index] !== '' && (names[index] ?? '') === '') {
        if (index >= names.length) return `there are more cells than the ${names.length} of the header`
        note('column', index + 1, 'has cells, but no name in the header, so it is left out', 'omissions')
      }
    }
    const name = parseText(cells[keyAt] ?? '')
    const expires = parseCell(cells[expiresAt] ?? '') || null
    // If the only data column is named `value`, store its cell directly instead of wrapping it in a map.
    if (hasValue && only !== undefined) return validateEntry(name, readCell(only, cells[only.index] ?? ''), expires)
    const pairs: [string, Input][] = []
    for (const column of others) {
      const text = cells[column.index] ?? ''
      if (text !== '' || isOptionalText.get(column.index) === false) pairs.push([column.name, readCell(column, text)])
    }
    return validateEntry(name, Object.fromEntries(pairs), expires)
  }
  return (cells) => {
    try {
      return readRow(cells)
    } catch (error) {
      if (error instanceof DecreeError) return error.message
      throw error
    }
  }
}

const readWithComma: typeof parseCell = (text, onLoss) => {
  if (!WITH_DECIMAL_COMMA.test(text)) return /^-?\d+\.\d+$/.test(text) ? text : parseCell(text, onLoss)
  const value = parseCell(text.replaceAll('.', '').replace(',', '.'), onLoss)
  return typeof value === 'string' ? text : value
}

/** Reads a cell as a string. The `export` command quotes strings that look like numbers, so we unquote them here. */
const readText: typeof parseCell = (text) => {
  const value = text.startsWith('"') ? parseCell(text) : text
  return typeof value === 'string' ? value : text
}

const readOptionalText: typeof parseCell = (text) => (text === 'null' ? null : readText(text))
