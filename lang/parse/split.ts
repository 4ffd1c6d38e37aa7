import type { Block } from '../ast.ts'
import { isWordStart } from './literal-text.ts'
import { LITERAL_MARKS, SEPARATOR } from './shape-writer.ts'
import { languageWords, statementWords } from './words.ts'

/** A part of a program that can be parsed independently, usually one top-level statement. */
export interface Segment {
  /**
   * The segment with its names and literals replaced by placeholders, so that similar statements are parsed only once.
   * For example, `a = b;` and `x = y;` both become `_0 = _1;`. The numbers are indexes into `names`.
   */
  readonly template: string
  readonly names: readonly string[]
  readonly tokenCount: number
  /** The number of tokens before the segment. */
  readonly firstToken: number
  /** The number of literals before the segment. */
  readonly firstSlot: number
  /**
   * True if we assumed that the segment's final `}` closes an `if` or `for` block. The parser must verify the
   * assumption: if the author forgot a semicolon, the brace could be the end of a map literal instead.
   */
  readonly needsBlock: boolean
}

const OPENING: ReadonlySet<string> = new Set('([{')
const CLOSING: ReadonlySet<string> = new Set(')]}')

/**
 * Splits a program's tokens into top-level statements. Literals must already have been replaced with placeholders. A
 * statement ends at a semicolon, or at a closing brace that is followed by a statement keyword. Tokens inside brackets
 * are never split.
 */
export function splitStatements(tokens: readonly string[]): readonly Segment[] {
  const segments: Segment[] = []
  let firstToken = 0
  let firstSlot = 0
  let slots = 0
  let depth = 0
  tokens.forEach((token, at) => {
    if (OPENING.has(token)) depth += 1
    else if (CLOSING.has(token)) depth -= 1
    else if (LITERAL_MARKS.has(token)) slots += 1
    const next = tokens[at + 1]
    const needsBlock = depth === 0 && token === '}' && statementWords.has(next ?? '')
    if (!(needsBlock || (depth === 0 && token === ';') || next === undefined)) return
    const { template, names } = extractNames(tokens.slice(firstToken, at + 1))
    segments.push({ template, names, tokenCount: at + 1 - firstToken, firstToken, firstSlot, needsBlock })
    firstToken = at + 1
    firstSlot = slots
  })
  return segments
}

function extractNames(tokens: readonly string[]): Pick<Segment, 'template' | 'names'> {
  const names: string[] = []
  const replace = (name: string) => `_${names.push(name) - 1}`
  const replaced = tokens.map((token) => {
    if (token.length > 1 && token[0] === '$') return `$${replace(token.slice(1))}`
    return isWordStart(token.charCodeAt(0)) && !languageWords.has(token) ? replace(token) : token
  })
  return { template: replaced.join(SEPARATOR), names }
}

/**
 * Builds a segment's syntax tree from `tree`, the parsed form of `Segment.template`. Replaces the placeholders with the
 * segment's names, and makes all indexes relative to the whole program.
 */
export function instantiate(tree: Block, { names, firstToken, firstSlot }: Segment): Block {
  const copy = (value: unknown, field?: string): unknown => {
    if (typeof value === 'number') return value + (field === 'slot' ? firstSlot : firstToken)
    if (typeof value === 'string') return value[0] === '_' ? names[Number(value.slice(1))] : value
    if (typeof value !== 'object' || value === null) return value
    if (Array.isArray(value)) return Object.freeze(value.map((item) => copy(item)))
    const node: Record<string, unknown> = { ...value }
    for (const name in node) node[name] = copy(node[name], name)
    return Object.freeze(node)
  }
  return copy(tree) as Block
}
