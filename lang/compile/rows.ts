// Converts the rows of a scan to the pairs that a program sees: records, columns or groups.
import type { CallExpression, DeclaredIndex, DeclaredKey, RecordType, Scan } from '../ast.ts'
import { TokenError } from '../errors.ts'
import { encodedColumns } from '../indexes/catalog.ts'
import { columnsType, groupType } from '../indexes/columns.ts'
import { decodeColumn } from '../indexes/entries.ts'
import { type KeyPart, parseExactKey, parseKey } from '../key-parts.ts'
import { costs } from '../limits.ts'
import { conform, type Expectation } from '../module/conform.ts'
import { formatKey } from '../module/signature.ts'
import type { Frame } from '../runtime/frame.ts'
import type { Row } from '../runtime/index-reader.ts'
import type { Value } from '../value.ts'
import { spendBytes } from '../value-operations.ts'
import { checkedAs, remember } from './declared-keys.ts'
import type { Scope } from './evaluate.ts'

/** The scan's operand must call an index or a declared key. */
export function compilePair(
  { prefix, yields, at }: Scan,
  scope: Scope,
): (row: Row, frame: Frame) => readonly [Value, Value] {
  const { name } = prefix as CallExpression
  const index = scope.indexes?.get(name)
  const declared = index?.key ?? scope.keys?.get(name)
  if (declared === undefined) throw new Error(`the checker accepted the unknown key or index ${name}`)
  const type = declared.value
  if (yields === undefined)
    return ({ key, value }, frame) => [key, checkedAs(type, remember(key, type, frame), value, frame, at)]
  if (yields === 'groups' && index !== undefined) {
    const decode = compileFields(groupType(index), [], index)
    const expectation: Expectation = {
      type: groupType(index),
      subject: `in the index ${name}, the group`,
      at,
      undeclared: 'keep',
    }
    return ({ position, value, findMember }, frame) => {
      const group = decode(position, [], frame)
      try {
        return [conform(group, expectation, frame.spend), value]
      } catch (error) {
        // Skipping the group would silently change the totals, so fail as a read of one of its records would.
        const key = error instanceof TokenError && error.code === 'type_error' ? findMember?.() : undefined
        if (key !== undefined) checkedAs(expectation.type, key, group, frame, at)
        throw error
      }
    }
  }
  const columns = columnsType(index ?? declared)
  const decode = compileFields(columns, declared.parts, index)
  return ({ position, key }, frame) => {
    const parts = parseExactKey(key) ?? parseKey(key)
    if (parts.length !== declared.parts.length)
      throw new TokenError(
        'type_error',
        `the key ${JSON.stringify(key)} does not have the parts of ${formatKey(declared)}`,
        at,
      )
    return [remember(key, type, frame), checkedAs(columns, key, decode(position, parts, frame), frame, at)]
  }
}

/** The result takes each field from a key's parts, or else from the key of an entry or a counter. */
function compileFields({ fields }: RecordType, layout: DeclaredKey['parts'], index: DeclaredIndex | undefined) {
  const sources = fields.map(({ name }) => ({
    name,
    part: layout.findIndex((part) => typeof part !== 'string' && part.name === name),
    column: index?.columns.findIndex((column) => column.name === name) ?? -1,
  }))
  return (position: string, parts: readonly KeyPart[], frame: Frame): Value => {
    frame.spend(costs.column * sources.length)
    spendBytes(position.length, frame.spend)
    const columns = encodedColumns(position)
    const map = new Map<string, Value>()
    for (const { name, part, column } of sources) {
      const value = part < 0 ? decodeColumn(columns[column] ?? '') : (parts[part] ?? null)
      map.set(name, typeof value === 'number' && Number.isSafeInteger(value) ? BigInt(value) : value)
    }
    return map
  }
}
