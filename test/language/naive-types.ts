import type { Block, FieldNode, IndexDeclaration, KeyDeclaration, Literal, Tree, TypeNode } from '../../lang/ast.ts'
import type { Value } from '../../lang/value.ts'
import { NaiveFault } from './naive-fault.ts'
import { kindOf, type List, type Mapping, mapOf } from './naive-values.ts'

/** Interprets a module's type annotations as they are written. */
export class NaiveTypes {
  readonly #tree: Tree
  readonly #literals: readonly Value[]

  constructor(tree: Tree, literals: readonly Value[]) {
    this.#tree = tree
    this.#literals = literals
  }

  /** Follows names until it reaches a definition. */
  defined(type: TypeNode): TypeNode {
    const base = type.kind === 'record' && type.base && this.defined({ ...type.base, kind: 'named' })
    if (base && base.kind === 'record') return { kind: 'record', fields: [...base.fields, ...type.fields] }
    if (type.kind !== 'named' || this.#tree.type !== 'module') return type
    return this.defined(this.#tree.types.find(({ name }) => name === type.name)?.definition as TypeNode)
  }

  nameOf({ name, quoted }: Omit<FieldNode, 'type'>): string {
    return quoted === undefined ? name : (this.#literals[quoted.slot] as string)
  }

  fitsPart(value: Value, part: FieldNode | Literal): boolean {
    if ('slot' in part) return value === this.#literals[part.slot]
    const type = this.defined(part.type)
    if (type.kind === 'union') return type.members.some((member) => this.fitsPart(value, member))
    return (typeof value === 'string') === (type.kind === 'string')
  }

  /** The types of the values that an index is read with. */
  columnTypes({ columns }: IndexDeclaration, { parts, value }: KeyDeclaration): readonly TypeNode[] {
    const record = this.defined(value)
    const named = [...parts.filter((part) => 'name' in part), ...(record.kind === 'record' ? record.fields : [])]
    const scalar = (type: TypeNode): TypeNode => {
      const defined = this.defined(type)
      return 'of' in defined ? scalar(defined.of) : defined
    }
    return columns.map((column) =>
      scalar((named.find((each) => this.nameOf(each) === this.nameOf(column)) as FieldNode).type),
    )
  }

  /**
   * Checks `value` against a type, and throws `type_error` on a mismatch. Returns the value, with ints converted wherever
   * the type expects a float.
   *
   * `at` is the token index for error reporting. Pass null for an argument that the client sent. In that case, unknown
   * record fields are rejected too.
   */
  convert(value: Value, written: TypeNode, at: number | null): Value {
    const type = this.defined(written)
    if (type.kind === 'any') return value
    if (type.kind === 'optional') return value === null ? null : this.convert(value, type.of, at)
    if (type.kind === 'variants') return this.convert(value, this.#variantOf(value, type.members, at), at)
    if (type.kind === 'float' && typeof value === 'bigint') return Number(value)
    if (type.kind === 'union' && type.members.some(({ slot }) => this.#literals[slot] === value)) return value
    if (kindOf(value) !== (type.kind === 'record' ? 'map' : type.kind)) throw new NaiveFault('type_error', at)
    if (type.kind === 'list') return (value as List).map((item) => this.convert(item, type.of, at))
    if (type.kind === 'map')
      return mapOf([...(value as Mapping)].map(([key, item]) => [key, this.convert(item, type.of, at)]))
    if (type.kind !== 'record') return value

    const record = new Map(value as Mapping)
    for (const field of type.fields) {
      const name = this.nameOf(field)
      const item = this.convert(record.get(name) ?? this.defaultOf(field), field.type, at)
      if (record.has(name) || field.default) record.set(name, item)
    }
    const hasUnknown = [...record.keys()].some((key) => type.fields.every((field) => this.nameOf(field) !== key))
    if (at === null && hasUnknown) throw new NaiveFault('type_error', at)
    return mapOf([...record])
  }

  /** Only literals and empty maps occur as defaults. */
  defaultOf({ default: node }: FieldNode): Value {
    return node?.type === 'literal' ? (this.#literals[node.slot] as Value) : node?.type === 'map' ? new Map() : null
  }

  /** The first field of each record is the tag. */
  #variantOf(value: Value, members: readonly TypeNode[], at: number | null): TypeNode {
    const found = members.find((member) => {
      const [tag] = (this.defined(member) as { fields: readonly FieldNode[] }).fields as [FieldNode]
      return kindOf(value) === 'map' && this.fitsPart((value as Mapping).get(tag.name) ?? this.defaultOf(tag), tag)
    })
    if (found === undefined) throw new NaiveFault('type_error', at)
    return found
  }

  /** Returns a valid result as the client receives it: without the undeclared fields inside named types. */
  forClient(value: Value, type: TypeNode, isNamed = false): Value {
    if (value === null) return null
    if (type.kind === 'named') return this.forClient(value, this.defined(type), true)
    if (type.kind === 'variants') return this.forClient(value, this.#variantOf(value, type.members, null), isNamed)
    if (type.kind === 'optional') return this.forClient(value, type.of, isNamed)
    if (type.kind === 'list') return (value as List).map((item) => this.forClient(item, type.of, isNamed))
    if (type.kind !== 'map' && type.kind !== 'record') return value
    const entries = [...(value as Mapping)].flatMap(([key, item]): [string, Value][] => {
      const of = type.kind === 'record' ? type.fields.find((field) => this.nameOf(field) === key)?.type : type.of
      return of !== undefined ? [[key, this.forClient(item, of, isNamed)]] : isNamed ? [] : [[key, item]]
    })
    return mapOf(entries)
  }
}

/** The names and types of the typed variables that are declared anywhere in a block. */
export function typedVariables(block: Block): (readonly [string, TypeNode])[] {
  return block.flatMap((node) => {
    if (node.type === 'if') return typedVariables([...node.branches.flatMap(({ body }) => body), ...node.otherwise])
    if (node.type === 'for') return typedVariables(node.body)
    return node.type === 'assignment' && node.declared ? [[node.name, node.declared] as const] : []
  })
}
