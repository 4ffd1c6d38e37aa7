import { limits } from '../limits.ts'
import type { Value } from '../value.ts'
import { type BuiltinCall, define } from './call.ts'
import { characterCount } from './characters.ts'
import { Search } from './search.ts'
import { weights } from './weights.ts'

/**
 * Case conversion follows Unicode's default rules, regardless of the machine's locale. It may change the string's
 * length.
 */
const upper = define('upper(s)', 'string -> string', 's in upper case', ([s = null], call) =>
  convertCase(call.string(s, 's'), (text) => text.toUpperCase(), call),
)

const lower = define('lower(s)', 'string -> string', 's in lower case', ([s = null], call) =>
  convertCase(call.string(s, 's'), (text) => text.toLowerCase(), call),
)

/** Like JavaScript's `trim`, this removes Unicode white space, line breaks and U+FEFF. */
const trim = define('trim(s)', 'string -> string', 's without white space at both ends', ([s = null], call) => {
  const text = call.string(s, 's')
  call.weigh(text.length)
  return text.trim()
})

const split = define(
  'split(s, sep)',
  'string -> [string]',
  'the parts of s between occurrences of sep, or its characters if sep is empty',
  ([s = null, sep = null], call) => {
    const text = call.string(s, 's')
    const separator = call.string(sep, 'sep')
    return separator === '' ? charactersOf(text, call) : splitAtSeparator(text, separator, limits.elementsMax, call)
  },
)

const join = define(
  'join(list, sep)',
  '[string], string -> string',
  'the strings of a list, joined with sep',
  ([list = null, sep = null], call) => {
    const strings = call.list(list, 'list')
    const separator = call.string(sep, 'sep')
    return strings.length === 0 ? '' : joinStrings(strings, separator, call)
  },
)

const starts = define('starts(s, a)', 'string -> bool', 'whether s starts with a', ([s = null, a = null], call) => {
  const text = call.string(s, 's')
  const beginning = call.string(a, 'a')
  call.weigh(beginning.length)
  return text.startsWith(beginning)
})

const ends = define('ends(s, a)', 'string -> bool', 'whether s ends with a', ([s = null, a = null], call) => {
  const text = call.string(s, 's')
  const end = call.string(a, 'a')
  call.weigh(end.length)
  return text.endsWith(end)
})

const replace = define(
  'replace(s, a, b)',
  'string -> string',
  's with every a replaced by b',
  ([s = null, a = null, b = null], call) => {
    const text = call.string(s, 's')
    const old = call.string(a, 'a')
    const replacement = call.string(b, 'b')
    if (old === '') throw call.invalid('a must not be empty')
    const parts = splitAtSeparator(text, old, Number.POSITIVE_INFINITY, call)
    if (parts.length === 1) return text
    call.weigh(text.length + old.length + replacement.length)
    const growth = Buffer.byteLength(replacement) - Buffer.byteLength(old)
    call.build(Buffer.byteLength(text) + (parts.length - 1) * growth)
    return parts.join(replacement)
  },
)

export const strings = [upper, lower, trim, split, join, starts, ends, replace]

/** Converts case. Non-ASCII text costs more, because it is slower to convert and one character can expand to three. */
function convertCase(text: string, convert: (text: string) => string, call: BuiltinCall): string {
  call.weigh(text.length)
  const isAscii = Buffer.byteLength(text) === text.length
  call.weigh(isAscii ? text.length : text.length * 6)
  const converted = convert(text)
  call.build(Buffer.byteLength(converted))
  return converted
}

function charactersOf(text: string, call: BuiltinCall): readonly string[] {
  call.weigh(text.length)
  call.buildElements(characterCount(text), weights.piece)
  return Array.from(text)
}

/** Splits a text at a separator, which must not be empty. Throws if there are more than `partsMax` parts. */
function splitAtSeparator(text: string, separator: string, partsMax: number, call: BuiltinCall): readonly string[] {
  call.weigh((text.length + separator.length) * weights.searched)
  const meter = call.meter()
  const search = Search.of(text, separator)
  const parts: string[] = []
  let start = 0
  for (;;) {
    meter.add(weights.piece)
    if (parts.length === partsMax) call.checkCount(partsMax + 1)
    const found = search.next(start)
    if (found === -1) break
    parts.push(text.slice(start, found))
    start = found + separator.length
  }
  parts.push(text.slice(start))
  return parts
}

/** Joins a non-empty list of strings. If the result would exceed the size limit, throws without building it. */
function joinStrings(strings: readonly Value[], separator: string, call: BuiltinCall): string {
  const meter = call.meter()
  meter.add(separator.length)
  let bytes = Buffer.byteLength(separator) * (strings.length - 1)
  for (const element of strings) {
    if (typeof element !== 'string') throw call.wrongType('the elements', 'strings', element)
    meter.add(weights.visit + element.length)
    bytes += Buffer.byteLength(element)
    if (bytes > limits.valueBytesMax) break
  }
  call.build(bytes)
  return strings.join(separator)
}
