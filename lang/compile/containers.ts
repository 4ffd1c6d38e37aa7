import type { ListNode, MapNode, Path } from '../ast.ts'
import { abbreviate, formatElementCount } from '../diagnostics/abbreviate.ts'
import { TokenError } from '../errors.ts'
import { costs } from '../limits.ts'
import { compareStrings } from '../runtime/compare.ts'
import { interned } from '../text.ts'
import { fieldOf, type Opened, opened, type Value } from '../value.ts'
import { compareKeys, isList, isMap, type Spend, spendBytes, typeName } from '../value-operations.ts'
import type { Compile, Evaluate } from './evaluate.ts'

/** Compiles a list literal, `[item, …]`. */
export function compileList({ items, at }: ListNode, compile: Compile): Evaluate {
  const compiled = items.map(compile)
  const cost = items.length * costs.step
  return (frame) => {
    const list = compiled.map((item) => item(frame))
    frame.step(at)
    frame.spend(cost)
    return list
  }
}

/** Compiles a map literal, `{key: value, …}`. Keys and values are evaluated in source order. */
export function compileMap({ entries, at }: MapNode, compile: Compile): Evaluate {
  const compiled = entries.map((entry) => ({ key: compile(entry.key), value: compile(entry.value), keyAt: entry.at }))
  const cost = entries.length * costs.step
  const words = entries.flatMap(({ key }, index) =>
    key.type === 'constant' && typeof key.value === 'string' ? { name: interned(key.value), index } : [],
  )
  if (words.length === entries.length) {
    // The checker has rejected repeated words.
    words.sort((a, b) => compareKeys(a.name, b.name))
    return (frame) => {
      const values = compiled.map(({ value }) => value(frame))
      frame.step(at)
      frame.spend(cost)
      const map = new Map<string, Value>()
      for (const { name, index } of words) map.set(name, values[index] ?? null)
      return map
    }
  }
  return (frame) => {
    const found: EvaluatedEntry[] = []
    for (const { key, value, keyAt } of compiled) {
      const name = key(frame)
      if (typeof name !== 'string') {
        throw new TokenError('type_error', `a key of a map must be a string, not ${typeName(name)}`, keyAt)
      }
      found.push({ key: name, value: value(frame), at: keyAt })
    }
    frame.step(at)
    frame.spend(cost)
    return buildSortedMap(found, frame.spend)
  }
}

interface EvaluatedEntry {
  readonly key: string
  readonly value: Value
  readonly at: number
}

function buildSortedMap(entries: EvaluatedEntry[], spend: Spend): ReadonlyMap<string, Value> {
  const map = new Map<string, Value>()
  // The sort is stable, so a duplicate-key error points to the second occurrence in the source.
  const weigh = (weight: number) => spendBytes(weight, spend)
  for (const { key, value, at } of entries.sort((a, b) => compareStrings(a.key, b.key, weigh))) {
    if (map.has(key)) throw new TokenError('invalid_argument', `this map has the key "${abbreviate(key)}" twice`, at)
    map.set(key, value)
  }
  return map
}

/** Compiles `target[index].name…`, which is evaluated from left to right. `target` is already compiled. */
export function compilePath({ steps }: Path, target: Evaluate, compile: Compile): Evaluate {
  const compiled = steps.map((step) => ({
    at: step.at,
    isOptional: step.isOptional === true,
    index: step.type === 'index' ? compile(step.index) : undefined,
    name: step.type === 'index' ? '' : interned(step.name),
  }))
  return (frame) => {
    let value = target(frame)
    for (const step of compiled) {
      const { at } = step
      if (value === null && step.isOptional) return null
      if (step.index !== undefined) {
        const index = step.index(frame)
        frame.step(at)
        value = elementOf(value, index, at, frame.spend)
      } else {
        frame.step(at)
        value = memberOf(value, step.name, at, frame.spend)
      }
    }
    return value
  }
}

/** Evaluates `target[index]`. */
export function elementOf(container: Value, index: Value, at: number, spend: Spend): Value {
  if (typeof index === 'string' && typeName(container) === 'map') return memberOf(container, index, at, spend)
  const target = opened(container)
  if (isList(target)) {
    if (typeof index === 'bigint') return elementAt(target, index, at)
    const advice = typeof index === 'number' ? '; write int(x)' : ''
    throw new TokenError('type_error', `a list is indexed by an int, not ${typeName(index)}${advice}`, at)
  }
  if (isMap(target)) {
    const advice = typeof index === 'bigint' ? '; write str(n)' : ''
    throw new TokenError('type_error', `a map is indexed by a string, not ${typeName(index)}${advice}`, at)
  }
  throw new TokenError('type_error', `${typeName(target)} cannot be indexed${adviceToIndex(target)}`, at)
}

function elementAt(list: readonly Value[], index: bigint, at: number): Value {
  const element = index < 0n ? undefined : list[Number(index)]
  if (element !== undefined) return element
  const advice = index < 0n ? `; write x[len(x) - ${-index}] to count from the end` : ''
  const bounds =
    list.length === 0
      ? 'the list is empty'
      : `the list has ${formatElementCount(list.length)}, the last at ${list.length - 1}`
  throw new TokenError('invalid_argument', `the index ${index} is out of range: ${bounds}${advice}`, at)
}

/** Evaluates `target.name`. */
export function memberOf(target: Value, name: string, at: number, spend: Spend): Value {
  spendBytes(name.length, spend)
  const field = fieldOf(target, name)
  if (field !== undefined) return field
  throw new TokenError(
    'type_error',
    `${typeName(target)} has no member ${abbreviate(name)}${adviceOnMember(opened(target), name)}`,
    at,
  )
}

function adviceOnMember(target: Opened, name: string): string {
  const hasLength = typeof target === 'string' || target instanceof Uint8Array || isList(target)
  if (hasLength && LENGTH_PROPERTY_NAMES.has(name.toLowerCase())) return '; write len(x)'
  return isList(target) ? '; its elements are x[0], x[1], …' : adviceToIndex(target)
}

function adviceToIndex(target: Value): string {
  if (target === null) return '; write a?.name or a?.[i] where a may be absent'
  if (typeof target === 'string') return '; write slice(s, from, to) for a part of it'
  return target instanceof Uint8Array ? '; write slice(b, from, to) for a part of it' : ''
}

/**
 * Other languages expose a value's length under these property names. If a program uses one, the error message suggests
 * `len(x)`.
 */
const LENGTH_PROPERTY_NAMES: ReadonlySet<string> = new Set(['length', 'len', 'size', 'count'])
