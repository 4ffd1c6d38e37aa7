import { builtins } from '../builtins/index.ts'
import { SourceTextError } from '../errors.ts'
import { DECLARATIONS, declarationWords } from '../parse/declarations.ts'
import { scan } from '../parse/scan.ts'
import { flagWords, scanWords } from '../parse/words.ts'
import { depthChange, highlight, KEY_WORDS, outlineOf, type Span } from './highlight.ts'
import { typeWords } from './outline.ts'
import { quoted } from './visible.ts'

/** A suggestion for completing the text at the cursor. */
export interface Candidate {
  /** The text to insert, such as `len(` or `"user/1"`. */
  readonly text: string
  readonly kind: 'word' | 'function' | 'program' | 'variable' | 'parameter' | 'key'
}

/** The completion candidates. The chosen candidate replaces the text from the offset `from` up to the cursor. */
export interface Completion {
  readonly from: number
  readonly candidates: readonly Candidate[]
}

/** The syntactic context at the cursor, which is at the end of a possibly incomplete program. */
interface CursorContext {
  readonly from: number
  /** The tokens before `from`, without comments. */
  readonly spans: readonly Span[]
  readonly isKey: boolean
  readonly isText: boolean
}

/**
 * Returns the completions at the cursor. `text` is the text before the cursor, and `following` is the text after it.
 * The `keys` argument lists the stored keys to suggest when the cursor is at a key.
 */
export function completionOf(text: string, keys: readonly string[], following = ''): Completion {
  const { from, spans, isKey, isText } = cursorContext(text)
  const begun = text.slice(from)
  const quote = begun.startsWith("'") ? singleQuoted : quoted
  const spelled = isKey ? keys.map((key): Candidate => ({ text: quote(key), kind: 'key' })) : []
  const all = isText ? spelled : [...candidates(text + following, spans, begun !== ''), ...spelled]
  const found = new Map(all.map((candidate) => [candidate.text, candidate]))
  return { from, candidates: [...found.values()].filter((candidate) => candidate.text.startsWith(begun)) }
}

/** Returns the unfinished key literal at the end of the text, if any. */
export function unfinishedKey(text: string): string | undefined {
  const { from, isKey, isText } = cursorContext(text)
  return isKey && isText ? literalText(text.slice(from) + text.charAt(from)) : undefined
}

/** Returns the keys that appear as string literals in `text`. The text does not have to be a valid program. */
export function findLiteralKeys(text: string): readonly string[] {
  const spans = highlight(text)
  return spans.flatMap(({ start, end, look }, index) => {
    if (look !== 'string' || !expectsKey(text, spans.slice(Math.max(0, index - KEY_LOOKBEHIND_TOKENS), index)))
      return []
    const key = literalText(text.slice(start, end))
    return key === undefined || key === '' ? [] : [key]
  })
}

function cursorContext(text: string): CursorContext {
  const spans = highlight(text)
  const last = spans.at(-1)
  const tokensBefore = (offset: number) => spans.filter(({ start, look }) => start < offset && look !== 'comment')
  const isInside = last !== undefined && last.end === text.length
  const beginsValue = last?.look === 'string' && !last.isUnclosed && text.endsWith('{')
  if (isInside && !beginsValue && (last.look === 'comment' || last.look === 'string')) {
    const before = tokensBefore(last.start)
    const isKey = last.isUnclosed === true && text[last.start] !== '$' && expectsKey(text, before)
    return { from: last.start, spans: before, isKey, isText: true }
  }
  const from = text.length - (/\$?(?<!\w)\w*$/.exec(text)?.[0] ?? '').length
  const before = tokensBefore(from)
  return { from, spans: before, isKey: expectsKey(text, before), isText: false }
}

/**
 * Returns the value of a string literal, or undefined if the literal is invalid or is a fragment of a template string.
 */
function literalText(written: string): string | undefined {
  if (written.endsWith('{')) return undefined
  try {
    const [value] = scan(written).literals
    return typeof value === 'string' ? value : undefined
  } catch (error) {
    if (error instanceof SourceTextError) return undefined
    throw error
  }
}

function singleQuoted(key: string): string {
  return `'${quoted(key).slice(1, -1).replaceAll('\\"', '"').replaceAll("'", "\\'")}'`
}

/**
 * Returns the completions that can follow the tokens in `spans`. `isBegun` is true if part of a word has been typed.
 */
function candidates(text: string, spans: readonly Span[], isBegun: boolean): readonly Candidate[] {
  const last = spans.at(-1)
  if (last === undefined) return [...STATEMENTS, ...LOG, ...words('module', 'call')]
  const before = textOf(text, last)
  const outline = outlineOf(text, spans)
  const whole = outline && outlineOf(text, highlight(text))
  const keys = calls(whole?.keys)
  const indexes = calls(whole?.indexes)
  const modified = DECLARATIONS.find(({ modifier }) => modifier === before)
  if (outline?.place === 'top') return modified ? words(modified.kind) : words(...declarationWords)
  if (outline?.place === 'of') return words('of')
  if (outline?.indexClause) return words(outline.indexClause)
  if (outline?.place === 'index') return last.look === 'keyword' && before === 'of' ? keys : []
  if (outline?.isInDefault) return words('true', 'false', ...(whole?.constants ?? []))
  if (outline !== undefined && outline.place !== 'body')
    return outline.expectsType ? words(...typeWords, ...(whole?.types ?? [])) : []
  if (before === '.' || before === '?.' || (before === 'call' && spans.length === 1)) return []

  const current = outline?.programs.at(-1)
  const scope = spans.filter(({ start }) => start >= (current?.start ?? 0))
  const names = namesOf(
    text,
    scope,
    current && [...current.parameters, ...current.variables, ...(whole?.constants ?? [])],
  )
  // Recursion is not allowed, so the current program is left out.
  const others = whole?.programs.filter(({ name }) => name !== current?.name) ?? []
  const programs = others.map(({ name }): Candidate => ({ text: `${name}(`, kind: 'program' }))
  if (before === 'page' && last.look === 'keyword') return [...keys, ...indexes]
  // The user most likely wants an existing key here. Functions would crowd out the keys, so offer them only once the
  // user starts typing a word.
  const readable = ['get', 'exists', 'scan'].includes(before) ? indexes : []
  if (expectsKey(text, spans))
    return [...keys, ...readable, ...(isBegun ? [...KEY_FUNCTIONS, ...programs] : []), ...names]
  if (before === ';' || before === '{' || (before === '}' && last.look === 'sign' && !isInList(text, spans))) {
    return [...STATEMENTS, ...LOG, ...programs, ...names.filter(({ kind }) => kind === 'variable')]
  }
  const isOperator = last.look === 'sign' ? depthChange(before) >= 0 : last.look === 'keyword' && !flagWords.has(before)
  if (isOperator || before.endsWith('{') || isAfterPutKey(text, spans)) {
    const special = [...(before === 'ttl' ? words('keep') : []), ...(keys.length > 0 ? words('page') : [])]
    return [...special, ...EXPRESSIONS, ...FUNCTIONS, ...keys, ...calls(whole?.countedIndexes), ...programs, ...names]
  }
  const following = outline ? AFTER_OPERANDS : AFTER_OPERANDS.filter(({ text }) => !MODULE_CLAUSES.includes(text))
  return isInList(text, spans) ? [...words('for', 'if'), ...following] : following
}

/** Whether a key can follow the last span. */
function expectsKey(text: string, spans: readonly Span[]): boolean {
  const last = spans.at(-1)
  if (last === undefined) return false
  const written = textOf(text, last)
  if (last.look === 'keyword') return KEY_WORDS.has(written)
  return written === '(' && expectsKey(text, spans.slice(0, -1))
}

/** Whether the spans end with the key of a `put`, which means that the value comes next. */
function isAfterPutKey(text: string, spans: readonly Span[]): boolean {
  const isClosing = depthChange(textOf(text, spans.at(-1))) < 0
  const first = isClosing ? openBracket(text, spans.slice(0, -1)) : spans.length - 1
  const word = spans[first - (spans[first - 1]?.look === 'function' ? 2 : 1)]
  return word?.look === 'keyword' && textOf(text, word) === 'put'
}

function isInList(text: string, spans: readonly Span[]): boolean {
  return textOf(text, spans[openBracket(text, spans)]) === '['
}

/** Returns the index of the innermost unclosed bracket in `spans`, or -1 if there is none. */
function openBracket(text: string, spans: readonly Span[]): number {
  let depth = 0
  return spans.findLastIndex((span) => {
    depth += depthChange(textOf(text, span))
    return depth > 0
  })
}

/** Returns the variables and parameters that appear in `spans`, plus the names in `declared`. */
function namesOf(text: string, spans: readonly Span[], declared: readonly string[] = []): readonly Candidate[] {
  const names = new Set(declared)
  for (const [index, span] of spans.entries()) {
    const isMember = textOf(text, spans[index - 1]).endsWith('.')
    const isLabel = textOf(text, spans[index + 1]) === ':'
    if (span.look === 'parameter' || (span.look === 'name' && !isMember && !isLabel)) names.add(textOf(text, span))
  }
  return [...names].sort().map((name) => ({ text: name, kind: name.startsWith('$') ? 'parameter' : 'variable' }))
}

function textOf(text: string, span: Span | undefined): string {
  return span === undefined ? '' : text.slice(span.start, span.end)
}

function words(...texts: readonly string[]): readonly Candidate[] {
  return texts.map((text) => ({ text, kind: 'word' }))
}

function calls(names: readonly string[] = []): readonly Candidate[] {
  return names.map((name) => ({ text: `${name}(`, kind: 'function' }))
}

const STATEMENTS = words(
  'get',
  'put',
  'delete',
  'if',
  'for',
  'break',
  'continue',
  'return',
  'abort',
  'else',
  'try',
  'catch',
)
const EXPRESSIONS = words('get', 'exists', 'version', 'revision', 'expires', 'scan', 'true', 'false', 'null')
const AFTER_OPERANDS = words('in', ...scanWords, 'ttl')
const MODULE_CLAUSES = ['groups', 'columns', 'offset']
const LOG = calls(['log'])
const FUNCTIONS = calls([...builtins.keys()].filter((name) => name !== 'log'))
const KEY_FUNCTIONS = FUNCTIONS.filter(({ text }) => text === 'key(' || text === 'keyPrefix(')
/**
 * How many tokens before a string literal to examine when deciding whether the literal is a key. One is not enough,
 * because parentheses may separate the keyword from the key, as in `get ("a")`.
 */
const KEY_LOOKBEHIND_TOKENS = 4
