import type { Expression, Statement, Step } from './ast.ts'

export type TreeNode = Statement | Expression

/** The given nodes and all their descendants, parents first. */
export function flatten(nodes: readonly (TreeNode | null)[], into: TreeNode[] = []): readonly TreeNode[] {
  for (const node of nodes) {
    if (node === null) continue
    into.push(node)
    flatten(childrenOf(node), into)
  }
  return into
}

/** The variables that assignments, `for` and `catch` set. */
export function assignedNames(body: readonly Statement[]): ReadonlySet<string> {
  return new Set(
    flatten(body).flatMap((node) =>
      node.type === 'for' ? node.names : node.type === 'assignment' || node.type === 'try' ? [node.name] : [],
    ),
  )
}

/** The statements and expressions directly inside a node, with null for omitted clauses. */
export function childrenOf(node: TreeNode): readonly (TreeNode | null)[] {
  switch (node.type) {
    case 'break':
    case 'continue':
    case 'constant':
    case 'literal':
    case 'variable':
    case 'parameter':
      return []
    case 'getStatement':
      return [node.get]
    case 'callStatement':
      return [node.call]
    case 'put':
      return [node.key, node.value, node.ttl]
    case 'assignment':
      return [...indexesOf(node.steps), node.value]
    case 'if':
      return [...node.branches.flatMap(({ condition, body }) => [condition, ...body]), ...node.otherwise]
    case 'for':
      return [node.each, ...node.body]
    case 'try':
      return [...node.body, ...node.handler]
    case 'return':
    case 'abort':
      return [node.value]
    case 'delete':
    case 'get':
    case 'exists':
    case 'version':
    case 'revision':
    case 'expires':
      return [node.key]
    case 'scan':
      return [node.prefix, node.from, node.to, node.after, node.offset ?? null, node.limit]
    case 'template':
      return node.values
    case 'list':
      return node.items
    case 'comprehension':
      return [node.item, node.each, node.condition]
    case 'map':
      return node.entries.flatMap(({ key, value }) => [key, value])
    case 'call':
      return node.args
    case 'unary':
      return [node.operand]
    case 'conditional':
      return [...node.choices.flatMap(({ condition, value }) => [condition, value]), node.otherwise]
    case 'logic':
      return node.operands
    case 'comparison':
      return [node.left, node.right]
    case 'sum':
    case 'product':
      return [node.first, ...node.terms.map(({ operand }) => operand)]
    case 'path':
      return [node.target, ...indexesOf(node.steps)]
  }
}

function indexesOf(steps: readonly Step[]): readonly (Expression | null)[] {
  return steps.map((step) => (step.type === 'index' ? step.index : null))
}
