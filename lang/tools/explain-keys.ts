import type { Facts, KeyUse } from '../compile/check.ts'
import type { Value } from '../value.ts'
import { compareKeys } from '../values.ts'

/** A set of keys, as far as it is known before the program runs. */
export interface KeySet {
  /** The literal keys, sorted. */
  readonly keys: readonly string[]
  /** The names of the parameters that are used as keys, without `$`, in source order. */
  readonly parameters: readonly string[]
  /** Whether there are other keys, which are computed at run time. */
  readonly computed: boolean
}

/** The keys that a program may use, including branches that never run. */
export interface KeySets {
  /** Keys of `get`, `exists`, `version`, `revision` and `expires`. */
  readonly reads: KeySet
  /** Prefixes of `scan`. */
  readonly scans: KeySet
  /** Keys of `put` and `delete`, excluding keys that are deleted with their owner. */
  readonly writes: KeySet
}

/** Returns the combined key sets of the programs. `literals` are the literals of their source text. */
export function keySets(programs: readonly Facts[], literals: readonly Value[]): KeySets {
  const keyUses = programs.flatMap((facts) => facts.keyUses)
  const setOf = (wanted: KeyUse['right']): KeySet => {
    const used = keyUses.flatMap(({ right, key }) => (right === wanted ? [key] : []))
    const keys = used.flatMap((key) => (key.type === 'literal' ? [String(literals[key.slot])] : []))
    const parameters = used.flatMap((key) => (key.type === 'parameter' ? [key.name] : []))
    return {
      keys: [...new Set(keys)].sort(compareKeys),
      parameters: [...new Set(parameters)],
      computed: programs.some(({ computedKeys }) => computedKeys.has(wanted)),
    }
  }
  return { reads: setOf('read'), scans: setOf('scan'), writes: setOf('write') }
}
