import type { CallExpression, Expression, Field } from '../ast.ts'
import { abbreviate } from '../diagnostics/abbreviate.ts'
import type { CheckedProgram } from '../module/check.ts'
import { childrenOf, flatten } from '../walk.ts'
import type { Operations } from './operations.ts'
import type { Relations } from './relations.ts'

/** Names that say nothing about what they identify. */
export const GENERIC = /^(.?|id|name|number|code|key)$/

/**
 * Finds key parts that are in the wrong order, in calls of keys, indexes and programs that take such parts. Most parts are
 * strings, so only their names can reveal the mistake.
 */
export class PartOrder {
  readonly #relations: Relations
  /** Each argument in the module, as `callee position stem`. */
  readonly #passed = new Set<string>()
  readonly #partStems = new Set<string>()

  constructor(programs: readonly CheckedProgram[], relations: Relations) {
    this.#relations = relations
    for (const { call } of programs.flatMap(callsIn))
      for (const [index, arg] of call.args.entries()) this.#passed.add(`${call.name} ${index} ${stemOf(arg)}`)
    for (const key of programs[0]?.keys.values() ?? [])
      for (const { name } of key.parameters) this.#partStems.add(stem(name === 'id' ? key.name : name))
  }

  check(program: CheckedProgram, operations: Operations): void {
    const calls = callsIn(program)
    const uses = new Set(calls.map(({ call, use }) => `${use} ${call.args.map(stemOf)}`))
    for (const { call, use } of calls) {
      const parts = program.keys.get(call.name)?.parameters ?? program.indexes.get(call.name)?.columns
      const parameters = parts ?? program.callees.get(call.name)?.declaration.parameters ?? []
      const stems = call.args.map(stemOf)
      this.#relations.spend(stems.length * parameters.length)
      for (const [index, arg] of call.args.entries()) {
        const home = this.#homeOf(call.name, parameters, stems, index)
        if (home === undefined || (parts === undefined && home >= stems.length)) continue
        // Doing the same in both directions is intended, as in `put friend(a, b) true; put friend(b, a) true;`.
        const mirrored = stems.map((each, at) => (at === index ? stems[home] : at === home ? stems[index] : each))
        if (home < stems.length && uses.has(`${use} ${mirrored}`)) break
        const [found, expected] = [home, index].map((at) => abbreviate(parameters[at]?.name ?? ''))
        if (!call.args.some(({ at }) => operations.findings.has(at)))
          operations.report(
            arg.at,
            `this looks like ${found}, but ${call.name} takes ${expected} here; check the order of the arguments`,
            'argument-order',
          )
      }
    }
  }

  /** The position at which the argument at `index` seems to belong, if it is elsewhere. */
  #homeOf(callee: string, parameters: readonly Field[], stems: readonly string[], index: number): number | undefined {
    const isNamed = (text: string, at: number) => {
      const name = stem(parameters[at]?.name ?? '')
      return text === name || (name === 'id' && text === stem(callee))
    }
    const own = stems[index] ?? ''
    const home = parameters.findIndex((_, at) => isNamed(own, at))
    if (home === -1 || isNamed(own, index) || GENERIC.test(own) || !this.#partStems.has(own)) return undefined
    const other = stems[home]
    if (other === undefined) return home
    if (other === own) return undefined
    // One name is not enough: `follower(user, follower)` may well be called as `follower(target, user)`.
    const isGeneric = GENERIC.test(other) || GENERIC.test(stem(parameters[index]?.name ?? ''))
    return isGeneric || isNamed(other, index) || this.#passed.has(`${callee} ${index} ${other}`) ? home : undefined
  }
}

/** A program's calls. `use` names the callee and the operation that takes the result. */
function callsIn({ declaration }: CheckedProgram): readonly { readonly call: CallExpression; readonly use: string }[] {
  return flatten(declaration.body).flatMap((parent) =>
    childrenOf(parent).flatMap((call) => (call?.type === 'call' ? [{ call, use: `${parent.type} ${call.name}` }] : [])),
  )
}

/** Returns `event` for `event`, `eventId`, `event.id`, `seat.event` and `lower(event)`. */
function stemOf(node: Expression): string {
  if (node.type === 'call' && node.args.length === 1 && node.args[0]) return stemOf(node.args[0])
  if (node.type !== 'path') return node.type === 'variable' ? stem(node.name) : ''
  const names = [stemOf(node.target), ...node.steps.map((step) => (step.type === 'member' ? stem(step.name) : ''))]
  return names.findLast((name) => name !== 'id') ?? ''
}

/** Returns `event` for `Event`, `eventId` and `event_id`. */
export function stem(name: string): string {
  return name.replace(/(Id|ID|_id)$/, '').toLowerCase()
}
