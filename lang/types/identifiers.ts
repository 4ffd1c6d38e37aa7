import type { DeclaredKey, Expression, Put, Type } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import type { Finding } from '../diagnostics/rules.ts'
import type { CheckedProgram } from '../module/check.ts'
import { flatten } from '../walk.ts'
import type { Expressions } from './expressions.ts'
import { caseOf } from './inferred.ts'
import type { Operations } from './operations.ts'
import { GENERIC, stem } from './part-order.ts'

/**
 * Finds one identifier in the place of another, as in `order(customerId)`. Different names often mean the same thing,
 * as in `user(authorId)`, so both names must identify something in the store, and a key or record must contain both.
 * In a `put`, it is enough that the stored record identifies itself by the expected name.
 */
export class Identifiers {
  readonly #names = new Set<string>()
  /** What the field `id` of each stored record stands for. */
  readonly #ids = new Map<Type | undefined, string>()
  /** For each key, the names of its parts and of its value's fields. */
  readonly #groups: ReadonlySet<string>[] = []
  readonly #suspects: { readonly at: number; readonly found: string; readonly expected: string }[] = []

  constructor(keys: readonly DeclaredKey[]) {
    for (const key of keys) {
      const parts = partsOf(key)
      const { value } = key
      const fields = value.kind === 'record' ? value.fields.map(({ name }) => stem(name)) : []
      const last = parts.at(-1) ?? ''
      const isId = fields.includes('id') && [key.name, value.name ?? ''].map(stem).includes(last)
      const isUniqueIndex = value.kind === 'string' && stem(key.name).endsWith(last)
      if (isId && !this.#ids.has(value)) this.#ids.set(value, last)
      if (!GENERIC.test(last) && (isId || (parts.length === 1 && (fields[0] === last || isUniqueIndex))))
        this.#names.add(last)
      this.#groups.push(new Set([...parts, ...fields]))
    }
  }

  /** Examines the arguments and fields in a program whose types have been inferred. */
  collect({ declaration, keys, callees }: CheckedProgram, expressions: Expressions, operations: Operations): void {
    const ownIds = new Map<Expression, string>()
    const compare = (node: Expression, expected = '') => {
      const found = this.#nameOf(node, expressions)
      if (found === expected || !this.#names.has(found) || !this.#names.has(expected)) return
      operations.relations.spend(this.#groups.length)
      if (ownIds.get(node) === expected || this.#groups.some((group) => group.has(found) && group.has(expected)))
        this.#suspects.push({ at: node.at, found, expected })
    }
    for (const node of flatten(declaration.body)) {
      const lastPart = node.type === 'put' && node.key.type === 'call' && node.key.args.at(-1)
      if (lastPart) ownIds.set(lastPart, this.#storedId(node, expressions))
      if (node.type === 'map')
        for (const { key, value } of node.entries) if (key.type === 'constant') compare(value, stem(String(key.value)))
      if (node.type !== 'call' || node.args.some(({ at }) => operations.findings.has(at))) continue
      const key = keys.get(node.name)
      const names = key ? partsOf(key) : callees.get(node.name)?.declaration.parameters.map(({ name }) => stem(name))
      for (const [index, arg] of node.args.entries()) compare(arg, names?.[index])
    }
  }

  /** A module that repeats a substitution is assumed to use one value for both identifiers. */
  findings(): readonly Finding[] {
    const seen = new Set<string>()
    const repeated = new Set<string>()
    for (const { found, expected } of this.#suspects) {
      if (seen.has(`${found} ${expected}`)) repeated.add(`${found} ${expected}`).add(`${expected} ${found}`)
      seen.add(`${found} ${expected}`)
    }
    return this.#suspects
      .filter(({ found, expected }) => !repeated.has(`${found} ${expected}`))
      .map(({ at, found, expected }) => ({
        at,
        rule: 'wrong-identifier',
        sentence: `this looks like the ${abbreviate(found)}, but the ${abbreviate(expected)} is expected here`,
      }))
  }

  /** Returns `order` for `put k {id: orderId}`. */
  #storedId({ value }: Put, expressions: Expressions): string {
    const id = value.type === 'map' && value.entries.find(({ key }) => key.type === 'constant' && key.value === 'id')
    return id ? this.#nameOf(id.value, expressions) : ''
  }

  #nameOf(node: Expression, expressions: Expressions): string {
    if (node.type !== 'path') return node.type === 'variable' ? stem(node.name) : ''
    const last = node.steps.at(-1)
    const name = last?.type === 'member' ? stem(last.name) : ''
    if (name !== 'id' || node.steps.length > 1) return name
    return this.#ids.get(caseOf(expressions.typeOf(node.target), 'map')?.declared) ?? ''
  }
}

function partsOf({ name: key, parameters }: DeclaredKey): readonly string[] {
  return parameters.map(({ name }) => stem(name === 'id' ? key : name))
}
