import type { DeclaredKey, Field, RecordType, Type } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { limits } from '../limits.ts'
import { memoize } from '../lru.ts'
import { formatType } from '../module/signature.ts'
import type { TypeName } from '../value-operations.ts'

/** What the checker knows about a value: one case for each kind that the value can have. */
export type Inferred = readonly Case[]

/** `absent` is the kind of a field that may not be set. Reading such a field gives null. */
export type Kind = TypeName | 'absent' | 'any'

export interface Case {
  readonly kind: Kind
  /** The declared union or record that the case comes from. */
  readonly declared?: Type | undefined
  /** The declared record from which `merge` or `unset` built this map. */
  readonly origin?: Type | undefined
  /** Set if the map is a declared record from which `unset` has only removed fields. */
  readonly isPartial?: true | undefined
  /** The possible values of a string or bool, if they are known. */
  readonly values?: ReadonlySet<string> | undefined
  /** The elements of a list, or the values of a map other than its `fields`. */
  readonly of?: Inferred | undefined
  /** The individual elements of a short list whose length is known. */
  readonly items?: readonly Inferred[] | undefined
  readonly fields?: ReadonlyMap<string, Inferred> | undefined
  /** The maps with different tags that a map can be. Its other properties are then only a summary. */
  readonly variants?: readonly Case[] | undefined
  /**
   * The token of an operation that makes some uses of the value a mistake. For an int, it is a division. For a key, it
   * is a scan's bound that may be null. For a list, it is the addition of a list that may be null. For a map, it is
   * an assignment whose index can be any string.
   */
  readonly hazard?: number | undefined
  /** For `absent` and null: the default that the field would have if its map had been checked against its type. */
  readonly missedDefault?: string | undefined
  /** Set if a string is certainly a key of one of these declarations. */
  readonly keys?: readonly DeclaredKey[] | undefined
  /** Set if an int is certainly 0, so that dividing it drops no fraction. */
  readonly isZero?: true | undefined
}

/** Fits everything. Its case never appears beside other cases, so compare with `===`. */
export const ANY: Inferred = [{ kind: 'any' }]
/** The type of an expression that has no value: it aborts, never runs, or contains a mistake that was reported. */
export const NEVER: Inferred = []
export const NULL: Inferred = [{ kind: 'null' }]
export const ABSENT: Inferred = [{ kind: 'absent' }]
export const INT: Inferred = [{ kind: 'int' }]
export const FLOAT: Inferred = [{ kind: 'float' }]
export const STRING: Inferred = [{ kind: 'string' }]
export const BOOL: Inferred = [{ kind: 'bool', values: new Set(['true', 'false']) }]
export const SCALARS = {
  any: ANY,
  int: INT,
  float: FLOAT,
  string: STRING,
  bool: BOOL,
  bytes: [{ kind: 'bytes' }],
} as const
export const NOT_NULL: Inferred = (['string', 'int', 'float', 'bool', 'bytes', 'list', 'map'] as const).map((kind) => ({
  kind,
}))

export const fromDeclared = memoize((type: Type): Inferred => {
  switch (type.kind) {
    case 'optional':
      return type.of.kind === 'any' ? ANY : [...fromDeclared(type.of), ...NULL]
    case 'list':
    case 'map':
      return [{ kind: type.kind, of: fromDeclared(type.of) }]
    case 'union':
      return [{ kind: 'string', values: valuesOf(type.values), declared: type }]
    case 'record': {
      const variants = type.variants?.members.flatMap(fromDeclared)
      return [{ kind: 'map', fields: fieldsOf(type.fields), of: ANY, declared: type, variants }]
    }
    default:
      return SCALARS[type.kind]
  }
})

// Aliases of a type share its values and fields.
const valuesOf = memoize((values: readonly string[]) => new Set(values))
const fieldsOf = memoize(
  (fields: readonly Field[]): Case['fields'] => new Map(fields.map(({ name, type }) => [name, fromDeclared(type)])),
)

export function listOf(of: Inferred, items?: readonly Inferred[]): Inferred {
  return bounded({ kind: 'list', of, items })
}

export function mapOf(fields: Case['fields'], of: Inferred, origin?: Type): Inferred {
  return bounded({ kind: 'map', fields, of, origin })
}

/** Bounds the recursion over types. Assignments such as `x = [x]` could otherwise nest them without limit. */
function bounded(container: Case): Inferred {
  return depthOf(container) > limits.nestingMax ? ANY : [container]
}

const depthOf = memoize(({ of = NEVER, fields, items = [] }: Case): number => {
  let deepest = 0
  for (const part of [of, ...items, ...(fields?.values() ?? [])])
    for (const one of part) deepest = Math.max(deepest, depthOf(one))
  return deepest + 1
})

export function caseOf(type: Inferred, kind: Kind): Case | undefined {
  return type.find((one) => one.kind === kind)
}

export function without(type: Inferred, kind: Kind): Inferred {
  return caseOf(type, kind) === undefined ? type : type.filter((one) => one.kind !== kind)
}

/** The declared record that a map comes from. For a union, it is the remaining variant if there is only one. */
export function recordOf(type: Inferred): RecordType | undefined {
  const map = caseOf(type, 'map')
  const { declared, origin } = (map?.variants?.length === 1 ? map.variants[0] : map) ?? {}
  const record = declared ?? origin
  return record?.kind === 'record' ? record : undefined
}

/** The declarations that a key comes from. Empty if the key may be any other string. */
export function declarationsOf(type: Inferred): readonly DeclaredKey[] {
  return caseOf(type, 'string')?.keys ?? []
}

/** The string that a value is certain to be, if any. */
export function onlyString([one, other]: Inferred): string | undefined {
  return other === undefined && one?.kind === 'string' && one.values?.size === 1 ? [...one.values][0] : undefined
}

/** Describes a type for a message. */
export function describe(type: Inferred, depth = 0): string {
  const names = type.map(({ kind, declared, of = NEVER }) => {
    if (declared !== undefined) return nameOf(declared)
    return kind === 'list' && of.length > 0 && depth < 2 ? `[${describe(of, depth + 1)}]` : kind
  })
  return names.join(' or ')
}

export const nameOf = memoize((type: Type) => abbreviate(formatType(type), 60))
