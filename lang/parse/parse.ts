import type { Block, Statement, Tree } from '../ast.ts'
import { syntaxErrorFromMatch } from '../diagnostics/syntax-fault.ts'
import { type LanguageErrorCode, TokenError } from '../errors.ts'
import { shapeGrammar } from './grammar.ts'
import { isWordStart } from './literal-text.ts'
import { instantiate, type Segment, splitStatements } from './split.ts'
import { Tokens, tokensOf } from './tokens.ts'
import { TreeBuilder } from './tree-builder.ts'

/**
 * A request to parse a program's shape, which is its source with placeholders for the literals (see `Scanned.shape`).
 * The request is plain data, so it can be posted to another thread.
 */
export interface ParseJob {
  readonly type: 'parse'
  readonly shape: string
  /** Set if no request is waiting for the outcome. */
  readonly isBackground?: true
}

/** The result of parsing, as plain data: either a syntax tree or the fields of a TokenError. */
export type ParseOutcome =
  | { readonly type: 'tree'; readonly tree: Tree }
  | {
      readonly type: 'fault'
      readonly code: LanguageErrorCode
      readonly sentence: string
      readonly at: number | undefined
    }

/**
 * Parses a program's shape (see `ParseJob`). Blocks the calling thread for about 30 µs per token. The shape must come
 * from `scan`, because `scan` enforces the nesting limit.
 */
export function parseShape({ shape }: ParseJob): ParseOutcome {
  const words = tokensOf(shape)
  const rule = startRule(words)
  const segments = rule === 'Module' ? [] : splitStatements(words)
  const outcome = segments.length > 1 ? parseSegments(segments) : null
  if (outcome !== null) return outcome
  // Fall back to parsing the whole program at once. Parsing statement by statement cannot produce the right message and
  // position for a syntax error.
  const tokens = Tokens.ofShape(shape)
  const match = shapeGrammar.match(shape, rule)
  if (match.succeeded()) return { type: 'tree', tree: shapeBuilder.build(match, tokens) }
  const { code, message, at } = syntaxErrorFromMatch(shape, match, tokens)
  return { type: 'fault', code, sentence: message, at }
}

/** Returns the syntax tree, or throws a TokenError if parsing failed. */
export function treeOf(outcome: ParseOutcome): Tree {
  if (outcome.type === 'tree') return outcome.tree
  throw new TokenError(outcome.code, outcome.sentence, outcome.at)
}

/**
 * Parses a program one statement at a time. `shape` is the program's source with placeholders for the literals. If
 * several statements differ only in names and literals, the parser runs once and its result is reused. A module is
 * always parsed as a whole.
 *
 * Returns null if there is a syntax error, or if more than `tokensMax` tokens would have to be parsed.
 */
export function parseStatements(shape: string, tokensMax = Number.POSITIVE_INFINITY): ParseOutcome | null {
  const words = tokensOf(shape)
  if (startRule(words) === 'Module') {
    const tree = words.length > tokensMax ? null : parseRule(shape, 'Module')
    return tree === null ? null : { type: 'tree', tree }
  }
  const segments = splitStatements(words)
  const distinct = new Map(segments.map(({ template, tokenCount }) => [template, tokenCount]))
  const tokens = [...distinct.values()].reduce((sum, count) => sum + count, 0)
  return tokens > tokensMax ? null : parseSegments(segments)
}

function parseSegments(segments: readonly Segment[]): ParseOutcome | null {
  const trees = new Map<string, Block>()
  const body: Statement[] = []
  for (const segment of segments) {
    const tree = trees.get(segment.template) ?? parseTemplate(segment.template)
    if (tree === null || (segment.needsBlock && !endsWithBlock(tree))) return null
    trees.set(segment.template, tree)
    body.push(...instantiate(tree, segment))
  }
  return { type: 'tree', tree: Object.freeze({ type: 'program', body: Object.freeze(body), at: 0 }) }
}

function parseTemplate(template: string): Block | null {
  const tree = parseRule(template, 'Program')
  return tree?.type === 'program' ? tree.body : null
}

function parseRule(shape: string, rule: StartRule): Tree | null {
  const match = shapeGrammar.match(shape, rule)
  return match.succeeded() ? shapeBuilder.build(match, Tokens.ofShape(shape)) : null
}

type StartRule = 'Program' | 'Module'

export function startRule([first, second = '']: readonly string[]): StartRule {
  return first === 'module' && isWordStart(second.charCodeAt(0)) ? 'Module' : 'Program'
}

function endsWithBlock(statements: Block): boolean {
  const type = statements.at(-1)?.type
  return type === 'if' || type === 'for' || type === 'try'
}

const shapeBuilder = new TreeBuilder(shapeGrammar)
