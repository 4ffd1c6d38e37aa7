import { limits } from '../../lang/limits.ts'
import { scan } from '../../lang/parse/scan.ts'

/** Builds a program close to the size limit by repeating `unit` between `before` and `after`. */
export function fillToByteLimit(before: string, unit: string, after: string): string {
  const left = limits.programBytesMax - Buffer.byteLength(before) - Buffer.byteLength(after)
  return before + unit.repeat(Math.floor(left / Buffer.byteLength(unit))) + after
}

/** Like `fillToByteLimit`, but also keeps the program within the token limit. */
export function fillToTokenLimit(before: string, unit: string, after: string): string {
  const left = limits.programTokensMax - scan(before).tokens - scan(after).tokens
  const most = before + unit.repeat(Math.floor(left / scan(unit).tokens)) + after
  const filledText = fillToByteLimit(before, unit, after)
  return most.length < filledText.length ? most : filledText
}

/** Generates a program nested to a given depth. */
export interface Nest {
  readonly nest: (depth: number) => string
  /** The number of nesting levels that each repetition adds. */
  readonly levels: number
}

function nested(before: string, open: string, middle: string, close: string, after: string, levels = 1): Nest {
  return { levels, nest: (depth) => before + open.repeat(depth) + middle + close.repeat(depth) + after }
}

/**
 * Builds a module of `length` programs, each calling the next. `body` takes a call such as `p1()` and returns the body
 * of the calling program.
 */
export function callChain(length: number, body: (call: string) => string): string {
  const programs = Array.from({ length }, (_, index) => {
    return `program p${index}() { ${index === length - 1 ? 'return 1;' : body(`p${index + 1}()`)} }`
  })
  return `module m; export ${programs.join('\n')}`
}

/** A program generator for each language construct that can be nested. */
export const nests: readonly (readonly [string, Nest])[] = [
  ['parentheses', nested('x = ', '(', '"a"', ')', ';')],
  ['lists', nested('x = ', '[', '', ']', ';')],
  ['maps', nested('x = ', '{a:', '1', '}', ';')],
  ['maps with computed keys', nested('x = {', '({(', '"a"', '):1}.a)', ': 1};', 3)],
  ['calls', nested('x = ', 'str(', '"a"', ')', ';')],
  ['indexes', nested('x = []; y = ', 'x[', '0', ']', ';')],
  ['negations', nested('x = ', '!', 'true', '', ';')],
  ['spaced negations', nested('x = ', '! /**/\n', 'true', '', ';')],
  ['minus signs', nested('x = ', '-', '1', '', ';')],
  ['minus signs after operators', nested('x = 1 ', '+ -(1', '', ')', ';', 2)],
  ['scans after scans', nested('x = ', 'scan "a" after ', '"a"', '', ';')],
  ['scans limited by scans', nested('x = ', 'scan "a" limit ', '1', '', ';')],
  ['computed keys', nested('x = ', 'get (', '"a"', ')', ';')],
  ['computed keys of scans', nested('x = ', 'scan (', '"a"', ')', ';', 2)],
  ['TTLs', nested('put "a" 1 ttl ', '-(', '1', ')', ';', 2)],
  ['keys of expires', nested('x = ', 'expires (', '"a"', ')', ';')],
  ['templates', nested('x = ', '$"a{', '1', '}b"', ';')],
  ['templates as keys', nested('x = ', "exists $'{", '1', "}'", ';')],
  ['calls as keys', nested('x = ', 'revision key(', '1', ')', ';')],
  ['items of comprehensions', nested('l = [1]; x = ', '[', 'a', ' for a in l]', ';')],
  ['sources of comprehensions', nested('l = [1]; x = ', '[a for a in ', 'l', ']', ';')],
  ['filters of comprehensions', nested('l = [1]; x = ', '[a for a in l if a in ', 'l', ']', ';')],
  ['conditionals', nested('x = ', 'true ? (', '1', ') : 2', ';')],
  ['optional indexes', nested('x = [0]; y = ', 'x?.[', '0', ']', ';')],
  ['list types', nested('module m; export program p(): ', '[', 'int', ']?', ' {}')],
  ['record types', nested('module m; export program p(): ', '{a: ', 'int', '}?', ' {}')],
  ['blocks', nested('', 'if!true{', '', '}', '', 1)],
  ['else blocks', nested('', 'if true{}else{', '', '}', '')],
  ['loops', nested('', 'for a in []{', '', '}', '')],
]

/** Programs of various kinds that are just within the size limits. */
export const largestPrograms: readonly (readonly [string, string])[] = [
  ['a sum', fillToTokenLimit('a = "x"; b = ', 'a + ', 'a;')],
  ['a list', fillToTokenLimit('a=[', '1,', '1];')],
  ['a map', `a={${Array.from({ length: 1_990 }, (_, index) => `k${index}:1`).join()}};`],
  ['the shortest statements', fillToTokenLimit('', 'a=1;', '')],
  ['puts', fillToTokenLimit('', 'put "a" "b";', '')],
  ['reads of many keys', Array.from({ length: 2_666 }, (_, index) => `get "${index}";`).join('')],
  ['many names', Array.from({ length: 2_000 }, (_, index) => `a${index}=1;`).join('')],
  ['many parameters', `x=[${Array.from({ length: 3_990 }, (_, index) => `$a${index}`).join()}];`],
  ['else ifs', fillToTokenLimit('a = false; if a { }', ' else if a { }', '')],
  ['conditionals', fillToTokenLimit('a = false; b = ', 'a ? 1 : ', '2;')],
  ['optional steps', fillToTokenLimit('a = null; b = a', '?.a', ';')],
  ['comprehensions', fillToTokenLimit('l = [1];', 'l = [a for a in l];', '')],
  ['one template', `a = 1; b = $"${'{a}'.repeat(3_990)}";`],
  ['braces in a template', fillToByteLimit('a = $"', '{{}}', '{1}";')],
  [
    'many programs',
    `module m; export ${Array.from({ length: 1_300 }, (_, index) => `program p${index}() {}`).join('')}`,
  ],
  [
    'many arguments',
    `module m; export program p(${Array.from({ length: 1_590 }, (_, index) => `a${index}: int?`).join()}) {}`,
  ],
  ['exponentially many calls', callChain(limits.callDepthMax, (call) => `${call};`.repeat(100))],
  ['one string', fillToByteLimit('put "a" "', 'x', '";')],
  ['one escaped string', fillToByteLimit('put "a" "', '\\u0041', '";')],
  ['one comment', fillToByteLimit('/*', ' "', '*/')],
  ['comments', fillToByteLimit('', '/**/', '')],
  ['white space', fillToByteLimit('', ' ', '')],
  ['lines', fillToByteLimit('', '\n', ';')],
  ['names', fillToTokenLimit('', 'a ', '')],
  ['closing brackets', fillToTokenLimit('', ')', '')],
  ['dots', fillToTokenLimit('a=a', '.', '')],
  ['an error at its end', fillToTokenLimit('', 'put "a" "b";', ';')],
  ['an error at the end of one line of wide characters', fillToByteLimit('/*', '😀', '*/ ;')],
  ['an unknown name at its end', fillToTokenLimit('', 'put "a" "b";', 'b=c;')],
  ['too many tokens', fillToByteLimit('', 'a=1;', '')],
  ['a missing semicolon at its end', fillToTokenLimit('', 'a=1;', 'a=1')],
]
