import type { ProgramNode } from './ast.ts'
import { type LanguageErrorCode, TokenError } from './errors.ts'
import { shapeGrammar } from './grammar.ts'
import { joinParts, type PartTree } from './joined-parts.ts'
import { type Part, partsOf, tokensOf } from './parts.ts'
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
 * Parses a shape, which takes about 30 µs per token and blocks the calling thread. Its parts are parsed one by one, which saves
 * a third, and those that the shape repeats only once. The shape must come from `scan`, which has checked its nesting.
 */
export function parseShape({ shape }: ParseJob): ParseOutcome {
  const split = splitShape(shape)
  const outcome = split.all.length > 1 ? atOnce(parsing(split)) : null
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
 * because the error depends on the whole of it. `innerTokensMin`: see `partsOf`.
 */
export function parseParts(
  shape: string,
  tokensMax = Number.POSITIVE_INFINITY,
  innerTokensMin?: number,
): ParseOutcome | null {
  const split = splitShape(shape, innerTokensMin)
  return tokensIn(split.different) > tokensMax ? null : atOnce(parsing(split))
}

/**
 * Parses a shape a part at a time, so that the calling thread can do other work in between. Null if a part takes so long that
 * another thread should do it.
 */
export function parseInTurns({ shape }: ParseJob): Turns | null {
  const split = splitShape(shape)
  const isQuick = split.different.every(
    (part) => part.numbers.length <= TURN_TOKENS_MAX && part.depth <= TURN_DEPTH_MAX,
  )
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
  /** The parts, and those within them. */
  readonly all: readonly Part[]
  /** One part of each structure. */
  readonly different: readonly Part[]
}

function splitShape(shape: string, innerTokensMin?: number): SplitShape {
  const tokens = tokensOf(shape)
  const parts = partsOf(tokens, innerTokensMin)
  const all = [...parts]
  // The loop also visits what it adds.
  for (const { inner } of all) for (const within of inner.values()) all.push(...within)
  return { tokens, parts, all, different: [...new Map(all.map((part) => [keyOf(part), part])).values()] }
}

/** The same tokens can be valid by one rule and invalid by another. */
function keyOf({ rule, structure }: Part): string {
  return rule + structure
}

function* parsing({ tokens, parts, all, different }: SplitShape): Turns {
  const trees = new Map<string, PartTree>()
  for (const part of different) {
    const match = shapeGrammar.match(part.structure, part.rule)
    if (!match.succeeded()) return null
    trees.set(keyOf(part), shapeBuilder.build(match, Tokens.ofShape(part.structure)).body)
    yield
  }
  const treeOfPart = (part: Part) => trees.get(keyOf(part)) ?? []
  // Alone, a statement needs no semicolon.
  if (all.some((part) => part.needsBlock && !endsWithBlock(treeOfPart(part)))) return null
  return { type: 'tree', tree: Object.freeze({ type: 'program', body: joinParts(parts, tokens, treeOfPart), at: 0 }) }
}

function endsWithBlock(tree: PartTree): boolean {
  const last = tree.at(-1)
  return last !== undefined && 'type' in last && (last.type === 'if' || last.type === 'for')
}

function tokensIn(parts: readonly Part[]): number {
  return parts.reduce((sum, { numbers }) => sum + numbers.length, 0)
}

/** A turn takes up to 10 ms, as the parser needs up to 45 µs for a token, and more for nested brackets. */
const TURN_TOKENS_MAX = 200
const TURN_DEPTH_MAX = 12

const shapeBuilder = new TreeBuilder(shapeGrammar)
