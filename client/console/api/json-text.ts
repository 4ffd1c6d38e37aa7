import { readJson } from '../../../lang/json/read.ts'
import { partsOf, splitMember } from '../../../lang/json/splitter.ts'
import { closing, group, indent, type Layout, line, renderLayout, softline } from '../../../lang/tools/layout.ts'

// These functions work directly on JSON text, because converting it to JavaScript values would round large ints, turn
// 1.0 into 1, and lose keys such as `__proto__`. They assume that the text is valid JSON, such as a response from a
// node.

/** The name of a value's type in Decree's language. */
export type ValueType = 'null' | 'bool' | 'int' | 'float' | 'string' | 'bytes' | 'list' | 'map'

/**
 * Matches the JSON encoding of a `bytes` value. A map with a `$bytes` key does not match, because nodes escape that
 * key.
 */
const BYTES = /^\{\s*"\$bytes"\s*:\s*"([A-Za-z0-9+/=]*)"\s*\}$/

export function typeOf(json: string): ValueType {
  switch (json[0]) {
    case '{':
      return BYTES.test(json) ? 'bytes' : 'map'
    case '[':
      return 'list'
    case '"':
      return 'string'
    case 'n':
      return 'null'
    case 't':
    case 'f':
      return 'bool'
    default:
      return /[.eE]/.test(json) ? 'float' : 'int'
  }
}

/** Decodes a value of type `bytes`. */
export function bytesIn(json: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(atob(BYTES.exec(json)?.[1] ?? ''), (character) => character.charCodeAt(0))
}

/** Splits a JSON object into a map from member name to JSON text. */
export function membersOf(json: string): ReadonlyMap<string, string> {
  return new Map(
    partsOf(json).map((part) => {
      const { key, value } = splitMember(part) ?? { key: '""', value: part }
      return [JSON.parse(key) as string, value]
    }),
  )
}

/** Splits a JSON array into the JSON texts of its items. */
export const itemsOf: (json: string) => readonly string[] = partsOf

/** Matches a string, a punctuation character, a number or a constant. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},:]|[^\s"[\]{},:]+/g

/**
 * Pretty-prints JSON text, wrapping lines at `columnsMax` characters. Long strings are not split and may exceed the
 * limit. Numbers are preserved exactly.
 */
export function pretty(json: string, columnsMax = 80): string {
  const open: Layout[][] = [[]]
  for (const [token] of json.matchAll(TOKEN)) {
    const top = open.at(-1)
    if (token === '{' || token === '[') open.push([])
    else if (token === '}' || token === ']') {
      const content = open.pop() ?? []
      const bracket = token === '}' ? '{' : '['
      const isEmpty = content.length === 0
      open.at(-1)?.push(isEmpty ? bracket + token : group(bracket, indent([softline, content]), closing(''), token))
    } else if (token === ',') top?.push(',', line)
    else top?.push(token === ':' ? ': ' : token)
  }
  return renderLayout(open.flat(), 0, columnsMax)
}

/** Pretty-prints JSON text with each array item and each object property on its own line. */
export function indentJson(json: string): string {
  return pretty(json, 0)
}

/**
 * Whether two JSON texts represent the same value. Comparing the texts is not enough, because nodes sort map keys and
 * normalize numbers and strings.
 */
export function isSameValue(one: string, other: string): boolean {
  return canonical(one) === canonical(other)
}

function canonical(json: string): string {
  const value = readJson<unknown>(json, {
    number: (digits, isFloat) => ({ number: isFloat ? `float ${Number(digits)}` : String(BigInt(digits)) }),
    map: (entries) => ({ map: [...entries].sort(([one], [other]) => (one < other ? -1 : 1)) }),
    fault: (sentence) => new Error(sentence),
    allowsHalfPairs: true,
  })
  return JSON.stringify(value)
}
