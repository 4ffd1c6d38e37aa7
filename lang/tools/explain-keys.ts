import type { Facts, KeyUse } from '../compile/check.ts'
import type { Value } from '../value.ts'
import { compareKeys } from '../value-operations.ts'

/** Describes a set of keys, using only what is known before the program runs. */
export interface KeySet {
  /** The literal keys, sorted. */
  readonly keys: readonly string[]
  /** The names of the parameters that are used as keys, without `$`, in source order. */
  readonly parameters: readonly string[]
  /** Whether the set also includes keys computed at run time, such as `"user/" + id`. */
  readonly computed: boolean
  /** The computed keys that are direct calls of a declared key, by name. Absent if there are none. */
  readonly declared?: readonly string[]
}

/** The keys that a program may access, including keys in branches that never run. */
export interface KeySets {
  /** The keys read by `get`, `exists`, `version`, `revision` and `expires`. */
  readonly reads: KeySet
  /** The key prefixes read by `scan` and `page`, or through an index. */
  readonly scans: KeySet
  /**
   * The keys passed to `put` and `delete`. Deleting a key also deletes any keys that it owns, but those are not listed.
   */
  readonly writes: KeySet
}

/**
 * Returns the keys that any of the programs may access. A parsed program refers to its literals by index, so `literals`
 * must supply their values.
 */
export function keySets(programs: readonly Facts[], literals: readonly Value[]): KeySets {
  const keyUses = programs.flatMap((facts) => facts.keyUses)
  const setOf = (wanted: KeyUse['right']): KeySet => {
    const used = keyUses.flatMap(({ right, key }) => (right === wanted ? [key] : []))
    const keys = used.flatMap((key) => (key.type === 'literal' ? [String(literals[key.slot])] : []))
    const parameters = used.flatMap((key) => (key.type === 'parameter' ? [key.name] : []))
    const declared = programs.flatMap((facts) => facts.declaredKeyUses).filter(({ right }) => right === wanted)
    return {
      keys: [...new Set(keys)].sort(compareKeys),
      parameters: [...new Set(parameters)],
      computed: programs.some(({ computedKeys }) => computedKeys.has(wanted)),
      ...(declared.length > 0 && { declared: [...new Set(declared.map(({ name }) => name))] }),
    }
  }
  return { reads: setOf('read'), scans: setOf('scan'), writes: setOf('write') }
}
