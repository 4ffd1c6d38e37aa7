import type { Block, Expression } from '../../ast.ts'
import { flatten, type TreeNode } from '../../walk.ts'
import type { Rule } from '../rules.ts'
import { lostChanges } from './copies.ts'
import { durations } from './durations.ts'
import { keys } from './keys.ts'
import { operators } from './operators.ts'
import { placeholders } from './placeholders.ts'
import type { Check, Context, ModuleScope } from './rule.ts'
import { statements, unreachable } from './statements.ts'

/**
 * Looks for valid code that is probably a mistake. A warning prevents a module from being deployed, so lint rules must
 * not flag intentional code. A new check for modules belongs in the type checker, which dates its findings.
 */
export function lint(body: Block, scope: ModuleScope | undefined): readonly Check[] {
  const nodes = flatten(body)
  const checks: Check[] = []
  const variables = collectVariables(nodes, scope)
  const contextOf = (rule: Rule): Context => ({
    scope,
    ...variables,
    suspect: (at, describe) => checks.push((source) => source.report(at, describe(source.literals, source), rule)),
  })
  const rules = NODE_RULES.map(([examine, rule]) => [examine, contextOf(rule)] as const)
  for (const node of nodes) for (const [examine, context] of rules) examine(node, context)
  unreachable(body, contextOf('no-effect'))
  lostChanges(body, contextOf('lost-change'))
  return [...checks, ...placeholders(nodes, contextOf('template-syntax'))]
}

const NODE_RULES = [
  [statements, 'no-effect'],
  [keys, 'key-text'],
  [operators, 'operator-misuse'],
  [durations, 'duration-unit'],
] as const

function collectVariables(
  nodes: readonly TreeNode[],
  scope: ModuleScope | undefined,
): Pick<Context, 'variables' | 'containers'> {
  const variables = new Map<string, (Expression | null)[]>()
  const containers = new Set<string>()
  const assign = (name: string, value: Expression | null): void => {
    const values = variables.get(name) ?? []
    values.push(value)
    variables.set(name, values)
  }
  for (const { name } of scope?.declaration.parameters ?? []) assign(name, null)
  for (const node of nodes) {
    if (node.type === 'assignment')
      assign(node.name, node.operator === '=' && node.steps.length === 0 ? node.value : null)
    if (node.type === 'try') assign(node.name, null)
    if (node.type === 'path' && node.target.type === 'variable') containers.add(node.target.name)
    if (node.type === 'for' || node.type === 'comprehension') {
      for (const name of node.names) assign(name, null)
      if (node.each.type === 'variable') containers.add(node.each.name)
    }
  }
  return { variables, containers }
}
