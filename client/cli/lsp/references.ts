import type { Field, FieldNode, ModuleNode, TypeNode } from '../../../lang/ast.ts'
import { compile, compileModule, LanguageError } from '../../../lang/index.ts'
import { columnsType, groupType } from '../../../lang/indexes/columns.ts'
import { isWord } from '../../../lang/module/signature.ts'
import { isModule } from '../../../lang/parse/header.ts'
import { parseIncrementally } from '../../../lang/parse/incremental.ts'
import { treeOf } from '../../../lang/parse/parse.ts'
import { scan } from '../../../lang/parse/scan.ts'
import { depthChange } from '../../../lang/tools/highlight.ts'
import { recordOf } from '../../../lang/types/inferred.ts'
import { assignedNames, flatten } from '../../../lang/walk.ts'
import { Source, type Token } from './source.ts'

/** Explains to the user why a request has no answer. */
export class Rejection extends Error {}

/** Returns all occurrences of the name at `token`, in source order. Throws a `Rejection` if the file does not compile. */
export function findReferences(source: Source, token: Token): readonly Token[] {
  return occurrencesOf(source, source.tokens.indexOf(token)).tokens
}

/** Returns the tokens to replace. Throws a `Rejection` if the new name would change the meaning of any code. */
export function rename(source: Source, token: Token, name: string): readonly (Token & { readonly newText: string })[] {
  const at = source.tokens.indexOf(token)
  const { meaning, tokens, short } = occurrencesOf(source, at)
  if (meaning === undefined)
    throw new Rejection('only programs, keys, indexes, types, constants, parameters and variables can be renamed')
  if (meaning.startsWith('field'))
    throw new Rejection('a field cannot be renamed here, because stored values contain its name')
  if (meaning.startsWith('yielded'))
    throw new Rejection('this part cannot be renamed here, because the results of columns or groups contain its name')
  if (!isWord(name)) throw new Rejection(`${JSON.stringify(name)} is not a valid name`)
  const edits = tokens.map((each) => ({ ...each, newText: short.has(each) ? `${each.text}: ${name}` : name }))
  // Each `{id}` that becomes `{id: name}` adds two tokens.
  const moved = at + 2 * tokens.filter((each) => short.has(each) && each.start <= token.start).length
  const pieces = edits.map(({ start, newText }, index) => source.text.slice(tokens[index - 1]?.end, start) + newText)
  const renamed = new Source(pieces.join('') + source.text.slice(tokens.at(-1)?.end))
  if (occurrencesOf(renamed, moved, `cannot rename to ${name}`).tokens.length !== tokens.length)
    throw new Rejection(`the name ${name} is already in use`)
  return edits
}

function occurrencesOf(source: Source, at: number, failure = 'the module must compile first') {
  try {
    const short = new Set<Token | undefined>()
    const meanings = meaningsOf(source, short)
    const meaning = meanings.get(at)
    return { meaning, short, tokens: source.tokens.filter((_, index) => meaning && meanings.get(index) === meaning) }
  } catch (error) {
    if (!(error instanceof LanguageError)) throw error
    throw new Rejection(`${failure}: ${error.message.split('\n')[0]}`)
  }
}

/** Maps the index of each name's token to a string that identifies what the name refers to. Adds the names in `{id}` to `short`. */
function meaningsOf({ text, tokens }: Source, short: Set<Token | undefined>): ReadonlyMap<number, string> {
  const meanings = new Map<number, string>()
  /** The fields of the record that ends at each token, and of the record that the literal at each token should be. */
  const records = new Map<number, Fields>()
  const literals = new Map<number, Fields>()
  if (!isModule(text)) compile(text)
  const compiled =
    isModule(text) &&
    compileModule(text, (at, type, isExpected) => {
      const record = recordOf(type)
      const found = isExpected ? literals : records
      found.set(at, record?.fields ?? [])
    })
  const tree = treeOf(parseIncrementally(scan(text).shape))
  const module: Pick<ModuleNode, 'constants' | 'types' | 'keys' | 'programs'> =
    tree.type === 'module' ? tree : { types: [], keys: [], programs: [] }

  const addField = (at: number, fields: Fields = []) => {
    const field = fields.find(({ name }) => name === tokens[at]?.text)
    if (field) meanings.set(at, meanings.get(field.at) ?? `field ${field.at}`)
  }
  const addType = (type: TypeNode | null | undefined): void => {
    if (type?.kind === 'named') meanings.set(type.at, `type ${type.name}`)
    if (type?.kind === 'record' && type.base) addType({ ...type.base, kind: 'named' })
    if (type && 'of' in type) addType(type.of)
    if (type?.kind === 'variants') for (const member of type.members) addType(member)
    if (type?.kind === 'record') {
      for (const field of type.fields) {
        meanings.set(field.at, `field ${field.at}`)
        addFieldType(field)
      }
    }
  }
  const addFieldType = (field: FieldNode): void => {
    addType(field.type)
    for (const node of flatten([field.default ?? null]))
      if (node.type === 'variable') meanings.set(node.at, `constant ${node.name}`)
  }
  const constants = new Set(module.constants?.map(({ name }) => name))
  for (const { at, name } of module.constants ?? []) meanings.set(at + 1, `constant ${name}`)
  for (const { at, name, definition } of module.types) {
    meanings.set(at + 1, `type ${name}`)
    addType(definition)
  }
  for (const { at, name, parts, value } of module.keys) {
    meanings.set(at + 1, `call ${name}`)
    for (const part of parts) {
      if ('slot' in part) continue
      meanings.set(part.at, `part ${at} ${part.name}`)
      addType(part.type)
    }
    addType(value)
  }
  for (const { at, name, isExported } of module.programs) meanings.set(at + (isExported ? 2 : 1), `call ${name}`)

  const indexes = compiled ? compiled.indexes : []
  for (const { at, name, isUnique, key, columns, count = [], sum } of indexes) {
    const nameAt = at + (isUnique ? 2 : 1)
    meanings.set(nameAt, `call ${name}`).set(nameAt + 2, `call ${key.name}`)
    for (const column of columns) {
      if (column.part !== undefined) meanings.set(column.at, `part ${key.at} ${column.name}`)
      else if (key.value.kind === 'record') addField(column.at, key.value.fields)
    }
    for (const label of count) addField(label.at, columns)
    if (sum && key.value.kind === 'record') addField(sum.at, key.value.fields)
  }

  const scannable = new Map([...(compiled ? compiled.keys : []), ...indexes].map((each) => [each.name, each]))
  const yielded = new Set<string | undefined>()
  const callable = new Set([...module.keys, ...indexes, ...module.programs].map(({ name }) => name))
  const programs = tree.type === 'module' ? tree.programs : [{ ...tree, parameters: [], result: null }]
  for (const { at: scope, parameters, result, body } of programs) {
    const nodes = flatten(body)
    const bound = new Set([...assignedNames(body), ...parameters.map(({ name }) => name)])
    for (const node of nodes) if (node.type === 'comprehension') for (const name of node.names) bound.add(name)
    // The word in `ttl keep` looks like a variable.
    const addVariable = (at: number) => {
      if (bound.has(tokens[at]?.text ?? '')) meanings.set(at, `variable ${scope} ${tokens[at]?.text}`)
      else if (constants.has(tokens[at]?.text ?? '')) meanings.set(at, `constant ${tokens[at]?.text}`)
    }
    for (const { at } of parameters) addVariable(at)
    for (const parameter of parameters) addFieldType(parameter)
    addType(result)
    for (const node of nodes) {
      if (node.type === 'variable' || node.type === 'assignment') addVariable(node.at)
      if (node.type === 'try') addVariable(node.nameAt)
      if (node.type === 'assignment') addType(node.declared)
      if (node.type === 'call' && callable.has(node.name)) meanings.set(node.at, `call ${node.name}`)
      const scanned =
        node.type === 'scan' && node.yields && node.prefix.type === 'call' && scannable.get(node.prefix.name)
      if (scanned) {
        const { fields } = node.yields === 'groups' && 'key' in scanned ? groupType(scanned) : columnsType(scanned)
        for (const { at } of fields) yielded.add(meanings.get(at))
      }
      if (node.type === 'map') {
        for (const { at, isShort } of node.entries) {
          if (isShort) short.add(tokens[at])
          else addField(at, literals.get(node.at))
        }
      }
      if ('steps' in node) {
        for (const { type, at } of node.steps) if (type === 'member') addField(at + 1, records.get(at - 1))
      }
      if ('names' in node) {
        for (const index of node.names.keys()) addVariable(forOf(tokens, node.at) + 1 + 2 * index)
      }
    }
  }
  for (const [at, meaning] of meanings)
    if (meaning.startsWith('part') && yielded.has(meaning)) meanings.set(at, `yielded ${meaning}`)
  return meanings
}

type Fields = readonly Field[]

/** Returns the index of the word `for` in the loop or comprehension that begins at the token `first`. */
function forOf(tokens: readonly Token[], first: number): number {
  let at = first
  let depth = 0
  for (; at < tokens.length && (depth > 1 || tokens[at]?.text !== 'for'); at += 1)
    depth += depthChange(tokens[at]?.text ?? '')
  return at
}
