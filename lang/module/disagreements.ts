// Compares the key declarations of two modules.
import type { DeclaredKey, Type } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { memoize } from '../lru.ts'
import { findChangedDefault } from './changed-defaults.ts'
import { formatStep, required } from './conform.ts'
import { acceptedBy } from './defaults.ts'
import type { Findings } from './findings.ts'
import { formatDefinition, formatKey } from './signature.ts'
import { canBeSameKey } from './stored-records.ts'
import { fieldNamed, pairVariants } from './variants.ts'

/** A module's keys. Without `keyUses`, the module is assumed to write all of them. */
export interface KeyDeclarations extends Partial<Pick<Findings, 'keyUses'>> {
  readonly name: string
  readonly keys: readonly DeclaredKey[]
}

/** Returns a message for each pair of incompatible declarations. `key` is the declaration's name in `own`. */
export function findDisagreements(
  own: KeyDeclarations,
  other: KeyDeclarations,
): readonly { readonly key: string; readonly message: string }[] {
  const theirs = sidesOf(other)
  return sidesOf(own).flatMap((a) =>
    theirs.flatMap((b) => {
      const problem =
        compareParts(a, b) ??
        (canBeSameKey(a.key, b.key)
          ? (compareDefaults(a, b) ?? compareDefaults(b, a) ?? compareValues(a, b))
          : undefined)
      if (problem === undefined) return []
      const key = a.key.name
      return { key, message: `${own.name} and ${other.name} disagree about the key ${key}: ${problem}` }
    }),
  )
}

type Side = ReturnType<typeof sidesOf>[number]

function sidesOf({ name, keys, keyUses }: KeyDeclarations) {
  return keys
    .filter((key) => keyUses?.has(key.name) ?? true)
    .map((key) => ({ module: name, key, isWritten: keyUses?.get(key.name)?.isWritten ?? true }))
}

/** Declarations with the same name and fixed strings are copies of each other, so they must build the same keys. */
function compareParts(a: Side, b: Side): string | undefined {
  const fixed = ({ key }: Side) => JSON.stringify(key.parts.filter((part) => typeof part === 'string'))
  if (a.key.name !== b.key.name || fixed(a) !== fixed(b)) return undefined
  const layout = ({ key }: Side) =>
    key.parts.map((part) => (typeof part === 'string' ? 'fixed' : familyOf(part.type))).join()
  const names = b.key.parameters.map(({ name }) => name)
  const hasMoved = a.key.parameters.some(({ name }, at) => names.includes(name) && names[at] !== name)
  if (layout(a) === layout(b) && !hasMoved) return undefined
  return `${a.module} declares ${formatKey(a.key)}, but ${b.module} declares ${formatKey(b.key)}`
}

function compareDefaults(a: Side, b: Side): string | undefined {
  const found = findChangedDefault(a.key.value, b.key.value)
  return found && `${a.module} has ${found.before} for the value${found.path}, but ${b.module} has ${found.after}`
}

function compareValues(a: Side, b: Side): string | undefined {
  const describe = (from: Side, to: Side) => {
    const found = (from.isWritten ? unreadablePart : contradiction)(from.key.value)(to.key.value)
    const verb = from.isWritten ? 'can write' : 'expects'
    return (
      found &&
      `${from.module} ${verb} ${found.given} as the value${found.path}, but ${to.module} expects ${found.expected}`
    )
  }
  if (a.isWritten && b.isWritten) return describe(a, b) ?? describe(b, a)
  return b.isWritten ? describe(b, a) : describe(a, b)
}

interface Mismatch {
  readonly path: string
  readonly given: string
  readonly expected: string
}

type Comparison = (given: Type) => (expected: Type) => Mismatch | undefined

/** Finds a value of one type that `conform` rejects for another. Each pair is compared once, because named types are shared. */
const unreadablePart: Comparison = memoize((a: Type) => memoize((b: Type) => findMismatch(a, b, true)))
/** Two modules that only read can accept different subsets of the values, but not different kinds of value. */
const contradiction: Comparison = memoize((a: Type) => memoize((b: Type) => findMismatch(a, b, false)))

const TYPE_LENGTH_MAX = 200

function findMismatch(given: Type, expected: Type, isWritten: boolean): Mismatch | undefined {
  const from = required(given)
  const to = required(expected)
  const format = (type: Type) => abbreviate(formatDefinition(type), TYPE_LENGTH_MAX)
  const mismatch = (what = format(from), type = to, path = '') => ({ path, given: what, expected: format(type) })
  if (from.kind === 'any' || to.kind === 'any') return undefined
  if (familyOf(from) !== familyOf(to)) return mismatch()
  if (isWritten) {
    if (given.kind === 'optional' && expected.kind !== 'optional') return mismatch('null')
    if ((from.kind === 'float' && to.kind === 'int') || (from.kind === 'string' && to.kind === 'union'))
      return mismatch()
    const extra = from.kind === 'union' && to.kind === 'union' && from.values.find((each) => !to.values.includes(each))
    if (typeof extra === 'string') return mismatch(JSON.stringify(abbreviate(extra)))
  }
  if (from.kind === 'record' && to.kind === 'record' && (from.variants || to.variants)) {
    for (const [member, reader] of pairVariants(from, to)) {
      const found = reader
        ? (isWritten ? unreadablePart : contradiction)(member)(reader)
        : isWritten && mismatch(format(member))
      if (found) return found
    }
    return undefined
  }
  const fields = to.kind === 'record' ? to.fields : from.kind === 'record' ? from.fields : undefined
  for (const name of fields?.map((field) => field.name) ?? [undefined]) {
    const part = memberOf(from, name)
    const wanted = memberOf(to, name, true)
    if (wanted === undefined) continue
    const step = name === undefined ? '[…]' : formatStep(name)
    const isMissing = part === undefined && wanted.kind !== 'optional' && wanted.kind !== 'any'
    if (isMissing && isWritten) return mismatch('nothing', wanted, step)
    const inner = part && (isWritten ? unreadablePart : contradiction)(part)(wanted)
    if (inner !== undefined) return { ...inner, path: step + inner.path }
  }
  return undefined
}

/** The type of a record's field, or of the elements of a list or a map. */
function memberOf(type: Type, name: string | undefined, isRead = false): Type | undefined {
  const field = type.kind === 'record' ? fieldNamed(type, name ?? '') : undefined
  if (field !== undefined) return isRead ? acceptedBy(field) : field.type
  return 'of' in type ? type.of : undefined
}

/** The types of one family have values in common. */
function familyOf({ kind }: Type): Type['kind'] {
  return kind === 'union' ? 'string' : kind === 'int' ? 'float' : kind === 'record' ? 'map' : kind
}
