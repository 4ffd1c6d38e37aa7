import { builtins } from '../builtins/index.ts'
import { scanWords } from '../parse/words.ts'
import { adviceOnFunction } from './foreign-names.ts'
import { adviceOnWord, FILTER, FUNCTION } from './foreign-statements.ts'
import { shown } from './shown.ts'
import { isAhead, isNumber, isString, isWord, type SyntaxPlace } from './syntax-place.ts'

// Rules about mistakes in expressions. syntax-hint.ts has their order.

/** Texts with placeholders, such as `f"user/{id}"`. */
export function placeholders({ found, before }: SyntaxPlace): string | undefined {
  if (!isString(found) || !/^[fFrRbBuU]$/.test(before(1))) return undefined
  return 'texts have no placeholders: join the parts, as in ("user/" + id)'
}

/** Expressions with conditions and loops in them, such as `a if b else c`. */
export function choices({ found, after, expected, isBeforeBlock }: SyntaxPlace): string | undefined {
  if (!expected.has('"??"') || isBeforeBlock) return undefined
  const isInBrackets = [...BRACKETS.values()].some((close) => expected.has(`"${close}"`))
  if (found === 'for' && isInBrackets) return 'write a loop: l = []; for x in list { l = append(l, x); }'
  if (found !== 'if') return undefined
  let distance = 1
  while (!ENDS.has(after(distance))) distance += 1
  if (after(distance) === 'else') return VALUE_CHOICE
  return after(distance) === '{' ? undefined : 'the condition comes first: write if condition { ... }'
}

/** Operators of other languages. */
export function signs(place: SyntaxPlace): string | undefined {
  const { found, next, before, expected, isBeforeBlock, isBehindFirstName } = place
  const pair = before(1) + found
  if (pair === '===' || pair === '!==') return `write ${before(1)}`
  if (pair === '<>') return 'write !='
  if (pair === '**') return 'there is no operator for powers'
  if (found === '=' && next === '>' && !isBehindFirstName) {
    return isBeforeBlock || !(isWord(before(1)) || before(1) === ')') ? 'to compare, write >=' : FUNCTION
  }
  if (expected.has('"??"') && found === '&') return 'write &&'
  if (expected.has('"??"') && found === '|') return 'write ||'
  if (before(1) === '.' && isString(found)) return 'write + to join texts'
  if (found === '?' && next === '.') return 'write . alone, and (a ?? {}) where a may be absent'
  if (found === '?') return VALUE_CHOICE
  if (found === '.' && next === '.') return 'to change a copy of a map, write merge(map, {key: value})'
  return undefined
}

export function numbers({ found, next, before, expected }: SyntaxPlace): string | undefined {
  if (found === '.' && before(1) === '.' && isNumber(before(2))) return 'write range(from, to)'
  if (found === '.' && isNumber(next) && expected.has('"["')) return 'a number begins with a digit, such as 0.5'
  if (isNumber(before(1)) && UNITS.test(found)) return 'a time is written as 90s, 15m, 24h or 7d'
  if (before(1) === '.' && isNumber(before(2))) return 'digits stand on both sides of the point, such as 1.0'
  return undefined
}

export function scans({ found, expected }: SyntaxPlace): string | undefined {
  if (!expected.has('"??"')) return undefined
  if (found.toLowerCase() === 'between' && expected.has('"from"')) return 'write from a to b, without b'
  if (scanWords.has(found)) return 'the parts of a scan have an order: from, to, after, reverse, limit'
  return CLAUSES.get(found.toLowerCase())
}

export function maps({ found, expected }: SyntaxPlace): string | undefined {
  if ((found === '=' || found === ',' || found === '}') && expected.has('":"')) return 'in a map, write key: value'
  if (isNumber(found) && expected.has('a word')) return 'a map has words or strings as keys, such as "1"'
  return undefined
}

/** Parts of lists, and arguments with names. */
export function elements({ found, before, expected }: SyntaxPlace): string | undefined {
  if (!expected.has('"??"')) return undefined
  if (found === ':' && expected.has('"]"')) return 'write slice(x, from, to)'
  if (found !== '=' || !expected.has('")"') || !expected.has('","')) return undefined
  const isSort = before(1) === 'key' || before(1) === 'reverse'
  return isSort ? `write ${SORT}` : 'arguments have no names'
}

export function methods({ found, before }: SyntaxPlace): string | undefined {
  if (found !== '(' || before(2) !== '.') return undefined
  return `values have no methods: write ${callOf(before) ?? 'a function, such as len(x)'}`
}

/** The function to use in place of the method before the place, called with the value that has the method. */
export function callOf(before: SyntaxPlace['before']): string | undefined {
  const name = before(1)
  if (name === 'sort') return SORT
  const call = builtins.get(name)?.signature ?? adviceOnFunction(name).replace(/^; (write )?/, '')
  if (call === '') return undefined
  const isValue = /^[a-z]/.test(before(3)) && before(4) !== '.'
  return isValue ? call.replace(/\(\w+/, `(${shown(before(3))}`) : call
}

/** Words that are operators in other languages. */
export function words(place: SyntaxPlace): string | undefined {
  const { found, next, before, expected, isBeforeBlock } = place
  if (!expected.has('"??"')) return undefined
  const lower = found.toLowerCase()
  const isDefault = lower === 'or' && (isNumber(next) || isString(next) || DEFAULTS.has(next))
  if (isDefault) return 'for another value in place of null, write ??'
  if (lower === 'is' && next.toLowerCase() === 'not') return 'write != in place of is not'
  const operator = OPERATORS.get(lower)
  if (operator !== undefined) return `write ${operator}`
  if (lower === 'in' || (lower === 'not' && next === 'in')) {
    return `to look for something, write ${lower === 'not' ? '!' : ''}contains([a, b], x)`
  }
  const isOperand = isWord(found) || isString(found) || isNumber(found)
  if (before(1).toLowerCase() === 'not' && isOperand) {
    return `write ! in place of not${isBeforeBlock && isAhead(place, ':') ? ', and { ... } behind the condition' : ''}`
  }
  if (before(1) === 'new' && isOperand) return 'there are no classes'
  if (isOperand) return adviceOnWord(before(1))
  return undefined
}

export function brackets({ found, expected }: SyntaxPlace): string | undefined {
  if (expected.has('"abort"') || !(found === ';' || found === '' || CLOSING.has(found))) return undefined
  for (const [open, close] of BRACKETS) {
    if (expected.has(`"${close}"`) && expected.has('"??"')) return `the ${open} before it is not closed`
  }
  const open = CLOSING.get(found)
  if (open !== undefined && expected.has('";"')) return `there is no ${open} for it`
  return undefined
}

const SORT = 'sort(rows, "field"), or reverse(sort(rows, "field")) for the highest first'
const VALUE_CHOICE = 'write if condition { x = a; } else { x = b; }, or a ?? b for another value in place of null'
/** Where a search for the rest of an expression ends. */
const ENDS: ReadonlySet<string> = new Set(['else', '{', ';', ''])
const BRACKETS: ReadonlyMap<string, string> = new Map([
  ['(', ')'],
  ['[', ']'],
  ['{', '}'],
])
const CLOSING: ReadonlyMap<string, string> = new Map(Array.from(BRACKETS, ([open, close]) => [close, open]))

/** Parts of queries in SQL. */
const CLAUSES: ReadonlyMap<string, string> = new Map([
  ['where', FILTER],
  ['order', `write ${SORT}`],
  ['desc', 'write reverse, which comes before limit'],
  ['offset', 'to go on behind the last key of a page, write after key'],
])
/** What can only be meant as another value in place of null, behind `or`. */
const DEFAULTS: ReadonlySet<string> = new Set(['[', '{', 'null', 'true', 'false', 'None', 'True', 'False'])
const UNITS = /^(m(illi)?s(ec(onds?)?)?|s(ec(ond)?s?)?|m(in(ute)?s?)?|h((ou)?rs?)?|d(ays?)?|w(eeks?)?)$/i
const OPERATORS: ReadonlyMap<string, string> = new Map([
  ['and', '&&'],
  ['or', '||'],
  ['is', '=='],
  ['eq', '=='],
  ['ne', '!='],
  ['mod', '%'],
  ['div', '/'],
  ['like', 'starts(text, "a"), ends or contains'],
  ['between', 'x >= a && x <= b'],
])
