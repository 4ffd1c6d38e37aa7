import type { Block, Expression } from '../../ast.ts'
import { flatten, type TreeNode } from '../../walk.ts'
import { lostChanges } from './copies.ts'
import { durations } from './durations.ts'
import { keys } from './keys.ts'
import { operators } from './operators.ts'
import { placeholders } from './placeholders.ts'
import type { Check, Context, ModuleScope } from './rule.ts'
import { statements, unreachable } from './statements.ts'

/**
 * Looks for valid code that is probably a mistake. A warning prevents a module from being deployed, so lint rules must
 * not flag intentional code.
 */
export function lint(body: Block, scope: ModuleScope | undefined): readonly Check[] {
  const nodes = flatten(body)
  const checks: Check[] = []
  const context: Context = {
    scope,
    ...collectVariables(nodes, scope),
    suspect: (at, describe) => checks.push((source) => source.report(at, describe(source.literals, source))),
  }
  for (const node of nodes) for (const rule of NODE_RULES) rule(node, context)
  unreachable(body, context)
  lostChanges(body, context)
  return [...checks, ...placeholders(nodes, context)]
}

const NODE_RULES = [statements, keys, operators, durations]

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
    if (node.type === 'path' && node.target.type === 'variable') containers.add(node.target.name)
    if (node.type === 'for' || node.type === 'comprehension') {
      for (const name of node.names) assign(name, null)
      if (node.each.type === 'variable') containers.add(node.each.name)
    }
  }
  return { variables, containers }
}
