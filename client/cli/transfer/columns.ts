import { abbreviate } from '../../../lang/diagnostics/abbreviate.ts'
import type { Input } from '../../value.ts'
import { UsageError } from '../usage.ts'
import { parseCell, parseText } from './cell.ts'
import { type Entry, EXPIRES, type FieldWarner, indexOfName, VALUE, validateEntry } from './record.ts'
import type { TableHeader } from './table-head.ts'

export interface CellOptions {
  /** Columns to import as strings, without type detection. */
  readonly strings: readonly string[]
  /** Whether a comma is accepted as the decimal separator, as in `12,5`. */
  readonly decimalComma: boolean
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
const DECIMAL_COMMA = /^-?\d+,\d+$/
/**
 * Matches numbers in accounting or regional notation, such as `1,234.5`, `(20)`, `20-` and `12,5`. Also matches numbers
 * with a typographic minus sign.
 */
const LOCALIZED_NUMBER = /^(?=.*[,(−]|.*-$)[-−(]?\d+(?:[.,]\d{3})*(?:[.,]\d+)?[-)]?$/
/**
 * Matches numbers with full-width digits or unusual thousands separators, and markers such as `NaN` or `#DIV/0!`. These
 * cells are imported as strings, with a warning.
 */
const NUMBER_LIKE =
  /^(?:[-\uff0d]?[\uff10-\uff19][\uff10-\uff19\uff0c\uff0e.,]*|-?\d{1,3}(?:['’\xa0\u202f]\d{3})+(?:[.,]\d+)?|-?(?:NaN|nan|[Ii]nf(?:inity)?)|#(?:DIV\/0!|N\/A|NAME\?|NULL!|NUM!|REF!|VALUE!))$/

/**
 * Returns a function that converts a row to an entry or an error message. `place` is the header's location, for use in
 * error messages. Throws `UsageError` if two columns have the same name.
 */
export function createRowParser(
  { names, key, delimiter }: TableHeader,
  { strings, decimalComma, textColumns = [] }: CellOptions,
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
    const warn = (what: string) => note('column', name, what)
    const value = read(text, (what) => warn(`${what}; --strings stores the column as text`))
    if (
      value === text &&
      read !== readText &&
      read !== readOptionalText &&
      (LOCALIZED_NUMBER.test(text) || NUMBER_LIKE.test(text))
    ) {
      const isComma = !decimalComma && DECIMAL_COMMA.test(text)
      const remedy = isComma ? 'use --decimal-comma to read such cells as numbers' : 'a number is written like -1234.5'
      warn(`has ${JSON.stringify(text)}, which stays text; ${remedy}`)
    }
    if (delimiter === ';' && value !== text && MAYBE_THOUSANDS.test(text))
      warn(`has ${text}, which is ambiguous and is read as ${Number(text)}; remove the point if it separates thousands`)
    return value
  }

  return (cells) => {
    if (cells.length === 1 && names.length > 1) return 'there is only one cell'
    for (let index = 0; index < cells.length; index += 1) {
      if (cells[index] !== '' && (names[index] ?? '') === '') {
        if (index >= names.length) return `there are more cells than the ${names.length} of the header`
        note('column', index + 1, 'has cells, but no name in the header, so it is left out')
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
}

const readWithComma: typeof parseCell = (text, onLoss) => {
  if (DECIMAL_COMMA.test(text)) return parseCell(text.replace(',', '.'), onLoss)
  return /^-?\d+\.\d+$/.test(text) ? text : parseCell(text, onLoss)
}

/** Reads a cell as a string. The `export` command quotes strings that look like numbers, so we unquote them here. */
const readText: typeof parseCell = (text) => {
  const value = text.startsWith('"') ? parseCell(text) : text
  return typeof value === 'string' ? value : text
}

const readOptionalText: typeof parseCell = (text) => (text === 'null' ? null : readText(text))
