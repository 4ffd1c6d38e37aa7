export interface Row {
  /** A one-character marker printed at the start of the row. */
  readonly mark?: string
  readonly cells: readonly string[]
  /** Free-form text printed after the last cell, for a row that does not fill every column. */
  readonly remark?: string
}

/** Formats a table as lines with aligned columns. Returns no lines if there are no rows. */
export function table(columns: readonly string[], rows: readonly Row[]): readonly string[] {
  if (rows.length === 0) return []
  const widths = columns.map((name, column) => {
    return Math.max(name.length, ...rows.map(({ cells }) => cells[column]?.length ?? 0))
  })
  return [{ cells: columns }, ...rows].map(({ mark = '', cells, remark = '' }: Row) => {
    const padded = [...cells.map((cell, column) => cell.padEnd(widths[column] ?? 0)), remark]
    return `${mark.padEnd(1)} ${padded.join('  ')}`.trimEnd()
  })
}

/** Formats a time in UTC, such as `2026-12-21 03:00`. */
export function timeText(time: Date): string {
  return time.toISOString().slice(0, 16).replace('T', ' ')
}
