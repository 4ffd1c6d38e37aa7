// Compares stored keys and values with key declarations, for tools that see the data without running a program.
import type { DeclaredKey, Type } from '../ast.ts'
import { TokenError } from '../errors.ts'
import { type KeyPart, parseExactKey, parseKey } from '../key-parts.ts'
import type { Value } from '../value.ts'
import { conform } from './conform.ts'
import { formatKey, shortestPrefix } from './signature.ts'

/** The declaration that a stored record belongs to. `problem` explains why a program cannot read the record. */
export interface Match<K> {
  readonly declared: K
  readonly problem?: string
}

/**
 * Finds a record's declaration. A key that no declaration can build still belongs to one whose fixed parts it has,
 * because `get` misses such a record and `scan` meets it. Returns undefined for an unrelated key.
 */
export function matchRecord<K extends DeclaredKey>(
  keys: readonly K[],
  key: string,
  readValue: () => Value,
): Match<K> | undefined {
  const exact = parseExactKey(key)
  const parts = exact ?? parseKey(key)
  const related = keys.filter((declared) => isRelated(declared, parts))
  let fitting: K | undefined
  for (const declared of related) {
    if (exact === undefined || keyProblem(declared, parts) !== undefined) continue
    const problem = typeProblem(readValue(), declared.value, 'the value')
    if (problem !== undefined) return { declared, problem }
    fitting ??= declared
  }
  if (fitting !== undefined) return { declared: fitting }
  const candidates = related.filter((declared) => declared.parts.some((part) => typeof part === 'string'))
  const declared = candidates.find((each) => each.parts.length === parts.length) ?? candidates[0]
  if (declared === undefined) return undefined
  const why = keyProblem(declared, parts) ?? 'it is not escaped as key(…) would escape it'
  return { declared, problem: `the key does not match ${formatKey(declared)}: ${why}` }
}

/** Whether a declaration can produce the key with these parts. */
export function canBuild(declared: DeclaredKey, parts: readonly KeyPart[]): boolean {
  return isRelated(declared, parts) && keyProblem(declared, parts) === undefined
}

function isRelated(declared: DeclaredKey, parts: readonly KeyPart[]): boolean {
  if (declared.parts.some((part, index) => typeof part === 'string' && part !== parts[index])) return false
  if (parts.length === declared.parts.length) return true
  const scanned = shortestPrefix(declared).parts
  return scanned < declared.parts.length && scanned < parts.length
}

function keyProblem(declared: DeclaredKey, parts: readonly KeyPart[]): string | undefined {
  if (parts.length !== declared.parts.length) return `it has ${parts.length} parts`
  for (const [index, part] of declared.parts.entries()) {
    if (typeof part === 'string') continue
    const found = parts[index] ?? null
    const value = typeof found === 'number' && Number.isInteger(found) ? BigInt(found) : found
    const problem = typeProblem(value, part.type, `the part ${part.name}`)
    if (problem !== undefined) return problem
  }
  return undefined
}

/** Returns the value as a program reads it. Throws a TokenError if it does not fit the type. */
export function withDefaults(value: Value, type: Type, subject = 'the value'): Value {
  return conform(value, { type, subject, at: 0, undeclared: 'keep' }, () => {})
}

/** Returns the message with which a program would reject the value, or undefined if the value fits the type. */
export function typeProblem(value: Value, type: Type, subject: string): string | undefined {
  try {
    withDefaults(value, type, subject)
    return undefined
  } catch (error) {
    if (error instanceof TokenError) return error.message
    throw error
  }
}

type Part = string | { readonly type: Type }
type Layout = { readonly parts: readonly Part[] }

/**
 * Returns the declarations whose keys can begin with the first `count` parts of `declared`. A whole key does not end
 * with a separator, so as a prefix it also covers the keys whose last part merely begins in the same way.
 */
export function keysUnder<K extends DeclaredKey>(keys: readonly K[], declared: K, count: number): readonly K[] {
  const isWhole = count === declared.parts.length
  return keys.filter(
    ({ parts }) =>
      parts.length >= (isWhole ? count : count + 1) &&
      declared.parts.slice(0, count).every((part, at) => canMeet(part, parts[at] ?? '', isWhole && at === count - 1)),
  )
}

/** Whether two declarations can produce the same key. */
export function canBeSameKey({ parts }: Layout, other: Layout): boolean {
  return parts.length === other.parts.length && parts.every((part, at) => canMeet(part, other.parts[at] ?? '', false))
}

function canMeet(part: Part, other: Part, isStart: boolean): boolean {
  const texts = textsOf(part)
  const others = textsOf(other)
  if (texts === undefined || others === undefined)
    return isNumber(part) === isNumber(other) || (isStart && !texts && !isNumber(part))
  return texts.some((text) => others.some((each) => (isStart ? each.startsWith(text) : each === text)))
}

function textsOf(part: Part): readonly string[] | undefined {
  if (typeof part === 'string') return [part]
  return part.type.kind === 'union' ? part.type.values : undefined
}

function isNumber(part: Part): boolean {
  return typeof part !== 'string' && (part.type.kind === 'int' || part.type.kind === 'float')
}
