import type { ModuleNode } from '../ast.ts'
import { Lru } from '../lru.ts'
import { splitDeclarations } from '../parse/declarations.ts'
import { type ParseJob, type ParseOutcome, parseShape } from '../parse/parse.ts'
import { LITERAL_MARKS, SEPARATOR } from '../parse/shape-writer.ts'
import { tokensOf } from '../parse/tokens.ts'

/** The number of tokens in `module name;`. */
const HEADER_TOKENS = 3
/** The estimated size of a syntax tree per token. */
const TOKEN_BYTES = 100
const parsed = new Lru<ParseOutcome>(32 * 1024 * 1024)

/** Like `parseShape` for a module, but parses only the declarations that it has not seen recently. */
export function parseIncrementally(job: ParseJob): ParseOutcome {
  const tokens = tokensOf(job.shape)
  const header = tokens.slice(0, HEADER_TOKENS)
  const parts: ModuleNode[] = []
  let slots = 0
  for (const { start: first, end } of splitDeclarations(tokens)) {
    const start = Math.max(first, HEADER_TOKENS)
    if (end <= start) continue
    const own = tokens.slice(start, end)
    const shape = [...header, ...own].join(SEPARATOR)
    const outcome = parsed.get(shape) ?? parseShape({ type: 'parse', shape })
    parsed.add(shape, outcome, shape.length + own.length * TOKEN_BYTES)
    const skipped = start - HEADER_TOKENS
    // An unfinished declaration is blamed on its own last token, not on the next declaration.
    if (outcome.type === 'fault') return { ...outcome, at: Math.min((outcome.at ?? 0) + skipped, end - 1) }
    parts.push(shift(outcome.tree, skipped, slots) as ModuleNode)
    slots += own.filter((token) => LITERAL_MARKS.has(token)).length
  }
  if (parts[0] === undefined) return parseShape(job)
  const types = parts.flatMap((part) => part.types)
  const keys = parts.flatMap((part) => part.keys)
  const indexes = parts.flatMap((part) => part.indexes)
  return { type: 'tree', tree: { ...parts[0], types, keys, indexes, programs: parts.flatMap((part) => part.programs) } }
}

/** Copies a tree to a later place in a module. Every number in a tree is a token index or a literal's slot. */
function shift(value: unknown, tokens: number, slots: number): unknown {
  if (typeof value === 'number') return value + tokens
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map((item) => shift(item, tokens, slots))
  const node: Record<string, unknown> = { ...value }
  for (const name in node) node[name] = shift(node[name], name === 'slot' ? slots : tokens, slots)
  return node
}
