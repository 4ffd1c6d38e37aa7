import type { DeclaredIndex, DeclaredKey, Field, IndexColumn } from '../../../lang/ast.ts'
import { definitionOf, parseDefinition } from '../../../lang/indexes/definition.ts'
import { dataModelOf } from '../../../lang/module/data-model.ts'
import { formatDefinition, formatIndex, formatKey } from '../../../lang/module/signature.ts'

/** What the Data page needs to know about a declared key. */
export interface KeyLayout extends DeclaredKey {
  /** The key's name, with its module: `bank.account`. */
  readonly name: string
  /** The name and parts as declared: `bank.account("account", name: string)`. */
  readonly signature: string
  /** The fields in the declared order. Empty if the value is not a record. */
  readonly fields: readonly Field[]
  readonly indexes: readonly IndexLayout[]
}

export interface IndexLayout {
  /** The name and columns, with the module: `bank.byOwner(owner)`. */
  readonly name: string
  readonly columns: readonly IndexColumn[]
  /** The source of a key `record` and an index `chosen` with the same definition. */
  readonly declarations: string
}

/** Returns the keys that a deployed module declares. Does not check the module's programs. */
export function declaredKeys(source: string): readonly KeyLayout[] {
  const model = dataModelOf(source)
  if (model === undefined) return []
  const { keys, indexes } = model
  return Array.from(keys.values(), (key) => ({
    ...key,
    name: `${model.name}.${key.name}`,
    signature: `${model.name}.${formatKey(key)}`,
    fields: key.value.kind === 'record' ? key.value.fields : [],
    indexes: [...indexes.values()]
      .filter((index) => index.key === key)
      .map((index) => ({
        name: `${model.name}.${formatIndex(index)}`,
        columns: index.columns,
        declarations: declarationsOf(index),
      })),
  }))
}

/** Declares only the indexed fields, and no unions in the value, so that most records that do not fit can be read too. */
function declarationsOf(index: DeclaredIndex): string {
  const parts = index.key.parts.map((part) =>
    typeof part === 'string' ? JSON.stringify(part) : `${part.name}: ${formatDefinition(part.type)}`,
  )
  const defaults = new Map(parseDefinition(definitionOf(index)).defaults?.map(([name, text]) => [name, ` = ${text}`]))
  const fields = index.columns.flatMap(({ name, type: { kind }, part, isList }) => {
    const type = kind === 'union' ? 'string' : kind
    return part === undefined
      ? `${JSON.stringify(name)}: ${isList ? `[${type}?]` : type}${defaults.get(name) ?? ''}`
      : []
  })
  const { columns, count, sum } = index
  if (sum && !columns.some(({ name, part }) => name === sum.name && part === undefined))
    fields.push(`${JSON.stringify(sum.name)}: int${defaults.get(sum.name) ?? '?'}`)
  const counted = count ? ` count(${count.map(({ name }) => JSON.stringify(name))})` : ''
  const summed = sum ? ` sum(${JSON.stringify(sum.name)})` : ''
  const key = `key record(${parts}): ${fields.length > 0 ? `{${fields}}` : 'any'};`
  return `${key} ${index.isUnique ? 'unique ' : ''}index ${formatIndex({ ...index, name: 'chosen of record' })}${counted}${summed};`
}
