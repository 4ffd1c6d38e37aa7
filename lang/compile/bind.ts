import { checkedKey, keyProblem, prefixProblem } from '../keys.ts'
import type { Value } from '../value.ts'
import { duplicateKey, type Facts, type MapKey } from './check.ts'

/**
 * Checks the values of a text's literals. It runs for every new text, even if the shape is known, so it does only what
 * cannot be done once per shape. Throws a TokenError.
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
    // A number in parentheses is not a valid key, but that error is reported at run time.
    if (typeof value === 'string' && seen.has(value)) throw duplicateKey(value, key.at)
    seen.add(value)
  }
}
