import { builtins } from '../builtins/index.ts'
import { scanWords } from '../parse/words.ts'
import { highlight, KEY_WORDS, type Span } from './highlight.ts'
import { quoted } from './visible.ts'

/** Something that can stand at the end of a text. */
export interface Candidate {
  /** What is written, such as `len(` or `"user/1"`. */
  readonly text: string
  readonly kind: 'word' | 'function' | 'variable' | 'parameter' | 'key'
}

/** The candidates, and the offset from which they replace the text. */
export interface Completion {
  readonly from: number
  readonly candidates: readonly Candidate[]
}

/** What stands at the end of a text that may still be being typed. */
interface End {
  readonly from: number
  /** Of the text before `from`. */
  readonly spans: readonly Span[]
  readonly isKey: boolean
  readonly isText: boolean
}

/** Completes a text at its end: `keys` where a key can stand, elsewhere words, functions and names. */
export function completionOf(text: string, keys: readonly string[]): Completion {
  const { from, spans, isKey, isText } = endOf(text)
  const spelled = isKey ? keys.map((key): Candidate => ({ text: quoted(key), kind: 'key' })) : []
  const all = isText ? spelled : [...candidates(text, spans), ...spelled]
  const begun = text.slice(from)
  const found = new Map(all.map((candidate) => [candidate.text, candidate]))
  return { from, candidates: [...found.values()].filter((candidate) => candidate.text.startsWith(begun)) }
}

/** The beginning of the literal key that the text ends in; undefined if it ends in none. */
export function keyBegunIn(text: string): string | undefined {
  const { from, isKey, isText } = endOf(text)
  return isKey && isText ? literalText(`${text.slice(from)}"`) : undefined
}

/** The literal keys in a text, which need not be a valid program. */
export function keysSpelled(text: string): readonly string[] {
  const spans = highlight(text)
  return spans.flatMap(({ start, end, look }, index) => {
    if (look !== 'string' || !isKeyPlace(text, spans.slice(Math.max(0, index - KEY_WAY), index))) return []
    const key = literalText(text.slice(start, end))
    return key === undefined || key === '' ? [] : [key]
  })
}

function endOf(text: string): End {
  const spans = highlight(text)
  const last = spans.at(-1)
  const isInside = last !== undefined && last.end === text.length
  if (isInside && (last.look === 'comment' || last.look === 'string')) {
    const before = spans.slice(0, -1)
    const isKey = last.look === 'string' && isOpen(text.slice(last.start)) && isKeyPlace(text, before)
    return { from: last.start, spans: before, isKey, isText: true }
  }
  const from = text.length - (/\$?[A-Za-z_0-9]*$/.exec(text)?.[0] ?? '').length
  const before = spans.filter(({ start }) => start < from)
  return { from, spans: before, isKey: isKeyPlace(text, before), isText: false }
}

/** The value of a string literal; undefined if it is incomplete. */
function literalText(written: string): string | undefined {
  try {
    // Escapes line breaks and tabs, which the language allows in strings and JSON does not.
    const value: unknown = JSON.parse(written.replace(/[\n\r\t]/g, (white) => JSON.stringify(white).slice(1, -1)))
    return typeof value === 'string' ? value : undefined
  } catch {
    return undefined
  }
}

function candidates(text: string, spans: readonly Span[]): readonly Candidate[] {
  const last = spans.at(-1)
  const before = last === undefined ? '' : text.slice(last.start, last.end)
  const names = namesOf(text, spans)
  if (before === '.') return []
  if (isKeyPlace(text, spans)) return names
  if (before === '' || before === ';' || before === '{' || (before === '}' && last?.look === 'sign')) {
    return [...STATEMENTS, ...names.filter(({ kind }) => kind === 'variable')]
  }
  const isOperator = last?.look === 'sign' ? !')]'.includes(before) : last?.look === 'keyword' && before !== 'reverse'
  const isBehindOperand = last !== undefined && !isOperator
  // In `put`, the value follows the key.
  if (isBehindOperand && !isBehindPutKey(text, spans)) return BEHIND_OPERANDS
  return [...(before === 'ttl' ? words('keep') : []), ...EXPRESSIONS, ...FUNCTIONS, ...names]
}

/** Whether a key can follow the last span. */
function isKeyPlace(text: string, spans: readonly Span[]): boolean {
  const last = spans.at(-1)
  if (last === undefined) return false
  const written = text.slice(last.start, last.end)
  if (last.look === 'keyword') return KEY_WORDS.has(written)
  return written === '(' && isKeyPlace(text, spans.slice(0, -1))
}

function isBehindPutKey(text: string, spans: readonly Span[]): boolean {
  const word = spans.at(-2)
  return word !== undefined && text.slice(word.start, word.end) === 'put' && word.look === 'keyword'
}

/** The variables and parameters of the program so far. */
function namesOf(text: string, spans: readonly Span[]): readonly Candidate[] {
  const names = new Set<string>()
  for (const [index, { start, end, look }] of spans.entries()) {
    const written = text.slice(start, end)
    const previous = spans[index - 1]
    const isMember = previous !== undefined && text.slice(previous.start, previous.end) === '.'
    const next = spans[index + 1]
    const isLabel = next !== undefined && text.slice(next.start, next.end) === ':'
    if (look === 'parameter' || (look === 'name' && !isMember && !isLabel)) names.add(written)
  }
  return [...names].sort().map((name) => ({ text: name, kind: name.startsWith('$') ? 'parameter' : 'variable' }))
}

/** Whether the string literal lacks its closing quote. */
function isOpen(written: string): boolean {
  return !/^"(?:[^"\\]|\\[\s\S])*"$/.test(written)
}

function words(...texts: readonly string[]): readonly Candidate[] {
  return texts.map((text) => ({ text, kind: 'word' }))
}

const STATEMENTS = words('get', 'put', 'delete', 'if', 'for', 'break', 'return', 'abort', 'else')
const EXPRESSIONS = words('get', 'exists', 'version', 'revision', 'expires', 'scan', 'true', 'false', 'null')
const BEHIND_OPERANDS = words('in', ...scanWords, 'ttl')
const FUNCTIONS = [...builtins.keys()].map((name): Candidate => ({ text: `${name}(`, kind: 'function' }))
/** The number of tokens before a string that are searched for its keyword; there may be parentheses between them. */
const KEY_WAY = 4
