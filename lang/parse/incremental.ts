import type { ModuleNode } from '../ast.ts'
import { Lru } from '../lru.ts'
import { splitDeclarations } from './declarations.ts'
import { HEADER_TOKENS } from './header.ts'
import { type ParseJob, type ParseOutcome, parseShape, startRule } from './parse.ts'
import { LITERAL_MARKS, SEPARATOR } from './shape-writer.ts'
import { tokensOf } from './tokens.ts'

/** The estimated size of a syntax tree per token. */
const TOKEN_BYTES = 100
const parsed = new Lru<ParseOutcome>(64 * 1024 * 1024)

export interface IncrementalOptions {
  /** The token indexes at which a declaration must end. */
  readonly fileEnds?: readonly number[]
  readonly skipsPrograms?: boolean
  /** Blames an unfinished declaration on its own last token, not on the next declaration, which an editor still checks. */
  readonly isEditing?: boolean
}

/**
 * Like `parseShape`, but parses a module one declaration at a time, which bounds the parser's memory. Recently seen
 * declarations are not parsed again.
 */
export function parseIncrementally(
  shape: string,
  { fileEnds = [], skipsPrograms, isEditing }: IncrementalOptions = {},
): ParseOutcome {
  const tokens = tokensOf(shape)
  if (startRule(tokens) !== 'Module') return parseShape({ type: 'parse', shape })
  const header = tokens.slice(0, HEADER_TOKENS)
  const kinds = new Map(splitDeclarations(tokens).map(({ start, kind }) => [start, kind]))
  const starts = [...new Set([...kinds.keys(), ...fileEnds])].sort((a, b) => a - b)
  const parts: ModuleNode[] = []
  let slots = 0
  for (const [index, first] of starts.entries()) {
    const end = starts[index + 1] ?? tokens.length
    const start = Math.max(first, HEADER_TOKENS)
    const own = tokens.slice(start, end)
    if (!skipsPrograms || kinds.get(first) !== 'program') {
      const outcome = parseCached([...header, ...own])
      const skipped = start - HEADER_TOKENS
      if (outcome.type === 'fault') {
        if (isEditing || fileEnds.includes(end))
          return { ...outcome, at: Math.min((outcome.at ?? 0) + skipped, end - 1) }
        // The message for an unfinished declaration depends on what follows it.
        const longer = parseCached([...header, ...tokens.slice(start, starts[index + 2])])
        const fault = longer.type === 'fault' ? longer : outcome
        return { ...fault, at: (fault.at ?? 0) + skipped }
      }
      parts.push(shift(outcome.tree, skipped, slots) as ModuleNode)
    }
    slots += own.filter((token) => LITERAL_MARKS.has(token)).length
  }
  const types = parts.flatMap((part) => part.types)
  const keys = parts.flatMap((part) => part.keys)
  const indexes = parts.flatMap((part) => part.indexes)
  const constants = parts.flatMap((part) => part.constants ?? [])
  const programs = parts.flatMap((part) => part.programs)
  return {
    type: 'tree',
    tree: { ...(parts[0] as ModuleNode), types, keys, indexes, programs, ...(constants.length > 0 && { constants }) },
  }
}

/** Returns the same outcome as `parseShape`, but faster for stored programs, which share their types and helpers. */
export function parseReusingDeclarations(job: ParseJob): ParseOutcome {
  const outcome = startRule(tokensOf(job.shape)) === 'Module' ? parseIncrementally(job.shape) : undefined
  return outcome?.type === 'tree' ? outcome : parseShape(job)
}

function parseCached(tokens: readonly string[]): ParseOutcome {
  const shape = tokens.join(SEPARATOR)
  const outcome = parsed.get(shape) ?? parseShape({ type: 'parse', shape })
  parsed.add(shape, outcome, shape.length + tokens.length * TOKEN_BYTES)
  return outcome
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
