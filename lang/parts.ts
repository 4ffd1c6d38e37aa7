import type { Block } from './ast.ts'
import { isWordStart } from './literal-text.ts'
import { SEPARATOR } from './shape-writer.ts'
import { languageWords, statementWords } from './words.ts'

/** Part of a shape that can be parsed alone: a statement, or several. */
export interface Part {
  /** The number of its first token in the shape. */
  readonly first: number
  readonly tokens: number
  /** How deep its brackets are nested. */
  readonly depth: number
  /** Its tokens with the same name for all names. So parts of one structure have trees that differ in names and places only. */
  readonly structure: string
  /** Whether only a block at its end separates it from the next part, not a semicolon. */
  readonly needsBlock: boolean
}

/** The tokens of a shape. */
export function tokensOf(shape: string): readonly string[] {
  return shape === '' ? [] : shape.split(SEPARATOR)
}

/**
 * Splits a shape where no statement can continue: behind a semicolon outside of brackets, and between a closing brace and a word
 * that begins a statement. Programs that write many entries repeat the same few structures.
 */
export function partsOf(tokens: readonly string[]): readonly Part[] {
  const parts: Part[] = []
  let [first, depth, deepest] = [0, 0, 0]
  const end = (next: number, needsBlock: boolean) => {
    const structure = tokens.slice(first, next).map(withoutName).join(SEPARATOR)
    parts.push({ first, tokens: next - first, depth: deepest, structure, needsBlock })
    first = next
    deepest = 0
  }
  for (let index = 0; index < tokens.length; index++) {
    const token = tokens[index] ?? ''
    if (token === '(' || token === '[' || token === '{') depth += 1
    else if (token === ')' || token === ']' || token === '}') depth -= 1
    else if (depth !== 0) continue
    else if (token === ';') end(index + 1, false)
    else if (index > first && tokens[index - 1] === '}' && statementWords.has(token)) end(index, true)
    deepest = Math.max(deepest, depth)
  }
  if (first < tokens.length) end(tokens.length, false)
  return parts
}

function withoutName(token: string): string {
  if (isWordStart(token.charCodeAt(0))) return languageWords.has(token) ? token : 'x'
  return token.length > 1 && token[0] === '$' ? '$x' : token
}

/** The block of a part of the same structure, with the names and places of this one, before which so many literals stand. */
export function blockOf(block: Block, { first }: Part, literals: number, tokens: readonly string[]): Block {
  const moved = <T>(value: T): T => {
    if (typeof value !== 'object' || value === null) return value
    if (Array.isArray(value)) return Object.freeze(value.map(moved)) as T
    const copy: Record<string, unknown> = {}
    // `Object.entries` would take three times as long, until V8 has optimized this.
    for (const name in value) {
      const old = value[name]
      copy[name] = typeof old === 'number' ? old + (name === 'at' ? first : literals) : moved(old)
    }
    return Object.freeze(named(copy, tokens)) as T
  }
  return moved(block)
}

/** Gives a node of the tree the names in its tokens. */
function named(node: Record<string, unknown>, tokens: readonly string[]): Record<string, unknown> {
  const at = Number(node.at)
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
