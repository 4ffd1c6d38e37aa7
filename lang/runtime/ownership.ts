import type { OwnedPage } from '../builtins/builtin.ts'
import { TokenError } from '../errors.ts'
import { endOfScan, prefixProblem } from '../keys.ts'
import { compareKeys } from '../value-operations.ts'
import type { ProgramView, Written } from './run.ts'

/** Tracks key ownership during one execution of a program. A key is deleted together with its owner. */
export class Ownership {
  readonly #view: ProgramView
  readonly #ownerOf: (key: string) => string | undefined
  /** The keys that this execution has attached to each owner. Some may have changed owner since. */
  readonly #attached = new Map<string, Set<string>>()

  /** `ownerOf` returns the current owner of a key. */
  constructor(view: ProgramView, ownerOf: (key: string) => string | undefined) {
    this.#view = view
    this.#ownerOf = ownerOf
  }

  /**
   * Attaches `key` to `owner`, or throws a TokenError if that is not allowed. `entry` is the owner's entry. Call this
   * before writing `key`. Adds the inverse to `undoLog`.
   */
  add(
    owner: string,
    entry: Pick<Written, 'value' | 'owner'> | undefined,
    key: string,
    at: number,
    undoLog?: (() => void)[],
  ): void {
    const own = JSON.stringify(owner)
    const owned = JSON.stringify(key)
    if (entry === undefined || entry.value === null) {
      const advice = DURATION_PATTERN.test(owner) ? `; for a duration, write ttl ${owner}, without quotes` : ''
      throw new TokenError('invalid_argument', `there is no key ${own} that could own ${owned}${advice}`, at)
    }
    // Ownership chains are not allowed, because deleting one key could then cascade through any number of levels.
    if (owner === key || entry.owner !== undefined) {
      const problem = owner === key ? 'itself' : `${owned}: it has an owner itself`
      throw new TokenError('invalid_argument', `${own} cannot own ${problem}`, at)
    }
    for (const _ of this.of(key)) {
      throw new TokenError('invalid_argument', `${owned} owns keys, so it cannot be owned`, at)
    }
    const given = this.#attached.get(owner) ?? new Set()
    if (!given.has(key)) undoLog?.push(() => given.delete(key))
    this.#attached.set(owner, given.add(key))
  }

  /** Yields the owner's current keys lazily, because the list can be huge. May yield duplicates. */
  *of(owner: string): Iterable<string> {
    for (const keys of [this.#view.owned?.(owner) ?? [], this.#attached.get(owner) ?? []]) {
      for (const key of keys) if (this.#ownerOf(key) === owner) yield key
    }
  }

  /**
   * Returns up to `limit` of the owner's keys, in key order. Includes only keys that are greater than `after` and pass
   * the `isShown` filter.
   */
  page(owner: string, { after, limit }: OwnedPage, isShown: (key: string) => boolean): readonly string[] {
    const belongs = (key: string) => this.#ownerOf(key) === owner && compareKeys(key, after) > 0 && isShown(key)
    const found = new Set<string>()
    for (const key of this.#view.owned?.(owner, after) ?? []) {
      if (found.size >= limit) break
      if (belongs(key)) found.add(key)
    }
    for (const key of this.#attached.get(owner) ?? []) if (belongs(key)) found.add(key)
    return [...found].sort(compareKeys).slice(0, limit)
  }

  /**
   * Whether `owner` owns a key that matches none of `prefixes`.
   *
   * Reading every owned key could be too slow, so once a key matches a prefix, we seek past all other keys with that
   * prefix. `onSeek` lets the caller charge the program for each seek.
   */
  hasKeyOutside(owner: string, prefixes: readonly string[], onSeek: () => void): boolean {
    const prefixOf = (key: string) => prefixes.find((prefix) => key.startsWith(prefix))
    for (const key of this.#attached.get(owner) ?? []) {
      if (prefixOf(key) === undefined && this.#ownerOf(key) === owner) return true
    }
    for (let next: string | null = prefixes.includes('') ? null : ''; next !== null; ) {
      onSeek()
      const keys: Iterable<string> = this.#view.owned?.(owner, next) ?? []
      next = null
      for (const key of keys) {
        const prefix = prefixOf(key)
        if (prefix !== undefined) {
          next = endOfScan(prefix, '')
          break
        }
        if (this.#ownerOf(key) === owner) return true
      }
    }
    return false
  }
}

const DURATION_PATTERN = /^\d+(ms|s|m|h|d)?$/

/** Returns false only if `owner` owns no key with the prefix. */
export function mayOwnUnder(view: ProgramView, owner: string, prefix: string): boolean {
  const [first] = (prefixProblem(prefix) === undefined && view.owned?.(owner, prefix)) || []
  return first?.startsWith(prefix) === true
}
