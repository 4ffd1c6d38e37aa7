import { checkedKey, keyProblem, prefixProblem } from '../keys.ts'
import type { Value } from '../value.ts'
import { duplicateKey, type Facts, type MapKey } from './check.ts'

/**
 * Validates the literals used as store keys, scan prefixes or map keys. Throws a TokenError if a literal is invalid.
 *
 * This function runs for every new program text, even if the compiled code is cached. To keep it fast, add a check here
 * only if the check depends on the values of literals.
 */
export function bind({ keyLiterals, prefixLiterals, mapKeys }: Facts, literals: readonly Value[]): void {
  for (const { slot, at } of keyLiterals) checkedKey(literals[slot] ?? null, keyProblem, 'a key', at)
  for (const { slot, at } of prefixLiterals) {
    checkedKey(literals[slot] ?? null, prefixProblem, 'the prefix of a scan', at)
  }
  for (const keys of mapKeys) checkMapKeys(keys, literals)
}

function checkMapKeys(keys: readonly MapKey[], literals: readonly Value[]): void {
  const seen = new Set<Value>()
  for (const key of keys) {
    const value = 'word' in key ? key.word : (literals[key.slot] ?? null)
    // Check only strings for duplicates. A numeric key, as in `{(1): x}`, is rejected at run time.
    if (typeof value === 'string' && seen.has(value)) throw duplicateKey(value, key.at)
    seen.add(value)
  }
}
