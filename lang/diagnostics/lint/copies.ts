import type { Block, Expression, Step, Type } from '../../ast.ts'
import type { Value } from '../../value.ts'
import { childrenOf, flatten } from '../../walk.ts'
import { abbreviate } from '../abbreviate.ts'
import { keyCodeOf } from './code-of.ts'
import { type Change, DataFlow, type Use } from './data-flow.ts'
import type { Context, ModuleScope } from './rule.ts'

/**
 * Finds changes that are lost because they modify a copy. For example, `u = get k; u.n += 1;` has no effect on the
 * store without a `put`.
 */
export function lostChanges(body: Block, { scope, variables, suspect }: Context): void {
  if (variables.size === 0) return
  const flow = new DataFlow(body, scope)
  const isNeverStored = scope?.keys.size ? neverStored(body, scope) : undefined
  const reported = new Set<string>()
  for (const change of flow.changes.toReversed()) {
    const { name, steps, at } = change.assignment
    if (reported.has(name)) continue
    const uses = flow.uses.get(name) ?? []
    // The final increment of a counter (`n = 0; … n += 1`) often goes unused. That is harmless, so warn only if the
    // counter is never read at all.
    if (steps.length === 0 && uses.length > 0 && sourceOf(change)?.type === 'literal') continue
    const observes = ({ from, to }: Use) => from < at && at <= to
    if (!uses.some(observes)) {
      suspect(at, (literals) => `this change is lost, because ${explainLoss(change, scope, literals)}`)
      reported.add(name)
    } else if (
      (scope ? isUpdateOfDeclaredValue(change, scope) : isUpdateOfStoredField(change)) &&
      uses.every((use) => !observes(use) || isReturned(use))
    ) {
      suspect(
        at,
        (literals) =>
          `this change is returned but not stored, because ${explainLoss(change, scope, literals)}, or return merge(${abbreviate(name)}, {...}) to change only the result`,
      )
      reported.add(name)
    } else if (isNeverStored?.(change)) {
      suspect(
        at,
        () =>
          `this change is never stored, because ${abbreviate(name)} is a copy; store it with put, or keep the new value in a variable`,
      )
      reported.add(name)
    }
  }
}

/** Returns a test for a change to a stored record, after which the program writes other keys but not the record. */
function neverStored(body: Block, { declaration, programs, keys, indexes }: ModuleScope): (change: Change) => boolean {
  const typeAt = (key: Expression) =>
    key.type === 'call' ? (keys.get(key.name) ?? indexes.get(key.name)?.key)?.value : undefined
  const storedTypes = new Set(Array.from(keys.values(), ({ value }) => value))
  // The last token that may store each variable and each type. `undefined` stands for a key of unknown type.
  const lastStore = new Map<string | Type | undefined, number>()
  // Assigning a field after testing it for null only supplies a default.
  const defaulted = new Set<string | undefined>()
  let lastWrite = -1
  for (const node of flatten(body)) {
    if (node.type === 'put' || node.type === 'delete') lastWrite = node.at
    if (node.type === 'put' || node.type === 'delete')
      lastStore.set(typeAt(node.key.type === 'scan' ? node.key.prefix : node.key), node.at)
    const tested =
      node.type === 'logic' && node.operator === '??'
        ? node.operands[0]
        : node.type === 'comparison' && node.operator === '==' && node.right.type === 'constant'
          ? node.left
          : undefined
    if (tested?.type === 'path') defaulted.add(fieldOf(tested.steps))
    if (node.type === 'path' || (node.type === 'return' && declaration.isExported)) continue
    for (const child of childrenOf(node)) {
      const passed = node.type === 'call' && programs.has(node.name) && child?.type === 'path' ? child.target : child
      if (passed?.type === 'variable') lastStore.set(passed.name, passed.at)
    }
  }
  return (change) => {
    const { name, steps, at } = change.assignment
    if (steps.length === 0 || change.isRepeated || lastWrite < at || defaulted.has(fieldOf(steps))) return false
    const source = sourceOf(change)
    const type =
      source?.type === 'get' ? typeAt(source.key) : source?.type === 'call' && programs.get(source.name)?.result
    return !!type && storedTypes.has(type) && [name, type, undefined].every((each) => (lastStore.get(each) ?? -1) < at)
  }
}

function explainLoss(change: Change, scope: ModuleScope | undefined, literals: readonly Value[]): string {
  const { origin, assignment } = change
  const name = abbreviate(assignment.name)
  const source = sourceOf(change)
  if (origin?.type === 'for') {
    const isEntry = origin.each.type === 'scan' && !origin.each.yields && origin.names[1] === assignment.name
    const advice = isEntry
      ? `add put ${abbreviate(origin.names[0])} ${name} after it`
      : 'collect the changed elements in a new list or map'
    return `the loop variable ${name} is a copy; ${advice}`
  }
  const index = source?.type === 'get' && source.key.type === 'call' && scope?.indexes.get(source.key.name)
  if (index) return `${name} is a copy; add put ${index.key.name}(…) ${name} after it`
  if (source?.type === 'get') return `${name} is a copy; add put ${keyCodeOf(source.key, literals)} ${name} after it`
  if (source?.type === 'path' || source?.type === 'variable')
    return `${name} is a copy; change the original, or assign ${name} back to it`
  if (origin === undefined && scope?.declaration.parameters.some((parameter) => parameter.name === assignment.name)) {
    return `the parameter ${name} is a copy of the argument; store or return it`
  }
  if (scope && isUpdateOfDeclaredValue(change, scope)) return `${name} is a copy; store it with put`
  return `${name} is not used afterwards; store or return it`
}

/** Returns the expression that the modified variable was last assigned from, ignoring any `?? default` suffix. */
function sourceOf({ origin }: Change): Expression | undefined {
  if (origin?.type !== 'assignment') return undefined
  return origin.value.type === 'logic' ? origin.value.operands[0] : origin.value
}

/**
 * Whether the author probably meant to update a stored value, as in `u = get k; u.n += 1`. Plain assignments such as
 * `u.n = 1` do not count, because they often just build a return value.
 */
function isUpdateOfStoredField(change: Change): boolean {
  const { name, steps, operator, value } = change.assignment
  if (steps.length === 0 || change.isRepeated || sourceOf(change)?.type !== 'get') return false
  if (operator !== '=') return true
  // Also recognize the long form, `u.n = u.n + 1`.
  const first = value.type === 'sum' ? value.first : undefined
  if (first?.type !== 'path' || first.target.type !== 'variable' || first.target.name !== name) return false
  return fieldOf(steps) !== undefined && fieldOf(steps) === fieldOf(first.steps)
}

/** Whether an exported program in a module with keys changes a stored record. A helper's caller may store it. */
function isUpdateOfDeclaredValue(change: Change, { declaration, programs, keys }: ModuleScope): boolean {
  if (!declaration.isExported || change.assignment.steps.length === 0 || change.isRepeated) return false
  const source = sourceOf(change)
  if (source?.type === 'get') return keys.size > 0
  const result = source?.type === 'call' ? programs.get(source.name)?.result : undefined
  return [...keys.values()].some(({ value }) => value === result)
}

/** Returns the field path, such as `a.b` for `u.a.b`, or undefined if any step is an index. */
function fieldOf(steps: readonly Step[]): string | undefined {
  return steps.every((step) => step.type === 'member') ? steps.map(({ name }) => name).join('.') : undefined
}

/** Whether the statement simply returns the variable or one of its fields, as in `return u` or `return u.n`. */
function isReturned({ statement }: Use): boolean {
  if (statement.type !== 'return') return false
  const { value } = statement
  const isField = value?.type === 'path' && fieldOf(value.steps) !== undefined
  return (isField ? value.target : value)?.type === 'variable'
}
