import type { Facts } from '../compile/check.ts'
import { TokenError } from '../errors.ts'
import type { Value } from '../value.ts'
import type { Guard } from './run.ts'

/** Throws a TokenError if the program is not allowed to read the key. */
export function checkRead(guard: Guard, key: string, at: number | undefined): void {
  if (!guard.mayRead(key))
    throw new TokenError('not_allowed', `the access token may not read ${JSON.stringify(key)}`, at)
}

/** Throws a TokenError unless the program may read every key that starts with `prefix`. */
export function checkScan(guard: Guard, prefix: string, at: number | undefined): void {
  if (guard.mayScan(prefix)) return
  const keys = prefix === '' ? 'all keys' : `all keys that start with ${JSON.stringify(prefix)}`
  const { readable } = guard
  const allowed = readable === undefined || readable.length === 0 ? '' : `; it may read ${prefixesText(readable)}`
  throw new TokenError('not_allowed', `the access token may not read ${keys}${allowed}`, at)
}

/** The maximum number of prefixes listed in an error message. */
const PREFIXES_MAX = 20

function prefixesText(prefixes: readonly string[]): string {
  const shown = prefixes.slice(0, PREFIXES_MAX).map((prefix) => JSON.stringify(prefix))
  return `those that start with ${shown.join(' or ')}${prefixes.length > PREFIXES_MAX ? ' and others' : ''}`
}

/** Throws a TokenError if the program is not allowed to write the key. */
export function checkWrite(guard: Guard, key: string, at: number | undefined): void {
  if (!guard.mayWrite(key))
    throw new TokenError('not_allowed', `the access token may not write ${JSON.stringify(key)}`, at)
}

/**
 * Checks access to all keys that are known before the program runs, and throws a TokenError if access is denied. Keys
 * in branches that would not run are checked too, so that a rejection does not depend on the stored data.
 */
export function checkKnownKeys(
  guard: Guard,
  { keyUses }: Facts,
  literals: readonly Value[],
  parameters: ReadonlyMap<string, Value>,
): void {
  for (const { right, key } of keyUses) {
    const value = resolveKey(key, literals, parameters)
    if (typeof value !== 'string') continue
    if (right === 'read') checkRead(guard, value, key.at)
    else if (right === 'scan') checkScan(guard, value, key.at)
    else checkWrite(guard, value, key.at)
  }
}

/** Returns the keys that the program specifies as literals or parameters, excluding scan prefixes. */
export function fixedKeys(
  { keyUses }: Facts,
  literals: readonly Value[],
  parameters: ReadonlyMap<string, Value>,
): readonly string[] {
  const keys = keyUses.filter(({ right }) => right !== 'scan').map(({ key }) => resolveKey(key, literals, parameters))
  return keys.filter((key) => typeof key === 'string')
}

function resolveKey(
  key: Facts['keyUses'][number]['key'],
  literals: readonly Value[],
  parameters: ReadonlyMap<string, Value>,
): Value | undefined {
  return key.type === 'literal' ? literals[key.slot] : parameters.get(key.name)
}
