// Finds the defaults in which two declarations of a value differ.
import type { Field, Type } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import { memoize } from '../lru.ts'
import { fieldOf, opened, type Value } from '../value.ts'
import { equalValues, isList, isMap } from '../value-operations.ts'
import { formatStep, required } from './conform.ts'
import { defaultOf } from './defaults.ts'
import { fieldNamed, pairVariants, variantFor } from './variants.ts'

export interface ChangedDefault {
  readonly path: string
  /** Each is a phrase: `the default 0`, or `no default`. */
  readonly before: string
  readonly after: string
}

/** Returns a field that both types declare, if the first has a default for it that the second lacks. */
export function findChangedDefault(before: Type, after: Type): ChangedDefault | undefined {
  return changedIn(required(before))(required(after))
}

/** Compares each pair once, because named types are shared. */
const changedIn = memoize((before: Type) =>
  memoize((after: Type): ChangedDefault | undefined => {
    if (before.kind !== 'record' || after.kind !== 'record')
      return 'of' in before && 'of' in after ? inside('[…]', findChangedDefault(before.of, after.of)) : undefined
    for (const [old, next = old] of pairVariants(before, after))
      for (const field of old.fields) {
        const other = fieldNamed(next, field.name)
        const found = other && (compare(field, other) ?? findChangedDefault(field.type, other.type))
        if (found) return inside(formatStep(field.name), found)
      }
    return undefined
  }),
)

/** Like `findChangedDefault`, but only for a default that the value relies on. The value must fit both types. */
export function findLostDefault(value: Value, before: Type, after: Type): ChangedDefault | undefined {
  if (value === null || findChangedDefault(before, after) === undefined) return undefined
  const [old, next] = [before, after]
    .map(required)
    .map((type) => (type.kind === 'record' ? variantFor(type, fieldOf(value, type.variants?.tag ?? '')) : type))
  if (old?.kind === 'record' && next?.kind === 'record') {
    for (const field of old.fields) {
      const part = fieldOf(value, field.name) ?? null
      const other = fieldNamed(next, field.name)
      const changed = other && part === null ? compare(field, other) : undefined
      const found = other && (changed ?? findLostDefault(part ?? defaultOf(field), field.type, other.type))
      if (found) return inside(formatStep(field.name), found)
    }
  }
  const container = opened(value)
  if (old && next && 'of' in old && 'of' in next && (isList(container) || isMap(container))) {
    for (const [step, part] of container.entries()) {
      const found = findLostDefault(part, old.of, next.of)
      if (found) return inside(formatStep(step), found)
    }
  }
  return undefined
}

function compare(field: Field, other: Field): ChangedDefault | undefined {
  if (field.defaultText === undefined || equalValues(defaultOf(field), defaultOf(other), undefined, 0, true))
    return undefined
  const textOf = ({ defaultText }: Field) => (defaultText ? `the default ${abbreviate(defaultText)}` : 'no default')
  return { path: '', before: textOf(field), after: textOf(other) }
}

function inside(step: string, found: ChangedDefault | undefined): ChangedDefault | undefined {
  return found && { ...found, path: step + found.path }
}
