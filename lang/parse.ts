import type { Block, ProgramNode, Statement } from './ast.ts'
import { type LanguageErrorCode, TokenError } from './errors.ts'
import { shapeGrammar } from './grammar.ts'
import { blockOf, type Part, partsOf, tokensOf } from './parts.ts'
import { syntaxFault } from './syntax-fault.ts'
import { Tokens } from './tokens.ts'
import { TreeBuilder } from './tree-builder.ts'

/** A shape to parse. Plain data, so that it can be posted to another thread. */
export interface ParseJob {
  readonly type: 'parse'
  readonly shape: string
}

/** The outcome of parsing: a tree, or the contents of a TokenError. Plain data. */
export type ParseOutcome =
  | { readonly type: 'tree'; readonly tree: ProgramNode }
  | {
      readonly type: 'fault'
      readonly code: LanguageErrorCode
      readonly sentence: string
      readonly at: number | undefined
    }

/**
 * Parses a shape, which takes about 30 µs per token and blocks the calling thread. Statements are parsed one by one, which saves
 * a third, and those that the shape repeats only once. The shape must come from `scan`, which has checked its nesting.
 */
export function parseShape({ shape }: ParseJob): ParseOutcome {
  const split = splitShape(shape)
  const outcome = split.parts.length > 1 ? atOnce(parsing(split)) : null
  if (outcome !== null) return outcome
  const tokens = Tokens.ofShape(shape)
  const match = shapeGrammar.match(shape)
  if (match.succeeded()) return { type: 'tree', tree: shapeBuilder.build(match, tokens) }
  const { code, message, at } = syntaxFault(shape, match, tokens)
  return { type: 'fault', code, sentence: message, at }
}

/** The tree of an outcome. Throws a TokenError if there is none. */
export function treeOf(outcome: ParseOutcome): ProgramNode {
  if (outcome.type === 'tree') return outcome.tree
  throw new TokenError(outcome.code, outcome.sentence, outcome.at)
}

/**
 * Parses a shape by its parts, at once. Null if the different ones have more than `tokensMax` tokens, and for an invalid shape,
 * because the error depends on the whole of it.
 */
export function parseParts(shape: string, tokensMax = Number.POSITIVE_INFINITY): ParseOutcome | null {
  const split = splitShape(shape)
  return tokensIn(split.different) > tokensMax ? null : atOnce(parsing(split))
}

/**
 * Parses a shape a part at a time, so that the calling thread can do other work in between. Null if a part takes so long that
 * another thread should do it.
 */
export function parseInTurns({ shape }: ParseJob): Turns | null {
  const split = splitShape(shape)
  const isQuick = split.different.every((part) => part.tokens <= TURN_TOKENS_MAX && part.depth <= TURN_DEPTH_MAX)
  return isQuick ? parsing(split) : null
}

type Turns = Generator<undefined, ParseOutcome | null>

function atOnce(turns: Turns): ParseOutcome | null {
  for (;;) {
    const { done, value } = turns.next()
    if (done) return value
  }
}

interface SplitShape {
  readonly tokens: readonly string[]
  readonly parts: readonly Part[]
  /** One part of each structure. */
  readonly different: readonly Part[]
}

function splitShape(shape: string): SplitShape {
  const tokens = tokensOf(shape)
  const parts = partsOf(tokens)
  return { tokens, parts, different: [...new Map(parts.map((part) => [part.structure, part])).values()] }
}

function* parsing({ tokens, parts }: SplitShape): Turns {
  const known = new Map<string, { readonly body: Block; readonly literals: number }>()
  const body: Statement[] = []
  let literals = 0
  for (const part of parts) {
    const { structure, needsBlock } = part
    let parsed = known.get(structure)
    if (parsed === undefined) {
      if (known.size > 0) yield
      const match = shapeGrammar.match(structure)
      if (!match.succeeded()) return null
      const places = Tokens.ofShape(structure)
      parsed = { body: shapeBuilder.build(match, places).body, literals: places.literals }
      known.set(structure, parsed)
    }
    // Alone, a statement needs no semicolon.
    if (needsBlock && !BLOCKS.has(parsed.body.at(-1)?.type ?? '')) return null
    body.push(...blockOf(parsed.body, part, literals, tokens))
    literals += parsed.literals
  }
  return { type: 'tree', tree: Object.freeze({ type: 'program', body: Object.freeze(body), at: 0 }) }
}

function tokensIn(parts: readonly Part[]): number {
  return parts.reduce((sum, { tokens }) => sum + tokens, 0)
}

const BLOCKS: ReadonlySet<string> = new Set(['if', 'for'])

/** A turn takes up to 10 ms, as the parser needs up to 45 µs for a token, and more for nested brackets. */
const TURN_TOKENS_MAX = 200
const TURN_DEPTH_MAX = 12

const shapeBuilder = new TreeBuilder(shapeGrammar)
