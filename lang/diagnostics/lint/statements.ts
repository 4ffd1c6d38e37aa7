import type { Block } from '../../ast.ts'
import type { TreeNode } from '../../walk.ts'
import type { Context } from './rule.ts'

/** Finds statements that never run, have no effect, or always fail. */
export function statements(node: TreeNode, context: Context): void {
  if (node.type === 'for') unreachable(node.body, context)
  if (node.type === 'try') for (const block of [node.body, node.handler]) unreachable(block, context)
  if (node.type === 'if') {
    for (const { body } of node.branches) unreachable(body, context)
    unreachable(node.otherwise, context)
  }
  if (context.scope === undefined) return
  if (node.type === 'getStatement') {
    context.suspect(node.at, () => 'a get statement has no effect in a module; assign or return the value')
  }
}

/** Reports the first unreachable statement after a `return`, `abort`, `break` or `continue`. */
export function unreachable(block: Block, context: Context): void {
  const index = block.findIndex(({ type }) => JUMPS.has(type))
  const jump = block[index]
  const next = block[index + 1]
  // Do not report a `get` statement. Even an unreachable one has an effect: its key appears in the program's result.
  if (jump === undefined || next === undefined || next.type === 'getStatement') return
  context.suspect(next.at, () => `this never runs, because it comes after ${jump.type}`)
}

const JUMPS: ReadonlySet<string> = new Set(['return', 'abort', 'break', 'continue'])
