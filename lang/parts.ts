import { isWordStart } from './literal-text.ts'
import { SEPARATOR } from './shape-writer.ts'
import { languageWords, statementWords } from './words.ts'

/** The rules of the grammar for what stands in a block, in a list and in a map. */
export type Rule = 'Program' | 'Items' | 'Pairs'

/** Part of a shape that can be parsed alone: a statement or several, an item of a list, or an entry of a map. */
export interface Part {
  readonly rule: Rule
  /**
   * Its tokens, with the same name for all names, and with placeholders for the contents of large brackets. So parts of one structure
   * have trees that differ in names, places and those contents only.
   */
  readonly structure: string
  /** For each token of the structure, its number in the shape. */
  readonly numbers: readonly number[]
  /** The parts for which placeholders stand, by the first token of each in the structure. */
  readonly inner: ReadonlyMap<number, readonly Part[]>
  /** How deep the brackets of the structure are nested. */
  readonly depth: number
  /** Whether only a block at its end separates it from the next part, not a semicolon. */
  readonly needsBlock: boolean
}

/** Each fits only where a content of its kind does: without its comma, a list could be taken for an index. */
const PLACEHOLDERS: Readonly<Record<Rule, readonly string[]>> = {
  Program: ['break'],
  Items: ['x', ','],
  Pairs: ['x', ':', 'x'],
}

/** Brackets with fewer tokens in them stay in their part, because each part costs some time. */
const INNER_TOKENS_MIN = 32

const OPENING: ReadonlySet<string> = new Set('([{')
const CLOSING: ReadonlySet<string> = new Set(')]}')

/** The tokens of a shape. */
export function tokensOf(shape: string): readonly string[] {
  return shape === '' ? [] : shape.split(SEPARATOR)
}

/**
 * Splits a shape where no statement can continue: behind a semicolon, and between a closing brace and a word that begins a statement.
 * Splits large blocks likewise, and large lists and maps behind their commas. Large programs repeat the same few structures.
 */
export function partsOf(tokens: readonly string[], innerTokensMin = INNER_TOKENS_MIN): readonly Part[] {
  const contents = contentsOf(tokens, innerTokensMin)

  /** The part that begins at `from`, and ends before `to` at the latest. */
  const partAt = (rule: Rule, from: number, to: number): Part => {
    const structure: string[] = []
    const numbers: number[] = []
    const inner = new Map<number, readonly Part[]>()
    const stop = rule === 'Program' ? ';' : ','
    let depth = 0
    let deepest = 0
    let needsBlock = false
    for (let at = from; at < to; at++) {
      const token = tokens[at] ?? ''
      needsBlock = rule === 'Program' && depth === 0 && at > from && tokens[at - 1] === '}' && statementWords.has(token)
      if (needsBlock) break
      structure.push(withoutName(token))
      numbers.push(at)
      if (depth === 0 && token === stop) break
      if (CLOSING.has(token)) depth -= 1
      if (!OPENING.has(token)) continue
      depth += 1
      deepest = Math.max(deepest, depth)
      const content = contents.get(at)
      if (content === undefined) continue
      inner.set(numbers.length, split(content.rule, at + 1, content.end))
      at = content.end - 1
      structure.push(...PLACEHOLDERS[content.rule])
      while (numbers.length < structure.length) numbers.push(at)
    }
    return { rule, structure: structure.join(SEPARATOR), numbers, inner, depth: deepest, needsBlock }
  }

  const split = (rule: Rule, from: number, to: number): readonly Part[] => {
    const parts: Part[] = []
    for (let at = from; at < to; ) {
      const part = partAt(rule, at, to)
      parts.push(part)
      at = (part.numbers.at(-1) ?? to) + 1
    }
    return parts
  }

  return split('Program', 0, tokens.length)
}

interface Content {
  readonly rule: Rule
  /** The number of the closing bracket. */
  readonly end: number
}

/** What large blocks, lists and maps contain, by the number of the opening bracket. Only maps have colons, and an index has no comma. */
function contentsOf(tokens: readonly string[], tokensMin: number): ReadonlyMap<number, Content> {
  const contents = new Map<number, Content>()
  const open: { readonly at: number; rule: Rule | null }[] = []
  for (let at = 0; at < tokens.length; at++) {
    const token = tokens[at] ?? ''
    const last = open[open.length - 1]
    if (OPENING.has(token)) open.push({ at, rule: token === '{' ? 'Program' : null })
    else if (last === undefined) continue
    else if (token === ':' && tokens[last.at] === '{') last.rule = 'Pairs'
    else if (token === ',' && tokens[last.at] === '[') last.rule = 'Items'
    else if (CLOSING.has(token)) {
      open.pop()
      if (last.rule !== null && at - last.at > tokensMin) contents.set(last.at, { rule: last.rule, end: at })
    }
  }
  return contents
}

function withoutName(token: string): string {
  if (isWordStart(token.charCodeAt(0))) return languageWords.has(token) ? token : 'x'
  return token.length > 1 && token[0] === '$' ? '$x' : token
}
