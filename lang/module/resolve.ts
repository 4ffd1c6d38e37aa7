import type {
  ConstDeclaration,
  Declaration,
  DeclarationNode,
  DeclaredIndex,
  DeclaredKey,
  Expression,
  Field,
  FieldNode,
  IndexDeclaration,
  KeyDeclaration,
  Label,
  Literal,
  ModuleNode,
  Type,
  TypeDeclaration,
  TypeNode,
} from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { suggestion } from '../diagnostics/suggestion.ts'
import { exceeded, TokenError } from '../errors.ts'
import { writeJson } from '../json/write.ts'
import { limits } from '../limits.ts'
import { valueBytes } from '../size.ts'
import type { Value } from '../value.ts'
import { flatten } from '../walk.ts'
import { conform } from './conform.ts'
import { constantValue, inlineConstants } from './constants.ts'
import { evaluateDefault } from './defaults.ts'
import { resolveIndex } from './resolve-index.ts'
import { formatType } from './signature.ts'
import { fieldNamed, findTag, membersOf, unionOf } from './variants.ts'

const BUILT_IN_TYPES = ['string', 'int', 'float', 'bool', 'bytes', 'any']
/** Lower than the limit on tokens, because a node also resolves a program's types, on its main thread. */
const INHERITED_FIELDS_MAX = 32_000
const RESERVED_NAMES = ['key', 'keyPrefix', 'expires']
const ALL_TYPES = '; the types are string, int, float, bool, bytes, any, [T], {field: T}, {[string]: T} and T?'
const NO_TAG =
  'the records of a union need a tag, which is a field with different strings in each, as in {kind: "a"} | {kind: "b"}'
const TYPE_HINTS: ReadonlyMap<string, string> = new Map([
  ['number', '; write int or float'],
  ['void', '; omit the result type if the program returns nothing'],
])

/** A module in which names and literals in types have been replaced by their meanings. */
export class ResolvedModule {
  readonly name: string
  readonly at: number
  /** The named types. Each comes after the types that it refers to. */
  readonly types = new Map<TypeDeclaration, Type>()
  /** The right-hand side of each type declaration, by name. */
  readonly definitions = new Map<string, Type>()
  readonly constants: ReadonlyMap<string, ConstDeclaration>
  readonly keys: ReadonlyMap<string, DeclaredKey>
  readonly indexes: ReadonlyMap<string, DeclaredIndex>
  readonly programs: readonly Declaration[]
  /** Whether a type or key contains a string literal, so that the compiled code depends on that literal's value. */
  hasLiterals = false
  /** Whether a field or a parameter has a default. */
  hasDefaults = false
  /** The fields that are the tag of a union. */
  readonly tags = new Set<string>()
  /** The constants that each declaration uses, by its token index. */
  readonly #usedConstants = new Map<number, Set<ConstDeclaration>>()
  readonly #docBefore: (token: number) => string
  readonly #literals: readonly Value[]
  readonly #declared: ReadonlyMap<string, TypeDeclaration>
  /** The named types that each declaration mentions, by its token index. */
  readonly #mentions = new Map<number, Set<TypeDeclaration>>()
  /** The declarations that are being resolved, outermost first. */
  readonly #open: (TypeDeclaration | KeyDeclaration | DeclarationNode)[] = []
  readonly #depths = new Map<Type, number>()
  /** The number of fields that extensions and unions have copied. */
  #inherited = 0

  /** Throws a TokenError if a type is invalid. */
  constructor(
    { name, at, constants = [], types, keys, indexes, programs }: ModuleNode,
    literals: readonly Value[],
    docBefore = (_token: number) => '',
  ) {
    this.name = name
    this.#docBefore = docBefore
    this.at = at
    this.#literals = literals
    checkDistinct(constants, 'constant')
    for (const constant of constants) {
      checkName(constant)
      constantValue(constant, literals)
    }
    this.constants = new Map(constants.map((constant) => [constant.name, constant]))
    checkDistinct(types, 'type')
    this.#declared = new Map(types.map((type) => [type.name, type]))
    for (const type of types) this.#named(type, 0)
    checkDistinct(keys, 'key')
    const excess = keys[limits.declaredKeysMax]
    if (excess) throw exceeded('declaredKeysMax', `declaring ${keys.length} keys`, keys.length, excess.at)
    this.keys = new Map(keys.map((key) => [key.name, this.#key(key)]))
    checkDistinct(indexes, 'index')
    const extra = indexes[limits.indexesMax]
    if (extra) throw exceeded('indexesMax', `declaring ${indexes.length} indexes`, indexes.length, extra.at)
    this.indexes = new Map(indexes.map((index) => [index.name, this.#index(index)]))
    this.programs = programs.map((program) => this.#program(program))
  }

  /** Returns the named types that appear in the declaration that starts at the token `at`. */
  typesMentionedAt(at: number): readonly TypeDeclaration[] {
    return [...(this.#mentions.get(at) ?? [])]
  }

  /** Returns the named types that the programs or keys need, directly or through other types. */
  typesUsedBy(users: readonly Named[]): readonly TypeDeclaration[] {
    const found = new Set(users.flatMap(({ at }) => this.typesMentionedAt(at)))
    for (const { at } of found) for (const type of this.typesMentionedAt(at)) found.add(type)
    return [...found]
  }

  constantsUsedBy(users: readonly Pick<Named, 'at'>[]): readonly ConstDeclaration[] {
    return [...new Set(users.flatMap(({ at }) => [...(this.#usedConstants.get(at) ?? [])]))]
  }

  #key(node: KeyDeclaration): DeclaredKey {
    const { name, at } = node
    checkName(node)
    if (RESERVED_NAMES.includes(name)) throw syntaxError(`a key cannot be named ${name}`, at)
    this.#open.push(node)
    const parts = node.parts.map((part) => {
      if ('slot' in part) return this.#text(part)
      if (part.default) throw syntaxError('a part of a key cannot have a default', part.default.at)
      return { name: part.name, at: part.at, type: this.#type(part.type, 0) }
    })
    const value = this.#type(node.value, 0)
    this.#open.pop()
    const parameters = parts.filter((part) => typeof part !== 'string')
    checkDistinct(parameters, 'part')
    const invalid = parameters.find(({ type }) => !['string', 'int', 'float', 'union'].includes(type.kind))
    if (invalid) throw syntaxError('a part of a key must be string, int, float or a union of strings', invalid.at)
    if (value.kind === 'optional')
      throw syntaxError('a key cannot hold null, and get returns null if the key is absent; remove the ?', node.end - 1)
    return { ...node, parts, parameters, value }
  }

  #index(node: IndexDeclaration): DeclaredIndex {
    const { name, at } = node
    checkName(node)
    if (RESERVED_NAMES.includes(name)) throw syntaxError(`an index cannot be named ${name}`, at)
    rejectDuplicate(`a key and an index are both named ${name}`, at, this.keys.get(name))
    const named = (label: Label) => (label.quoted ? { ...label, name: this.#text(label.quoted) } : label)
    const columns = node.columns.map(named)
    const counters = { ...(node.count && { count: node.count.map(named) }), ...(node.sum && { sum: named(node.sum) }) }
    checkDistinct(columns, 'column')
    return resolveIndex({ ...node, columns, ...counters }, this.keys)
  }

  #program(node: DeclarationNode): Declaration {
    rejectDuplicate(`an index and a program are both named ${node.name}`, node.at, this.indexes.get(node.name))
    rejectDuplicate(`a key and a program are both named ${node.name}`, node.at, this.keys.get(node.name))
    this.#open.push(node)
    const parameters = this.#fields(node.parameters, 'parameter', 0)
    const result = node.result && this.#type(node.result, 0)
    const variables = this.#variables(node)
    this.#open.pop()
    const { body, used } = inlineConstants(node, this.constants)
    this.#usedConstants.set(node.at, new Set([...this.constantsUsedBy([node]), ...used]))
    return { ...node, body, parameters, result, variables }
  }

  #variables({ body, parameters }: DeclarationNode): Declaration['variables'] {
    const nodes = flatten(body)
    const loopNames = nodes.flatMap((node) => (node.type === 'for' ? node.names : []))
    const taken = new Set([...parameters.map(({ name }) => name), ...loopNames])
    const reasons = new Set(nodes.flatMap((node) => (node.type === 'try' ? node.name : [])))
    const variables = new Map<string, Type>()
    for (const node of nodes) {
      if (node.type !== 'assignment' || node.declared === undefined) continue
      const { name, at } = node
      const role = taken.has(name) ? 'a parameter or a loop variable' : reasons.has(name) && 'the variable of a catch'
      if (role) throw syntaxError(`${abbreviate(name)} is ${role}; declare the type on a new variable`, at)
      const type = this.#type(node.declared, 0)
      const earlier = variables.get(name)
      if (earlier !== undefined && formatType(earlier) !== formatType(type))
        throw syntaxError(`${abbreviate(name)} already has the type ${abbreviate(formatType(earlier))}`, at)
      variables.set(name, type)
    }
    return variables
  }

  #named(declaration: TypeDeclaration, depth: number): Type {
    const known = this.types.get(declaration)
    if (known !== undefined) return known
    const { name, at } = declaration
    checkName(declaration)
    if (BUILT_IN_TYPES.includes(name)) throw syntaxError(`${name} is a built-in type`, at)
    if (this.#open.includes(declaration)) {
      const cycle = [...this.#open.slice(this.#open.indexOf(declaration)), declaration]
      throw syntaxError(`types cannot be recursive: ${cycle.map((type) => type.name).join(' -> ')}`, at)
    }
    this.#open.push(declaration)
    const definition = this.#type(declaration.definition, depth + 1)
    const type = this.#around({ ...definition, name }, [definition])
    this.#open.pop()
    this.types.set(declaration, type)
    this.definitions.set(name, definition)
    return type
  }

  /** `depth` counts the brackets and names around `node`. */
  #type(node: TypeNode, depth: number): Type {
    switch (node.kind) {
      case 'named':
        return this.#reference(node, depth)
      case 'union': {
        const members = node.members.map((literal) => ({ name: this.#text(literal), at: literal.at }))
        checkDistinct(members, 'string')
        return { kind: 'union', values: members.map(({ name }) => name) }
      }
      case 'record': {
        const own = this.#fields(node.fields, 'field', depth + 1)
        const fields = node.base ? this.#extended(node.base, own, depth) : own
        return this.#around(
          { kind: 'record', fields },
          fields.map(({ type }) => type),
        )
      }
      case 'variants':
        return this.#union(node, depth)
      case 'optional': {
        const of = this.#type(node.of, depth)
        return of.kind === 'optional' ? of : this.#around({ kind: 'optional', of }, [of], 0)
      }
      case 'list':
      case 'map': {
        const of = this.#type(node.of, depth + 1)
        return this.#around({ kind: node.kind, of }, [of])
      }
      default:
        return node
    }
  }

  #union({ members: nodes, at }: TypeNode & { kind: 'variants' }, depth: number): Type {
    const types = nodes.map((node) => this.#type(node, depth))
    const members = types.flatMap((type) => {
      if (type.kind === 'record') return membersOf(type)
      throw syntaxError(`a union consists of strings or of records, and ${abbreviate(formatType(type))} is neither`, at)
    })
    for (const { name, fields } of members) if (name !== undefined) this.#inherit(fields, at)
    const tag = findTag(members)
    if (tag === undefined) throw syntaxError(NO_TAG, at)
    if (members.filter((member) => fieldNamed(member, tag)?.defaultText).length > 1)
      throw syntaxError(`only one record of a union can have a default for the tag ${abbreviate(tag)}`, at)
    this.tags.add(tag)
    return this.#around(unionOf(tag, members), types, 0)
  }

  #extended(base: Named, own: readonly Field[], depth: number): readonly Field[] {
    const type = this.#reference(base, depth)
    if (type.kind !== 'record')
      throw syntaxError(`only a record can be extended, and ${abbreviate(base.name)} is not one`, base.at)
    if (type.variants) throw syntaxError(`${abbreviate(base.name)} is a union; extend each of its records`, base.at)
    const fields = [...this.#inherit(type.fields, base.at), ...own]
    checkDistinct(fields, 'field')
    return fields
  }

  #inherit(fields: readonly Field[], at: number): readonly Field[] {
    this.#inherited += fields.length
    if (this.#inherited <= INHERITED_FIELDS_MAX) return fields
    const bound = INHERITED_FIELDS_MAX
    throw exceeded('moduleTokensMax', `inheriting ${this.#inherited} fields`, this.#inherited, at, { bound })
  }

  #reference({ name, at }: Named, depth: number): Type {
    const declaration = this.#declared.get(name)
    if (declaration === undefined) {
      const near = suggestion(name, [...this.#declared.keys(), ...BUILT_IN_TYPES])
      throw syntaxError(`there is no type ${abbreviate(name)}${TYPE_HINTS.get(name) ?? (near || ALL_TYPES)}`, at)
    }
    const user = this.#open.at(-1)?.at ?? 0
    this.#mentions.set(user, (this.#mentions.get(user) ?? new Set<TypeDeclaration>()).add(declaration))
    checkDepth(depth, at)
    const type = this.#named(declaration, depth)
    checkDepth(depth + (this.#depths.get(type) ?? 0), at)
    return type
  }

  /** Records that `type` is nested `levels` deeper than its deepest part, and returns it. */
  #around(type: Type, parts: readonly Type[], levels = 1): Type {
    this.#depths.set(type, levels + Math.max(0, ...parts.map((part) => this.#depths.get(part) ?? 0)))
    return type
  }

  #fields(nodes: readonly FieldNode[], kind: string, depth: number): readonly Field[] {
    const named = nodes.map((node) => (node.quoted === undefined ? node : { ...node, name: this.#text(node.quoted) }))
    checkDistinct(named, kind)
    return named.map(({ name, at, ...node }) => {
      const type = this.#type(node.type, depth)
      const doc = this.#docBefore(at)
      const defaultText = node.default && this.#default(node.default, type, `the default of ${abbreviate(name)}`)
      return { name, type, at, ...(defaultText && { defaultText }), ...(doc && { doc }) }
    })
  }

  #default(node: Expression, type: Type, subject: string): string {
    const { at } = node
    if (type.kind === 'optional' || type.kind === 'any')
      throw syntaxError(`${subject} replaces null, so the type cannot be ${abbreviate(formatType(type))}`, at)
    this.hasLiterals = true
    this.hasDefaults = true
    const user = this.#open.at(-1)?.at ?? 0
    const value = evaluateDefault(node, this.#literals, (name) => {
      const constant = this.constants.get(name)
      if (constant) this.#usedConstants.set(user, (this.#usedConstants.get(user) ?? new Set()).add(constant))
      return constant && constantValue(constant, this.#literals)
    })
    const checked = conform(value, { type, subject, at, undeclared: 'reject' }, () => {})
    const bytes = valueBytes(checked)
    if (bytes > limits.defaultBytesMax) throw exceeded('defaultBytesMax', `${subject}, ${bytes} bytes,`, bytes, at)
    // A nested record stays incomplete, so that a new field in its type does not count as a change of this default.
    return writeJson(typeof value === 'object' ? value : checked)
  }

  #text({ slot }: Literal): string {
    this.hasLiterals = true
    return String(this.#literals[slot])
  }
}

type Named = Pick<Field, 'name' | 'at'>

export function checkDistinct(items: readonly Named[], kind: string): void {
  const seen = new Map<string, Named>()
  for (const item of items) {
    const { name, at } = item
    if (seen.has(name)) rejectDuplicate(`the ${kind} ${abbreviate(name)} is declared twice`, at, seen.get(name))
    seen.set(name, item)
  }
}

function rejectDuplicate(sentence: string, at: number, other: Named | undefined): void {
  if (other !== undefined) throw Object.assign(syntaxError(sentence, at), { alsoAt: other.at })
}

export function checkName({ name: { length }, at }: Named): void {
  if (length > limits.nameLengthMax) throw exceeded('nameLengthMax', `a name of ${length} characters`, length, at)
}

function checkDepth(depth: number, at: number): void {
  if (depth > limits.nestingMax) throw exceeded('nestingMax', `a type nested ${depth} levels deep`, depth, at)
}

function syntaxError(sentence: string, at: number): TokenError {
  return new TokenError('syntax_error', sentence, at)
}
