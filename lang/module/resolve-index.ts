import type { DeclaredIndex, DeclaredKey, Field, IndexColumn, IndexDeclaration, RecordType, Type } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { suggestion } from '../diagnostics/suggestion.ts'
import { exceeded, TokenError } from '../errors.ts'
import { definitionOf, fieldsReadBy } from '../indexes/definition.ts'
import { limits } from '../limits.ts'
import { required } from './conform.ts'
import { formatType } from './signature.ts'
import { fieldNamed, membersOf } from './variants.ts'

/** Looks up an index's key and columns, and throws a TokenError if they are invalid. */
export function resolveIndex(node: IndexDeclaration, keys: ReadonlyMap<string, DeclaredKey>): DeclaredIndex {
  const { of, ...rest } = node
  const { name, at } = node
  const key = keys.get(of.name)
  if (key === undefined)
    throw syntaxError(`there is no key ${abbreviate(of.name)}${suggestion(of.name, keys.keys())}`, of.at)
  const fields = key.value.kind === 'record' ? key.value.fields : []
  const columns = node.columns.map(({ name, at }): IndexColumn => {
    const parameter = key.parameters.find((each) => each.name === name)
    if (parameter !== undefined) return { ...parameter, at, part: key.parts.indexOf(parameter), isList: false }
    const declared = fields.find((each) => each.name === name)?.type
    if (declared === undefined) {
      const near = suggestion(
        name,
        [...key.parameters, ...fields].map((each) => each.name),
      )
      throw syntaxError(`${key.name} has no part or field ${abbreviate(name)}${near}`, at)
    }
    const whole = required(declared)
    const type = whole.kind === 'list' ? required(whole.of) : whole
    if (SCALARS.includes(type.kind)) return { name, type, at, isList: whole.kind === 'list' }
    const rule = 'an index can contain strings, numbers, bools and bytes, or a list of them'
    throw syntaxError(`${abbreviate(name)} has the type ${abbreviate(formatType(declared))}, but ${rule}`, at)
  })
  const [, secondList] = columns.filter(({ isList }) => isList)
  if (secondList !== undefined) throw syntaxError('an index can contain only one list', secondList.at)
  const index = { ...rest, key, columns }
  checkCounters(index, fields)
  checkDefaults(index)
  const bytes = Buffer.byteLength(definitionOf(index))
  if (bytes > limits.indexDefinitionBytesMax)
    throw exceeded('indexDefinitionBytesMax', `the definition of ${name}, ${bytes} bytes,`, bytes, at)
  return index
}

function checkCounters({ isUnique, key, columns, count, sum, at }: DeclaredIndex, fields: readonly Field[]): void {
  if (count === undefined) return
  if (isUnique) throw syntaxError('a unique index cannot count; declare a second index without unique', at)
  const misplaced = count.find(({ name }, position) => name !== columns[position]?.name)
  if (misplaced) throw syntaxError('count must name the leading columns of the index, in their order', misplaced.at)
  const list = columns.slice(count.length).find(({ isList }) => isList)
  if (list)
    throw syntaxError(
      `count must include the list ${abbreviate(list.name)}, or a record would count once per element`,
      list.at,
    )
  const summed = fields.find(({ name }) => name === sum?.name)?.type
  if (sum !== undefined && (summed === undefined || required(summed).kind !== 'int'))
    throw syntaxError(`sum needs an int field of ${key.name}, and ${abbreviate(sum.name)} is not one`, sum.at)
}

/** An index does not know the variants of a union, so it gives all records the same default. */
function checkDefaults(index: DeclaredIndex): void {
  const { value } = index.key
  if (value.kind !== 'record') return
  for (const { name, at } of fieldsReadBy(index)) {
    const hasDefault = (record: RecordType) => fieldNamed(record, name)?.defaultText !== undefined
    if (!hasDefault(value) && membersOf(value).some(hasDefault))
      throw syntaxError(`${abbreviate(name)} can be indexed only if all records of the union have the same default`, at)
  }
}

const SCALARS: readonly Type['kind'][] = ['string', 'union', 'int', 'float', 'bool', 'bytes']

function syntaxError(sentence: string, at: number): TokenError {
  return new TokenError('syntax_error', sentence, at)
}
