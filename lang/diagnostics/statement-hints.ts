import { builtins } from '../builtins/index.ts'
import { clauseWords, expressionWords, keyWords, reservedWords, statementWords } from '../parse/words.ts'
import { callOf } from './expression-hints.ts'
import { adviceOnClause, adviceOnStatement, COUNTING, CREATE, isReturning, LOOP, READ } from './foreign-statements.ts'
import { shown } from './shown.ts'
import { suggestion } from './suggestion.ts'
import { isAhead, isNumber, isString, isWord, type SyntaxPlace } from './syntax-place.ts'

// Rules about mistakes in statements. syntax-hint.ts has their order.

export function parameters({ found, next, expected }: SyntaxPlace): string | undefined {
  if (found === '$') return 'a parameter is written as $ and a name behind it'
  if (found.startsWith('$') && expected.has('"abort"') && next !== '=') return READ
  if (found.startsWith('$') && expected.has('a name')) return 'a parameter cannot be assigned'
  return undefined
}

/** A statement that begins with an unknown word, which the parser took for a variable. */
export function beginnings(place: SyntaxPlace): string | undefined {
  const { found, next, before, isBehindFirstName } = place
  if (!isBehindFirstName) return undefined
  const word = before(1)
  const name = shown(pathOf(before))
  if ((found === '+' || found === '-') && next === found) return `write ${name} ${found}= 1`
  if (SIGNS_THAT_ASSIGN.has(found) && next === '=') return `write ${name} = ${name} ${found} ...`
  if (found === '==' || found === ':') return 'to assign, write ='
  const lower = word.toLowerCase()
  if (lower === 'del' && isWord(found) && (next === '[' || next === '.'))
    return `write ${found} = unset(${found}, key);`
  if (before(2) === '.') return isReturning(lower) ? adviceOnStatement(lower) : changing(place)
  if (lower === 'delete' && found.toLowerCase() === 'from') return 'write delete key;'
  if (reservedWords.has(lower)) {
    return isWord(found) && keyWords.has(lower)
      ? `write ${lower} in lower case, and a literal key in quotes`
      : `write ${lower}, in lower case`
  }
  const advice = adviceOnClause(lower, (clause) => isAhead(place, clause)) ?? adviceOnStatement(lower)
  if (advice !== undefined) return advice
  if (found === '(') {
    return `a call is no statement: use what it gives, as in x = ${name}(...); or return ${name}(...);`
  }
  const isAlone = found === ';' || found === ''
  return (isAlone ? '' : suggestion(word, statementWords).slice(2)) || STATEMENT
}

/** The variable before the place, or the part of it: `user.age`. */
function pathOf(before: SyntaxPlace['before']): string {
  let path = before(1)
  for (let distance = 2; before(distance) === '.'; distance += 2) path = `${before(distance + 1)}.${path}`
  return path
}

/** A method as a statement, which changes a value in other languages. */
function changing({ found, before }: SyntaxPlace): string | undefined {
  const call = found === '(' ? callOf(before) : undefined
  return call === undefined ? undefined : `values have no methods: write ${shown(before(3))} = ${call};`
}

export function unfinished({ found, before }: SyntaxPlace): string | undefined {
  const word = before(1)
  if ((word === 'return' || word === 'abort') && (found === ';' || found === '}' || found === '')) {
    return `${word} takes a value; where there is nothing to tell, write ${word} null;`
  }
  return undefined
}

/** Mistakes in `get`, `put` and `delete`. */
export function keys({ found, next, before, expected, isBeforeBlock }: SyntaxPlace): string | undefined {
  const [last, first] = [before(1), before(2)]
  const word = keyWords.has(first) ? first : ''
  if (word !== '' && found === '(' && builtins.has(last)) return `${KEY}: write ${word} (${last}(...))`
  if (before(1) === ')' && builtins.has(before(openingOf(before) + 1)) && before(openingOf(before) + 2) === 'put') {
    return `${KEY}: write put (${before(openingOf(before) + 1)}(...)) value;`
  }
  if (first === 'put' && found === ':' && isString(next)) return 'write put key value; with nothing between them'
  const isAfterKey = (first === 'put' || TAKES_KEY.has(first)) && !isBeforeBlock
  if (isAfterKey && isWord(last) && KEY_SEPARATORS.has(found)) {
    return `a literal key is written in quotes, such as "${shown(last)}${found}1"`
  }
  if (first === 'put' && (found === '=' || found === ',')) return 'write put key value; with nothing between them'
  if (first === 'put' && (found === '+' || found === '.'))
    return `${KEY}: write put (a ${found === '+' ? '+ ' : '.'}b) value;`
  if (first === 'delete' && last.toLowerCase() === 'from') return 'write delete key;'
  if (first === 'delete' && found === '+') return `${KEY}: write delete (a + b);`
  if (first === 'delete' && isWord(last) && (found === '.' || found === '[')) {
    return `write ${last} = unset(${last}, key); or for the key that it names, delete (${last}${found === '.' ? '.name' : '[...]'});`
  }
  if (first === '(' && before(3) === 'put' && found === ',') return 'write put key value; without parentheses'
  if (expected.size === 1 && expected.has('";"') && TAKES_KEY.has(first)) {
    if (first === 'get' && SIGNS.test(found)) {
      return 'a get statement takes a key only: to go on with its value, write x = get ...'
    }
    if (found === ',') return `${first} takes one key`
  }
  if (found === '=' && reservedWords.has(last)) return `${last} is a reserved word`
  return undefined
}

/** The distance of the bracket that the last token before the place closes. */
function openingOf(before: SyntaxPlace['before']): number {
  let distance = 1
  for (let depth = 1; depth > 0 && before(distance) !== ''; ) {
    distance += 1
    if (before(distance) === ')') depth += 1
    if (before(distance) === '(') depth -= 1
  }
  return distance
}

/** Mistakes with `ttl` and `expires`, which are also names of variables. */
export function expiry({ found, next, before, expected }: SyntaxPlace): string | undefined {
  const last = before(1)
  const isBehindValue = expected.has('"ttl"')
  if (found === 'ttl' && expected.has('";"') && last !== 'expires') return 'ttl stands behind the value of a put only'
  if (!expected.has('"??"')) return last === 'ttl' && NO_TTL.has(found) ? TTL : undefined
  if (isBehindValue && found === ',' && next === 'ttl') return 'before ttl there is no comma'
  if (isBehindValue && last === 'ttl' && (isWord(found) || isString(found) || isNumber(found))) {
    return 'the value is missing: write put key value ttl 60s;'
  }
  if (last === 'expires' && clauseWords.has(found))
    return `for the key that this variable names, write expires (${found})`
  if (isBehindValue && found.toLowerCase() === 'px') return 'write ttl'
  if (isBehindValue && (EXPIRIES.has(found.toLowerCase()) || (found === 'for' && isNumber(next))))
    return 'write ttl and a time with its unit, such as ttl 60s'
  if (isBehindValue && found.toLowerCase() === 'nx') return CREATE
  return undefined
}

export function loops(place: SyntaxPlace): string | undefined {
  const { found, before, expected } = place
  if (before(1) === 'for' && found === '(') return isAhead(place, 'of') || isAhead(place, 'in') ? LOOP : COUNTING
  if (before(2) === 'for' && expected.has('"in"') && found === 'of') return 'write in'
  if (before(2) === 'for' && expected.has('"in"') && found !== '') return LOOP
  if (before(4) === 'for' && expected.has('"in"') && found === ',') return 'for takes one name or two'
  return undefined
}

export function blocks({ found, next, before, expected, isBeforeBlock }: SyntaxPlace): string | undefined {
  if (isBeforeBlock) {
    if (found === 'then' || found === 'do' || found === ':') return 'behind the condition stands { ... }'
    if (statementWords.has(found) && found !== 'if' && before(1).toLowerCase() !== 'not')
      return 'the statements of a branch or loop stand in { }'
    const advice = isWord(found) ? adviceOnStatement(found) : undefined
    if (advice !== undefined) return `the statements of a branch or loop stand in { }, and ${advice}`
    if (found === '' && before(1) === '}') return 'the { } just before was read as a map: the condition is missing'
  }
  if (!expected.has('"abort"')) return undefined
  if (found === '{') return 'a block stands behind if, else or for only, and a map is no statement'
  if (found === 'else') return 'else stands right behind the block of an if'
  if (found === '}') return 'there is no block to be closed here'
  if (found === ';' && before(1) === '}') return 'behind a block there is no semicolon'
  if (found === ';') return 'a semicolon alone is no statement'
  if (found === '-' && next === '-') return 'a comment begins with //'
  if (expressionWords.has(found) && next !== '=') return `${READ.slice(0, -3)}${found} ...`
  if (statementWords.has(found) || reservedWords.has(found) || isWord(found) || next === '') return undefined
  return READ
}

export function semicolons({ found, next, before, expected }: SyntaxPlace): string | undefined {
  if (!expected.has('";"')) return undefined
  const isBeginning = statementWords.has(found) || (isWord(found) && next === '=')
  return isBeginning && before(1) !== ';' ? 'the statement before it needs a ; at its end' : undefined
}

const STATEMENT = 'a statement begins with get, put, delete, if, for, return, abort, or with a variable and ='
const TTL = 'ttl takes the time to live, such as ttl 60s'
const KEY = 'a computed key stands in parentheses'
const TAKES_KEY: ReadonlySet<string> = new Set(['get', 'delete'])
/** Signs that separate the parts of keys, such as `user/1`. */
const KEY_SEPARATORS: ReadonlySet<string> = new Set([':', '/'])
const SIGNS_THAT_ASSIGN: ReadonlySet<string> = new Set(['*', '/', '%'])
/** What follows `ttl` where the time is missing or set off. */
const NO_TTL: ReadonlySet<string> = new Set([';', '}', '', ':', '='])
/** What other languages call the time to live. */
const EXPIRIES: ReadonlySet<string> = new Set(['ex', 'px', 'expire', 'expires', 'expiry', 'lease', 'timeout', 'ttlms'])
/** Tokens that can continue an expression. */
const SIGNS = /^[-+*/%<>=!&|?.[]/
