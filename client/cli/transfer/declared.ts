import type { DeclaredKey, Field } from '../../../lang/ast.ts'
import { abbreviate, formatNames } from '../../../lang/diagnostics/abbreviate.ts'
import { fillParts, joinKey, type KeyPart, keyPartProblem } from '../../../lang/key-parts.ts'
import { partType, required } from '../../../lang/module/conform.ts'
import { isOmittable } from '../../../lang/module/defaults.ts'
import { matchRecord, typeProblem } from '../../../lang/module/stored-records.ts'
import { quoted } from '../../../lang/tools/visible.ts'
import type { Value } from '../../../lang/value.ts'
import type { ClusterAccess } from '../../admin/fetch-status.ts'
import { compile, deployedKeys } from '../../admin/modules/compile.ts'
import { modulesOf } from '../../admin/modules/transports.ts'
import { keyFingerprint, toLanguageValue } from '../../admin/modules/verify.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { encodeValue, type Input } from '../../value.ts'
import { readSource } from '../modules/check-file.ts'
import { UsageError } from '../usage.ts'
import { parseCell } from './cell.ts'
import type { ImportCommandOptions, ReadOptions } from './options.ts'
import { type Entry, type FieldWarner, indexOfName, isObject, type ParsedRecord, VALUE, withRemedy } from './record.ts'

/** Returns the entry to store, or the reason for rejecting it. `warn` concerns the file that contains the entry. */
export type Convert = (entry: Entry, warn: FieldWarner, found: ParsedRecord) => Entry | string

/** Implements `--module` and `--as`. Returns how the files are read, and how their entries are converted. */
export async function importByModule(
  file: string,
  { as: name, key: columnList, prefix, format }: ImportCommandOptions,
): Promise<{ readonly reading: Partial<ReadOptions>; readonly convert: Convert }> {
  const { keys } = await compile(readSource(file))
  if (keys.length === 0) throw new UsageError(`${file} declares no keys.`)
  const declarations = keys.map(keyFingerprint)
  if (name === undefined) return { reading: { declarations }, convert: rejectMisfits(keys) }
  if (prefix !== undefined) throw new UsageError('--as and --prefix cannot be used together.')
  const declared = declarationNamed(keys, name, file)
  const names = declared.parameters.map((part) => part.name)
  const columns = columnList?.split(',').map((column) => column.trim()) ?? names
  if (columns.length !== names.length)
    throw new UsageError(`--key must name one column for each part of ${name}: ${formatNames(names)}.`)
  if (format === 'postgres-csv') {
    const reading = { target: { declared, columns }, declarations: [keyFingerprint(declared)] }
    return { reading, convert: rejectMisfits([declared]) }
  }
  const { value } = declared
  const fields = [...(value.kind === 'record' ? value.fields : [{ name: VALUE, type: value }])]
  const texts = fields.filter(isText)
  const textColumns = [
    ...columns.map((column) => ({ name: column, isOptional: false })),
    ...texts.map((field) => ({ name: field.name, isOptional: isOmittable(field) })),
  ]
  const reading = { key: columns[0], textColumns, declarations: [keyFingerprint(declared)] }
  const convert: Convert = (entry, warn, found) => {
    const built = buildEntry(declared, columns, entry, warn)
    if (typeof built !== 'string') warnOfChangedText(declared, found, warn, columns)
    return built
  }
  return { reading, convert }
}

/** Returns the declaration that `--as` names, or throws `UsageError`. */
export function declarationNamed(keys: readonly DeclaredKey[], name: string | undefined, file: string): DeclaredKey {
  const declared = keys.find((each) => each.name === name && each.parameters.length > 0)
  if (declared === undefined) {
    const known = formatNames(keys.flatMap((each) => (each.parameters.length > 0 ? each.name : [])))
    throw new UsageError(`--as must name a key with parameters in ${file}: ${known}.`)
  }
  return declared
}

/** Returns a record's fields. Any other value counts as one field, named `value`. */
export function fieldsOf({ value }: DeclaredKey): readonly Pick<Field, 'name' | 'type' | 'defaultText'>[] {
  const type = required(value)
  return type.kind === 'record' ? type.fields : [{ name: VALUE, type }]
}

function isText({ type }: Pick<Field, 'type'>): boolean {
  return ['string', 'union'].includes(required(type).kind)
}

function rejectMisfits(keys: readonly DeclaredKey[]): Convert {
  return (entry, warn, found) => matchEntry(keys, entry, warn, found)?.problem ?? entry
}

/** `columns` names the columns with the key's parts. Without it, one column contains the whole key. */
function warnOfChangedText(declared: DeclaredKey, found: ParsedRecord, warn: FieldWarner, columns?: readonly string[]) {
  for (const { column, isKey, how } of found.changes?.() ?? []) {
    const parts = declared.parameters.filter((_, at) => (columns ? indexOfName(columns, column) === at : isKey))
    const fields = fieldsOf(declared)
    const field = fields[
      indexOfName(
        fields.map(({ name }) => name),
        column,
      )
    ] ?? { type: partType(declared.value, column) }
    if ([...parts, field].some(isText))
      warn('column', column, `has text that ${how} on line ${found.line}; --format postgres-csv reads text unchanged`)
  }
}

/** The readers have taken the first part from the row. The other parts are still among the fields. */
function buildEntry(
  declared: DeclaredKey,
  columns: readonly string[],
  [first, given, expiresMs]: Entry,
  warn: FieldWarner,
): Entry | string {
  const { name, parameters, value: type } = declared
  const declaredFields = type.kind === 'record' ? type.fields.map((field) => field.name) : []
  const isRow = isObject(given) || declaredFields.includes(VALUE)
  const fields = new Map(Object.entries(isObject(given) ? given : { [VALUE]: given }))
  const args: KeyPart[] = []
  for (const [index, part] of parameters.entries()) {
    const present = [...fields.keys()]
    const column = present[indexOfName(present, columns[index] ?? '')] ?? ''
    const found = index === 0 ? first : (fields.get(column) ?? '')
    if (found === '') return `the part ${part.name} of the key is missing`
    const arg = partOf(found, part)
    const problem = typeProblem(arg, part.type, `the part ${part.name} of the key`)
    if (problem !== undefined) return problem
    if (keyPartProblem(arg) !== undefined) return `the part ${part.name} of the key is ${keyPartProblem(arg)}`
    args.push(arg as KeyPart)
    if (index > 0) fields.delete(column)
    // A record often repeats the parts of its key.
    for (const field of [part.name, columns[index] ?? ''])
      if (declaredFields.includes(field) && !fields.has(field))
        fields.set(field, partOf(found, { type: required(partType(type, field)) }) as Input)
  }
  for (const field of declaredFields.filter((each) => !fields.has(each))) {
    const others = [...fields.keys()].filter((each) => !declaredFields.includes(each))
    const column = others[indexOfName(others, field)]
    if (column === undefined) continue
    const found = fields.get(column) ?? null
    // A value that does not fit an optional field stays an undeclared field, so that its line is not rejected.
    const fieldType = partType(type, field)
    if (fieldType.kind === 'optional' && typeProblem(languageValueOf(found), fieldType, field) !== undefined) continue
    fields.set(field, found).delete(column)
  }
  const isWrapped = columns.length > 1 && fields.size === 1 && fields.has(VALUE) && !declaredFields.includes(VALUE)
  const value = isWrapped ? (fields.get(VALUE) ?? null) : isRow ? Object.fromEntries(fields) : given
  const problem = typeProblem(languageValueOf(value), type, 'the value')
  if (problem !== undefined) return problem
  if (type.kind === 'record' && isObject(value)) {
    for (const field of Object.keys(value))
      if (!declaredFields.includes(field))
        warn('field', field, `is stored, but ${abbreviate(name)} does not declare it`)
  }
  return value === null ? 'the value is null' : [joinKey(fillParts(declared.parts, args)), value, expiresMs]
}

/** Tables contain numbers as text, and JSON may contain numeric names as numbers. */
function partOf(found: Input, { type }: Pick<Field, 'type'>): Value {
  if (type.kind === 'int' || type.kind === 'float')
    return languageValueOf(typeof found === 'string' ? parseCell(found) : found)
  return typeof found === 'bigint' ? String(found) : languageValueOf(found)
}

function languageValueOf(value: Input): Value {
  return toLanguageValue(encodeValue(value, 'the value'))
}

/** Finds an entry's declaration. If the entry fits, warns of the strings that the reader has changed. */
function matchEntry<K extends DeclaredKey>(
  keys: readonly K[],
  [key, value]: Entry,
  warn: FieldWarner,
  found: ParsedRecord,
) {
  const match = keys.length === 0 ? undefined : matchRecord(keys, key, () => languageValueOf(value))
  if (match !== undefined && match.problem === undefined) warnOfChangedText(match.declared, found, warn)
  return match
}

/**
 * Returns a conversion that changes nothing, but rejects the entries that a deployed module cannot read. With `isAllowed`,
 * it warns once per declaration instead.
 */
export async function checkDeployedKeys(
  access: ClusterAccess,
  isAllowed: boolean,
  notify: (line: string) => void,
): Promise<Convert> {
  const keys: (DeclaredKey & { readonly module: string })[] = []
  try {
    const modules = modulesOf(access)
    for (const { name: module } of await modules.list())
      for (const key of await deployedKeys((await modules.get(module))?.source ?? '')) keys.push({ ...key, module })
  } catch (error) {
    const { code, message } = DecreeError.from(error)
    // Only administrators can read modules.
    if (code !== 'not_allowed' && !isAllowed)
      throw invalid(withRemedy(`the entries cannot be compared with the deployed modules: ${message}`, 'unreadable'))
  }
  const warned = new Set<DeclaredKey>()
  return (entry, warn, found) => {
    const { declared, problem } = matchEntry(keys, entry, warn, found) ?? {}
    if (declared === undefined || problem === undefined) return entry
    const misfit = `the deployed module ${declared.module} cannot read ${quoted(entry[0])}: ${problem}`
    if (!isAllowed)
      return withRemedy(`${misfit}; --module FILE --as ${declared.name} follows the declaration`, 'unreadable')
    if (!warned.has(declared)) notify(`warning: ${misfit}`)
    warned.add(declared)
    return entry
  }
}
