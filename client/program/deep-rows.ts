import { limits } from '../../lang/limits.ts'
import type { WireValue } from '../../proto/wire/wire-value.ts'
import { encodeValue } from '../value.ts'
import { listValue, NULL_VALUE } from '../wire/parts.ts'
import { isDeeperThan } from '../wire/size.ts'

/** An entry that a program writes: its key, its value, and any further columns. */
export type Row = readonly [key: WireValue, value: WireValue, ...more: WireValue[]]

/** A program or program fragment, together with its encoded parameters. */
export interface Statements {
  readonly text: string
  readonly parameters: Readonly<Record<string, WireValue>>
}

/** Builds statements around an expression that evaluates to the rows. */
export type RowsText = (rows: string) => string

/** The maximum nesting depth of a value inside a row. The row and the list of rows take up two levels. */
const ROW_VALUE_NESTING_MAX = limits.valueNestingMax - 2

/**
 * Binds `rows` to a program's list parameter `$name`.
 *
 * Wrapping a deeply nested value in a list of rows can push the value over the nesting limit. We send such a value as a
 * separate parameter. The program then reassembles the rows in a variable, where the limit does not apply.
 */
export function withRows(text: RowsText, name: string, rows: readonly Row[]): Statements {
  const deep: Record<string, WireValue> = {}
  const indexes: number[] = []
  const shallow = rows.map((row, index) => {
    if (!isDeeperThan(ROW_VALUE_NESTING_MAX, row[1])) return listValue(row)
    deep[`${name}${indexes.length}`] = row[1]
    indexes.push(index)
    return listValue(row.with(1, NULL_VALUE))
  })
  const parameters = { [name]: listValue(shallow) }
  if (indexes.length === 0) return { text: text(`$${name}`), parameters }
  const values = Object.keys(deep).map((each) => `$${each}`)
  const assemble = `
all_rows = $${name};
deep_values = [${values.join()}];
for deep_index in range(len(deep_values)) { all_rows[$${name}Indexes[deep_index]][1] = deep_values[deep_index]; }
`
  return {
    text: assemble + text('all_rows'),
    parameters: { ...parameters, ...deep, [`${name}Indexes`]: encodeValue(indexes, 'indexes') },
  }
}
