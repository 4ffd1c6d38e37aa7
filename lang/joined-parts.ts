import type { Block, Expression, MapEntry, Statement } from './ast.ts'
import type { Part } from './parts.ts'
import { LITERAL_MARKS } from './shape-writer.ts'

/** The tree of a part. */
export type PartTree = readonly (Statement | Expression | MapEntry)[]

/** Builds the statements of a shape from the trees of the structures of its parts, with the names and places that `tokens` have. */
export function joinParts(parts: readonly Part[], tokens: readonly string[], treeOf: (part: Part) => PartTree): Block {
  let literals = 0
  const slots = tokens.map((token) => (LITERAL_MARKS.has(token) ? literals++ : literals))

  const join = (parts: readonly Part[]) => Object.freeze(parts.flatMap((part) => moved(treeOf(part), part)))

  const moved = <T>(value: T, part: Part): T => {
    if (typeof value !== 'object' || value === null) return value
    if (Array.isArray(value)) {
      const inner = part.inner.get(value[0]?.at)
      return (inner === undefined ? Object.freeze(value.map((item) => moved(item, part))) : join(inner)) as T
    }
    const copy: Record<string, unknown> = {}
    // `Object.entries` would take three times as long, until V8 has optimized this.
    for (const name in value) copy[name] = moved(value[name], part)
    const at = part.numbers[Number(copy.at)] ?? 0
    copy.at = at
    if (copy.type === 'literal') copy.slot = slots[at]
    return Object.freeze(named(copy, at, tokens)) as T
  }

  return join(parts) as Block
}

/** Gives a node of the tree the names in its tokens, of which the one with the number `at` is its own. */
function named(node: Record<string, unknown>, at: number, tokens: readonly string[]): Record<string, unknown> {
  const token = (number: number) => tokens[number] ?? ''
  switch (node.type) {
    case 'variable':
    case 'call':
    case 'assignment':
      return Object.assign(node, { name: token(at) })
    case 'parameter':
      return Object.assign(node, { name: token(at).slice(1) })
    case 'member':
      return Object.assign(node, { name: token(at + 1) })
    case 'for': {
      const names = node.names as readonly string[]
      return Object.assign(node, { names: Object.freeze(names.map((_, index) => token(at + 1 + 2 * index))) })
    }
    case 'constant':
      return typeof node.value === 'string' ? Object.assign(node, { value: token(at) }) : node
    default:
      return node
  }
}
