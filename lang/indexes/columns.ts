// The types of what `groups` and `columns` yield.
import type { DeclaredIndex, DeclaredKey, Field, RecordType } from '../ast.ts'
import { memoize } from '../lru.ts'
import { compareKeys } from '../value-operations.ts'

/** The parts of a key, and the columns of an index. */
export const columnsType = memoize((source: DeclaredIndex | DeclaredKey) =>
  recordOf(
    'key' in source
      ? [...source.key.parameters, ...source.columns.filter(({ part }) => part === undefined)]
      : source.parameters,
  ),
)

export const groupType = memoize(({ columns, count = [] }: DeclaredIndex) => recordOf(columns.slice(0, count.length)))

export const totalsType = memoize(({ sum, at }: DeclaredIndex) =>
  recordOf(
    (sum ? ['count', 'sum'] : ['count']).map((name) => ({
      name,
      type: { kind: 'int' },
      at: name === 'sum' && sum ? sum.at : at,
    })),
  ),
)

/** The fields are sorted by name, like the entries of a map. */
function recordOf(fields: readonly Field[]): RecordType {
  return { kind: 'record', fields: fields.toSorted((a, b) => compareKeys(a.name, b.name)) }
}
