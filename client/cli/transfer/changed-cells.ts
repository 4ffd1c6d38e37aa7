import { countLines } from '../../../lang/text.ts'
import { type ChangedCell, type Entry, indexOfName, isObject } from './record.ts'
import type { TableHeader } from './table-head.ts'

/**
 * Compares the text of a CSV or TSV row with its entry. Cells that became numbers, bools or containers do not count.
 * `returns` lists the row's line breaks that had a carriage return, counting from 0.
 */
export function changedCells(
  { names, key, delimiter }: TableHeader,
  raw: string,
  cells: readonly string[],
  returns: readonly number[],
  [keyText, value]: Entry,
): readonly ChangedCell[] {
  const keyAt = indexOfName(names, key)
  const endOf = (from: number) => (raw.includes(delimiter, from) ? raw.indexOf(delimiter, from) : raw.length)
  let at = 0
  let breaks = 0
  return cells.flatMap((cell, index) => {
    const bare = raw.slice(at, endOf(at))
    const start = at + bare.length - bare.trimStart().length
    const inQuotes = `"${cell.replaceAll('"', '""')}"`
    const isQuoted = raw.startsWith(inQuotes, start)
    const firstBreak = breaks
    at = endOf(start + (isQuoted ? inQuotes : cell).length) + 1
    breaks += countLines(cell)
    const column = names[index] ?? ''
    const isKey = index === keyAt
    const read = (isKey ? keyText : isObject(value) ? value[column] : value) ?? null
    if (bare === '' || (read !== null && typeof read !== 'string')) return []
    if (returns.some((each) => each >= firstBreak && each < breaks))
      return { column, isKey, how: 'loses a carriage return' }
    if (!isQuoted && bare !== bare.trim()) return { column, isKey, how: 'loses its outer spaces' }
    return read === cell ? [] : { column, isKey, how: read === null ? 'becomes null' : 'loses its quotation marks' }
  })
}
