import type { DeclaredKey, Type } from '../../../lang/ast.ts'
import { namedZone } from '../../../lang/builtins/time-zones.ts'
import { abbreviate, formatNames } from '../../../lang/diagnostics/abbreviate.ts'
import { fillParts, joinKey, type KeyPart, keyPartProblem } from '../../../lang/key-parts.ts'
import { required } from '../../../lang/module/conform.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { Float, type Input } from '../../value.ts'
import { UsageError } from '../usage.ts'
import { fieldsOf } from './declared.ts'
import type { ReadOptions } from './options.ts'
import { type Cell, parseRow, splitRows } from './postgres-csv.ts'
import { inColumn, readValue } from './postgres-values.ts'
import { EXPIRES, type FieldWarner, KEY, type OnLoss, type ParsedRecord, VALUE, validateEntry } from './record.ts'
import { isSimilarName, snakeCase } from './snake-case.ts'

const TEXT: Type = { kind: 'string' }

/** Reads PostgreSQL's CSV. Throws `UsageError` immediately if the header `head` does not fit the declaration. */
export function readPostgresTable(
  texts: AsyncIterable<string>,
  file: string,
  head: string,
  { key = KEY, target, timeZone }: ReadOptions,
  note: FieldWarner,
): AsyncIterable<readonly ParsedRecord[]> {
  if (head === '') throw new UsageError(`${file} does not begin with a header; use COPY with (FORMAT csv, HEADER).`)
  const names = parseRow(head).map((name) => name ?? '')
  const declared = target?.declared
  const { parts, fields, isMap } = matchColumns(names, target?.columns ?? [key], declared, file, note)
  const zone = timeZone === undefined ? undefined : namedZone(timeZone)
  const expiry: Column = { at: names.indexOf(EXPIRES), type: { kind: 'int' } }

  const entryOf = (cells: readonly Cell[]) => {
    if (cells.length !== names.length) return `the header has ${names.length} cells, but the row has ${cells.length}`
    const read = ({ at, type }: Column): Input => {
      const name = names[at] ?? ''
      const cell = cells[at] ?? null
      const onLoss: OnLoss = (what, loss) => note('column', name, what, loss)
      return cell === null ? null : inColumn(name, () => readValue(cell, type, { zone, onLoss }))
    }
    const args = parts.map((part) => {
      const found = read(part)
      const arg = found instanceof Float ? found.value : found
      const problem = keyPartProblem(arg)
      if (problem !== undefined) throw invalid(`the part ${part.name} of the key is ${problem}`)
      return arg as KeyPart
    })
    const pairs = fields.map((field) => [field.name, read(field)] as const).filter(([, value]) => value !== null)
    const value = isMap ? Object.fromEntries(pairs) : (pairs[0]?.[1] ?? null)
    return validateEntry(declared ? joinKey(fillParts(declared.parts, args)) : args[0], value, read(expiry))
  }
  const parse = (text: string) => {
    try {
      return entryOf(parseRow(text))
    } catch (error) {
      if (error instanceof DecreeError) return error.message
      throw error
    }
  }
  return (async function* () {
    for await (const rows of splitRows(texts, file))
      yield rows.map(({ line, text }) => ({ line, raw: () => text, entry: parse(text) }))
  })()
}

interface Column {
  /** The position in the header, or -1 if the column is absent. */
  readonly at: number
  readonly type: Type
}

/** Finds the column for each part of the key and each field. The remaining columns become fields with text. */
function matchColumns(
  names: readonly string[],
  keyColumns: readonly string[],
  declared: DeclaredKey | undefined,
  file: string,
  note: FieldWarner,
) {
  const fail = (why: string): never => {
    throw new UsageError(`${file}:1: ${why}. The header has: ${formatNames(names)}.`)
  }
  if (new Set(names).size < names.length) fail('two columns have the same name')
  const typed = declared === undefined ? [] : fieldsOf(declared)
  const parameters = declared?.parameters ?? [{ name: keyColumns[0] ?? KEY, type: TEXT }]
  const find = (name: string, peers: readonly string[]) => {
    if (names.includes(name)) return names.indexOf(name)
    const [found, ...more] = names.filter((each) => isSimilarName(each, name) && !peers.includes(each))
    if (found === undefined) return -1
    const hasRival = peers.some((each) => each !== name && isSimilarName(each, name) && !names.includes(each))
    if (more.length > 0 || hasRival) fail(`the column for ${name} is ambiguous; give it exactly that name`)
    return names.indexOf(found)
  }
  const parts = parameters.map(({ name, type }, index) => {
    const column = keyColumns[index] ?? name
    const at = find(column, keyColumns)
    return at >= 0 ? { name, type, at } : fail(`there is no column ${column} for the key; name another one with --key`)
  })
  const fieldNames = typed.map(({ name }) => name)
  const fields = typed.map(({ name, type, defaultText }) => {
    const own = find(name, fieldNames)
    // A record often repeats the parts of its key.
    const at = own >= 0 ? own : (parts.find((part) => part.name === name)?.at ?? -1)
    if (at < 0 && defaultText === undefined && type.kind !== 'optional' && type.kind !== 'any')
      fail(`there is no column for ${name}; add one, as in COPY (SELECT … AS ${snakeCase(name)} …)`)
    return { name, type, at }
  })
  const used = new Set([...parts, ...fields].map(({ at }) => at))
  const others = names.flatMap((name, at) => (used.has(at) || name === EXPIRES ? [] : { name, type: TEXT, at }))
  if (declared === undefined) return { parts, fields: others, isMap: others.length !== 1 || others[0]?.name !== VALUE }
  const isMap = required(declared.value).kind === 'record'
  for (const { name } of others) {
    if (!isMap) fail(`${declared.name} is not a record, so the column ${abbreviate(name)} cannot be stored`)
    note('column', name, `is stored as text, but ${abbreviate(declared.name)} does not declare it`)
  }
  return { parts, fields: [...fields, ...others], isMap }
}
