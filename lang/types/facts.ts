import type { DeclaredKey, Expression, Step } from '../ast.ts'
import { memoize } from '../lru.ts'
import type { CheckedProgram } from '../module/check.ts'
import { isKeep } from '../runtime/ttl.ts'
import type { Value } from '../value.ts'
import { flatten } from '../walk.ts'
import { ANY, BOOL, type Inferred, NOT_NULL } from './inferred.ts'
import type { Relations } from './relations.ts'
import type { Scope } from './scope.ts'

/** A variable, or a part of one such as `stock[item.sku]`. */
export interface Place {
  /** Identifies the place in a `Scope`. */
  readonly key: string
  /** The variable's name, followed by each step. A step with a constant key begins with a dot. */
  readonly path: readonly string[]
  /** The variables that the path's indexes read, such as `item` in `stock[item.sku]`. */
  readonly inputs: readonly string[]
}

/** A write to the store. `delete NAME` affects one declaration, and `delete ?` the keys that any deletion may remove. */
export type Write = 'put' | 'delete' | `delete ${string}`

/** Longer paths are not narrowed. */
const PATH_LENGTH_MAX = 8

/**
 * Keeps facts about the parts of variables valid. A fact lists the kinds and strings that a part can have, for example
 * after `if user.email != null`. An assignment that may affect the part weakens the fact.
 */
export class Facts {
  readonly #relations: Relations
  readonly #literals: readonly Value[]
  /** The places with facts that mention each variable. */
  readonly #dependents = new Map<string, Map<string, Place>>()
  /** The conditions that were assigned to variables, as in `isNew = user == null`. */
  readonly #conditions = new Map<string, Expression>()
  readonly #describe = memoize((index: Expression) => {
    const nodes = flatten([index])
    this.#relations.spend(4 * nodes.length)
    const text = JSON.stringify(index, (name, value) =>
      name === 'at' ? undefined : name === 'slot' ? String(this.#literals[value]) : value,
    )
    const inputs = nodes.flatMap((node) => (node.type === 'variable' ? [node.name] : []))
    const readsStore = nodes.some((node) => 'key' in node || (node.type === 'call' && node.name === 'entry'))
    return { text, inputs: readsStore ? [...inputs, 'put'] : inputs }
  })

  /** The writes that can remove a key, besides the deletion of an unknown key. */
  readonly #deletionsOf: (key: Expression) => readonly Write[]

  constructor(relations: Relations, literals: readonly Value[], deletionsOf: (key: Expression) => readonly Write[]) {
    this.#deletionsOf = deletionsOf
    this.#relations = relations
    this.#literals = literals
  }

  variable(name: string): Place {
    return { key: name, path: [name], inputs: [] }
  }

  placeOf(node: Expression): Place | undefined {
    if (node.type === 'variable') return this.variable(node.name)
    return node.type === 'path' ? node.steps.reduce(this.inside, this.placeOf(node.target)) : undefined
  }

  /**
   * The place for the fact that a key exists, or that it expires. Such a fact belongs to an imaginary variable, which
   * is named after the statement that can make the fact false.
   */
  stored(key: Expression, property: 'exists' | 'expires' = 'exists'): Place | undefined {
    const variable = this.variable(property === 'exists' ? 'delete' : 'put')
    return this.inside({ ...variable, inputs: this.#deletionsOf(key) }, { type: 'index', index: key, at: key.at })
  }

  /** Forgets the facts about the store that a write can make false. */
  written(statement: Write, scope: Scope): void {
    for (const name of new Set(['put', statement])) this.assigned(name, [], ANY, scope)
  }

  readonly inside = (place: Place | undefined, step: Step): Place | undefined => {
    if (place === undefined || place.path.length === PATH_LENGTH_MAX) return undefined
    const constant =
      step.type === 'member' ? step.name : step.index.type === 'literal' ? this.#literals[step.index.slot] : undefined
    const { text, inputs } =
      step.type === 'index' && constant === undefined
        ? this.#describe(step.index)
        : { text: `.${constant}`, inputs: [] }
    this.#relations.spend(1 + ((place.key.length + text.length) >> 4))
    const path = [...place.path, text]
    return { key: JSON.stringify(path), path, inputs: [...place.inputs, ...inputs] }
  }

  /** Applies what is known about a place, and about the tag of the union in it, to the place's type. */
  refine(type: Inferred, place: Place | undefined, scope: Scope): Inferred {
    if (place === undefined) return type
    const known = place.path.length > 1 ? this.#relations.restrict(type, scope.get(place.key)) : type
    return this.#relations.narrowed(known, (name) => {
      const tag = this.inside(place, { type: 'member', name, at: 0 })
      return tag === undefined ? ANY : scope.get(tag.key)
    })
  }

  /** Records that a place can only have the kinds and strings in `allowed`. */
  narrow(place: Place | undefined, allowed: Inferred, scope: Scope): void {
    if (place === undefined || allowed === ANY) return
    const { key, path, inputs } = place
    const known = scope.get(key)
    scope.set(key, path.length > 1 && known === ANY ? allowed : this.#relations.restrict(known, allowed))
    if (path.length > 1) {
      for (const name of [...path.slice(0, 1), ...inputs])
        this.#dependents.set(name, (this.#dependents.get(name) ?? new Map()).set(key, place))
    }
  }

  /** Updates the facts after `value` was assigned to a variable, or to the part that `steps` lead to. */
  assigned(name: string, steps: readonly Step[], value: Inferred, scope: Scope): void {
    const variable: Place | undefined = this.variable(name)
    const target = steps.reduce(this.inside, variable) ?? variable
    for (const { key, path, inputs } of this.#dependents.get(name)?.values() ?? []) {
      this.#relations.spend(1)
      const isApart = path.some(
        (step, index) => step[0] === '.' && target.path[index]?.[0] === '.' && target.path[index] !== step,
      )
      if (scope.get(key) === ANY || (isApart && !inputs.includes(name))) continue
      const isForgotten = inputs.includes(name) || key === target.key || path.length > target.path.length
      scope.set(
        key,
        isForgotten ? ANY : this.#relations.join(scope.get(key), path.length < target.path.length ? NOT_NULL : value),
      )
    }
    let place: Place | undefined = variable
    for (const step of steps) {
      place = this.inside(place, step)
      // A value of type `any` gets the benefit of the doubt.
      if (!place?.inputs.includes(name))
        this.narrow(place, step === steps.at(-1) && value !== ANY ? value : NOT_NULL, scope)
    }
  }

  /** Remembers that a variable holds the result of a condition or `get`, until any of their variables changes. */
  assignedCondition(name: string, condition: Expression, scope: Scope): void {
    const { inputs } = this.#describe(condition)
    if (inputs.includes(name)) return
    this.#conditions.set(name, condition)
    this.narrow({ key: `[${condition.at}]`, path: [name, ''], inputs }, BOOL, scope)
  }

  conditionIn(name: string, scope: Scope): Expression | undefined {
    const condition = this.#conditions.get(name)
    return condition && scope.get(`[${condition.at}]`) !== ANY ? condition : undefined
  }
}

/** The declarations that a module may write with an owner. Deleting any other key may delete their keys too. */
export function ownedKeys(programs: readonly CheckedProgram[], literals: readonly Value[]): ReadonlySet<DeclaredKey> {
  const owned = new Set<DeclaredKey>()
  for (const { declaration, keys } of programs)
    for (const node of flatten(declaration.body)) {
      if (node.type !== 'put' || node.ttl === null || isKeep(node.ttl) || node.ttl.type === 'product') continue
      if (node.ttl.type === 'literal' && typeof literals[node.ttl.slot] !== 'string') continue
      const key = node.key.type === 'call' && keys.get(node.key.name)
      if (!key) return new Set(keys.values())
      owned.add(key)
    }
  return owned
}
