import type { Expression } from '../ast.ts'
import { parseTime } from '../builtins/time-text.ts'
import { zoneProblem } from '../builtins/time-zones.ts'
import { hasZone } from '../builtins/weights.ts'
import { alternativesOf } from '../diagnostics/lint/durations.ts'
import type { Finding } from '../diagnostics/rules.ts'
import type { Value } from '../value.ts'
import { childrenOf, flatten, type TreeNode } from '../walk.ts'
import type { CheckedProgram } from './check.ts'
import type { ModuleSource } from './source.ts'

/** Finds unknown zones, invalid times and misplaced durations among the literal arguments of calendar functions. */
export function checkCalendarArguments(
  { declaration, callees, keys, indexes }: CheckedProgram,
  literals: readonly Value[],
  source: ModuleSource,
): readonly Finding[] {
  const findings: Finding[] = []
  const check = (argument: Expression | undefined, problemOf: (node: Expression) => unknown) => {
    if (argument) {
      for (const node of alternativesOf(argument)) {
        const sentence = problemOf(node)
        if (typeof sentence === 'string') findings.push({ at: node.at, rule: 'calendar-argument', sentence })
      }
    }
  }
  const ifText = (problemOf: (text: string) => unknown) => (node: Expression) => {
    const value = node.type === 'literal' && literals[node.slot]
    return typeof value === 'string' && problemOf(value)
  }
  // A division, as in `elapsed / 1d`, turns a duration into a count.
  const isDuration = (node: TreeNode | null): boolean => {
    if (node?.type === 'literal') return /^\d[\d_]*[a-z]+$/.test(source.textOf(node.writtenAt ?? node.at))
    if (node?.type === 'product' && node.terms.some(({ operator }) => operator === '/')) return false
    return node !== null && ['unary', 'sum', 'product'].includes(node.type) && childrenOf(node).some(isDuration)
  }
  for (const { name, args } of flatten(declaration.body).filter((node) => node.type === 'call')) {
    if (callees.has(name) || keys.has(name) || indexes.has(name)) continue
    if (hasZone(name, args.length)) check(args.at(-1), ifText(zoneProblem))
    if (name === 'time')
      check(
        args[0],
        ifText((text) => parseTime(text, args.length > 1)),
      )
    if (name === 'addDays' || name === 'addMonths')
      check(args[1], (count) => isDuration(count) && `${name} takes a count, not a duration; remove the unit`)
  }
  return findings
}
