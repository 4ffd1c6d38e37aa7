import { ANY, type Inferred, NULL } from './inferred.ts'
import type { Relations } from './relations.ts'

/** What one path through the code adds to a scope, or null if no run can take that path. */
export type Changes = ReadonlyMap<string, Inferred> | null

export const NO_CHANGES: Changes = new Map()

/**
 * What is known at one point in a program: the types of variables, and facts about expressions such as `user.email`. A
 * fact's key begins with `[`. Each branch gets a nested scope, so its cost depends only on what it changes.
 */
export class Scope {
  readonly #relations: Relations
  readonly #parent: Scope | undefined
  readonly #own = new Map<string, Inferred>()
  isReachable: boolean

  constructor(relations: Relations, parent?: Scope) {
    this.#relations = relations
    this.#parent = parent
    this.isReachable = parent?.isReachable ?? true
  }

  get(key: string): Inferred {
    return this.#own.get(key) ?? this.#parent?.get(key) ?? (key.startsWith('[') ? ANY : NULL)
  }

  set(key: string, type: Inferred): void {
    this.#relations.spend(1)
    this.#own.set(key, type)
  }

  apply(changes: Changes): this {
    this.isReachable &&= changes !== null
    for (const [key, type] of changes ?? []) this.set(key, type)
    return this
  }

  branch(changes = NO_CHANGES): Scope {
    return new Scope(this.#relations, this).apply(changes)
  }

  /** Returns everything that has changed since the enclosing scope `base`. */
  since(base: Scope): Changes {
    if (!this.isReachable) return null
    const changes = new Map<string, Inferred>()
    for (let scope: Scope | undefined = this; scope !== undefined && scope !== base; scope = scope.#parent) {
      this.#relations.spend(1 + scope.#own.size)
      for (const [key, type] of scope.#own) if (!changes.has(key)) changes.set(key, type)
    }
    return changes
  }

  /** Returns what is known after a run has taken one of several paths from this scope. */
  either(paths: readonly Changes[]): Changes {
    const possible = paths.filter((changes) => changes !== null)
    if (possible.length < 2) return possible[0] ?? null
    const found = new Map<string, Inferred[]>()
    for (const [key, type] of possible.flatMap((changes) => [...changes])) {
      if (found.get(key)?.push(type) === undefined) found.set(key, [type])
    }
    const joined = new Map<string, Inferred>()
    for (const [key, types] of found)
      joined.set(key, this.#relations.joinAll(types.length < possible.length ? [this.get(key), ...types] : types))
    return joined
  }
}
