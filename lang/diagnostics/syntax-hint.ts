import { reservedWords, scanWords, statementWords } from '../parse/words.ts'
import { nearestName } from './suggestion.ts'

/** The fallback hint when no specific correction applies. */
export const TOUR = 'see docs/tour.md for the syntax'

/**
 * Returns a hint for a syntax error, or undefined if none applies. `expected` holds the tokens that the grammar accepts
 * at the error position.
 *
 * `context` lists the surrounding tokens, separated by spaces, with `@` before the unexpected token. Strings appear as
 * `""` and numbers as `0`, so `put "a" = 5;` becomes `put "" @ = 0 ;`. A template's first, middle and last text
 * segments appear as `"{`, `}{` and `}"`.
 */
export function syntaxHint(context: string, expected: ReadonlySet<string>): string | undefined {
  for (const [required, pattern, hint] of HINTS) {
    const match = required === ANYWHERE || expected.has(required) ? pattern.exec(context) : null
    if (match !== null) return hint.replace(/\$(\d)/g, (_, group) => match[Number(group)] ?? '')
  }
  return undefined
}

/** The hint for a statement that begins with an unknown word. */
export function statementHint(word: string, isInModule: boolean): string {
  const lower = word.toLowerCase()
  if (['let', 'const', 'var', 'local'].includes(word)) return 'variables need no declaration: write name = value'
  if (['elif', 'elsif', 'elseif'].includes(word)) return 'write else if'
  if (['begin', 'commit'].includes(lower)) return 'every program is already one transaction'
  if (word === 'throw' || word === 'raise') return 'write abort value'
  if (word === 'try' || word === 'catch' || word === 'finally') return TRY
  if (word === 'print') return 'write log(value)'
  if (word === 'while') return 'the only loop is for x in list { ... }'
  if (word === 'expires') return UNUSED_VALUE
  if (word === 'module') return '"module name;" must be the first statement'
  if (word === 'export' || word === 'program')
    return isInModule
      ? 'a closing brace is missing before it'
      : 'a file that declares programs must begin with "module name;"'
  if (isInModule && (word === 'index' || word === 'unique')) return INDEX
  if (reservedWords.has(lower)) return `keywords are lower case; ${TOUR}`
  // Short keywords are excluded because they resemble too many words: `set` is not a misspelling of `get`.
  const nearest = nearestName(word, ['return', 'delete', 'abort', 'break', 'continue'])
  return nearest !== undefined && nearest[0] === lower[0] ? `did you mean ${nearest}?` : TOUR
}

// We infer the context of an error from the tokens that the parser expected. For example, `abort` is expected only at
// the start of a statement. `ANYWHERE` matches every context.
const ANYWHERE = ''
const STATEMENT = '"abort"'
const DECLARATION = '"program"'
const TYPE = '"bool"'
const OPERAND = '"null"'
const OPERATOR = '"??"'
const ASSIGNMENT = '"="'

const UNUSED_VALUE = 'assign or return the value'
const INDEX = 'an index is declared outside programs, as in unique index byEmail of user(email);'
const PAGE = 'page takes an index or a declared key, as in page user() after cursor limit 50'
const TRY = 'write try { ... } catch reason { ... }'
const CONDITIONAL = 'a conditional is written condition ? a : b'
const anyOf = (words: Iterable<string>) => `(${[...words].join('|')})`

/**
 * Hints for syntax errors. The first matching entry is used. A hint suggests a specific fix only if the surrounding
 * tokens make the user's intent unambiguous.
 */
const HINTS: readonly (readonly [expected: string, context: RegExp, hint: string])[] = [
  // Modules.
  [DECLARATION, /export @ type /, 'all types are exported; write type Name = ...;'],
  [ANYWHERE, / type (\w+) (?:@ extends |= \{ @ \. \. \. )(\w+) /, 'write type $1 = $2 & {field: T};'],
  [DECLARATION, /export @ const /, 'all constants are exported; leave out "export"'],
  [DECLARATION, /export @ key /, 'all keys are exported; leave out "export"'],
  [
    ANYWHERE,
    /[;}] key \w+ (\( [^)]*(\) )?)?@ (?![[|?])/,
    'a key is declared outside programs, as in key user("user", id: string): User;',
  ],
  [DECLARATION, /export @ (unique|index) /, 'an index cannot be exported; leave out "export"'],
  [
    ANYWHERE,
    /[;}] (unique )?index \w+ of \w+ \( [^;)]*(\w+ @ (desc|asc|\(|\.)|@ -)/,
    'a column is the name of a part or a top-level field; store a computed value in a field, and read with reverse for descending order',
  ],
  [
    ANYWHERE,
    /[;}] (unique )?index \w+ of \w+ \( [^;)]*\) (@ sum |count [^;]*@ (?!export |program |key |type |index |unique ))/,
    'count takes leading columns, and sum follows it with one field, as in count(org, status) sum(points)',
  ],
  [ANYWHERE, /[;{}] (unique @ \w|(unique )?index \w+ [^;=]*@)/, INDEX],
  [DECLARATION, /@ (interface|struct|enum) /, 'write type Name = {field: T}; or type Name = "a" | "b";'],
  [DECLARATION, /@ (function|def|fn|func) |export @/, 'write program name(parameter: type) { ... }'],
  [DECLARATION, /@ module /, 'a file can contain only one module'],
  [DECLARATION, /@ \w/, 'in a module, statements belong inside a program: export program name() { ... }'],
  [TYPE, /\) : @ null /, 'omit the result type if the program returns nothing'],
  [TYPE, /@/, 'the types are string, int, float, bool, bytes, any, [T], {field: T}, {[string]: T} and T?'],
  [ANYWHERE, /: (string|int|float|bool|bytes|any|[A-Z]\w*) @ \[ \]/, 'a list type is written [$1]'],
  [ANYWHERE, /: (\w+) @ \| null /, 'an optional type is written $1?'],
  ['":"', / (\w+) @ \? :/, 'the question mark follows the type: write $1: type?'],
  ['":"', /program \w+ \( ([^)]* )?(\w+) @ [,)]/, 'every parameter needs a type, as in $2: string'],
  ['":"', /program \w+ \( [^)]*\) @ [-\w]/, 'a result type follows a colon'],
  ['a name', /[(,] @ \$\w+ :/, 'parameters of a module have no $'],
  ['a name', new RegExp(`@ ${anyOf(reservedWords)} [:=] |program @ \\w`), 'choose another name'],

  // Templates and conditionals.
  [OPERAND, /["}]\{ @ \}["{]/, 'write a value between the braces, or {{ and }} for literal braces'],
  ['"}"', /["}]\{ [^{}]*@/, 'braces in a template contain one expression; write {{ and }} for literal braces'],
  [ANYWHERE, / f @ "" /, 'a template is written $"text {value}"'],
  ['":"', / \? .*@ \? /, 'a conditional between ? and : needs parentheses'],
  ['":"', / \? [^:{]*@/, CONDITIONAL],
  [OPERATOR, /@ if [^;{]* else /, CONDITIONAL],

  // Operators.
  [OPERATOR, /@ (not|!) in /i, 'write !(x in list)'],
  [OPERATOR, / not @/i, 'write ! instead of not'],
  [OPERATOR, /@ and /i, 'write &&'],
  [OPERATOR, /@ or /i, 'write || for conditions, or ?? for a default value'],
  [OPERATOR, /@ is /i, 'compare with == or !='],
  [OPERAND, / ([=!]=) @ = /, 'write $1'],
  [OPERAND, / < @ > /, 'write !='],
  [ANYWHERE, /\. \w+ @ \( /, 'values have no methods; see docs/reference/functions.md for the functions'],
  [ASSIGNMENT, /@ ([-+]) \1 /, 'write $1= 1'],
  [ASSIGNMENT, /@ (==|: =|(\*|\/|%|\?\?|\|\|) =) /, 'the assignment operators are =, += and -='],
  [ASSIGNMENT, /@ \?\. /, '?. cannot be used in the target of an assignment'],
  ['"=="', / if [^;{,]*@ = (?!>)/, 'to compare, write =='],
  [ANYWHERE, /[\w)\]] \[ [^[\]{?]*@ : /, 'write slice(x, from, to)'],
  [ANYWHERE, / 0 \. @ [;)]|@ \. 0 /, 'a float needs digits on both sides of the point'],
  [OPERATOR, / 0 @ (ms|[smhd]|(second|minute|hour|day)s?) /, 'a duration is written like 90s, 15m, 24h or 7d'],
  ['":"', /[{,] \S+ @ [=,}] /, 'a field is written name: value'],

  // Statements.
  ['"catch"', /\} @ /, TRY],
  ['a name', /\} catch @ /, TRY],
  [OPERAND, / put (\S+ @ [=,:] (?="")|\S+ @ [=,])/, 'write put key value, with nothing between them'],
  [ANYWHERE, /[;{}] (put|get|delete) \w+ @ [:/] /, 'a literal key needs quotes'],
  [
    ANYWHERE,
    /[;{}] delete \w+ @ [.[] /,
    'a computed key needs parentheses; to remove a field from a map, use unset(map, k)',
  ],
  [ANYWHERE, /[;{}] (put|delete) \S+ @ [+.] /, 'a computed key needs parentheses'],
  [ANYWHERE, / ttl @|@ (, )?ttl | put [^;]*@ (ex|px|expires?) /i, 'an expiring key is written put key value ttl 60s'],
  [
    OPERATOR,
    / (scan|page) [^;]*@ (groups|columns) /,
    'either groups or columns can come first, before the other clauses',
  ],
  [
    OPERATOR,
    / (scan|page) [^;]*(@ offset | offset [^;]*@ (from|to|after|reverse) )/,
    'offset comes directly before limit',
  ],
  [
    OPERATOR,
    new RegExp(` (scan|page \\w+ \\() [^;]*@ ${anyOf(scanWords)} `),
    'the order of clauses is from, to, after, reverse, limit',
  ],
  [OPERATOR, / page @ (""|"\{)/, PAGE],
  ['"("', / page \w+ @ ([-+]?=|[.[:]) /, 'the previous statement needs a semicolon'],
  ['"("', / page \w+ @/, PAGE],
  [OPERATOR, / scan [^;]*@ where /i, 'to filter, write [v for k, v in scan prefix if condition]'],
  [ANYWHERE, / for (\w+ (, \w+ )?)?@/, 'write for x in list, or for k, v in scan prefix'],
  ['"]"', / for [^\]]*@ (for|if) /, 'a comprehension has one for and at most one if'],
  [
    '"{"',
    / (if|else|for) ([^;{]* )?@ (:|then|do|put|delete|return|abort|throw|break|continue) /,
    'the body needs braces',
  ],
  [ANYWHERE, new RegExp(`[;{}] ${anyOf(statementWords)} @ = `), '$1 is a reserved word'],
  [ANYWHERE, /@ \$ /, 'a parameter is written $name'],
  [STATEMENT, /@ \$\w+ [-+]?= /, 'a parameter cannot be assigned'],
  [STATEMENT, /@ - - /, 'a comment begins with //'],
  [STATEMENT, /@ (exists|version|revision|scan|true|false|null|\$\w+|0|""|"\{|\[) /, UNUSED_VALUE],
  [STATEMENT, /@ \} /, 'there is no block to close'],
  [
    ANYWHERE,
    /[;{}] get \S+ @ [-+*.[?=<>]/,
    'a get statement takes only a key; use parentheses for a computed key, and return for a value',
  ],
  ['";"', /[;{}] \w+ \( [^;]*\) @ \{ /, 'only if, else and for take a block'],
  [OPERATOR, / put \( \S+ @ , /, 'put is not a function: write put key value'],
  [OPERAND, / abort @ ; /, 'abort needs a value, such as a reason'],
  [STATEMENT, /@ ; /, 'remove this semicolon'],
  [
    '";"',
    new RegExp(`@ (${anyOf([...statementWords, 'export', 'program'])}|\\w+ [-+]?=) `),
    'the previous statement needs a semicolon',
  ],
]
