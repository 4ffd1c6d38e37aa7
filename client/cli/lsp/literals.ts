import { isWord } from '../../../lang/module/signature.ts'
import { fieldNamed } from '../../../lang/module/variants.ts'
import { caseOf, describe, type Inferred, recordOf } from '../../../lang/types/inferred.ts'
import { inferExpected, statementStart } from './infer.ts'
import { itemsOf, openBrackets, type Place, Source } from './source.ts'
import type { Suggestion } from './suggestion.ts'

// In each function, `place` is the token of `source` that contains the placeholder for the cursor.

/** Suggests the fields that a record literal lacks. Returns undefined if no field of a record belongs here. */
export function completeLabel(source: Source, { section, index, token }: Place): readonly Suggestion[] | undefined {
  const { tokens } = section
  const word = (at: number) => tokens[at]?.text ?? ';'
  const open = openBrackets(tokens, index).at(-1) ?? -1
  if (word(open) !== '{' || !'{,'.includes(word(index - 1)) || statementStart(tokens, index) > open) return undefined
  const value = word(index + 1) === ':' ? '' : word(index + 1) === ',' ? ': 0' : ': 0,'
  const expected = expectedAt(
    source.text.slice(0, token.end) + value + source.text.slice(token.end),
    tokens[open]?.start ?? 0,
    token.end,
  )
  const present = new Set(itemsOf(tokens, open).map((item) => item.find((each) => each !== token)?.text))
  return caseOf(expected, 'map')?.fields && fieldSuggestions(expected).filter(({ label }) => !present.has(label))
}

/** Suggests the fields of a map, with their `///` comments. */
export function fieldSuggestions(type: Inferred): readonly Suggestion[] {
  const map = caseOf(type, 'map')
  const record = recordOf(type)
  const { fields = [] } = (map?.variants?.length === 1 ? map.variants[0] : map) ?? {}
  return Array.from(fields, ([label, field]): Suggestion => {
    const doc = record && fieldNamed(record, label)?.doc
    return { label, kind: 'field', detail: describe(field), ...(doc && { documentation: doc }) }
  }).filter(({ label }) => isWord(label))
}

/** Suggests the strings of a union: without quotes inside a string, and with quotes in the place of a missing value. */
export function completeString(
  source: Source,
  { section, index, token }: Place,
  cursor: number,
): readonly Suggestion[] {
  const quote = /^["']/.exec(token.text)?.[0]
  if (!quote && (token.text !== '_' || !/^(:|[=!]?=)$/.test(section.tokens[index - 1]?.text ?? ''))) return []
  // An unclosed string extends to the next quote, or to the end of the declaration.
  const isClosed = quote && source.isScannable && !token.text.includes('\n')
  const before = source.text.slice(0, token.start)
  const after = source.text.slice(isClosed ? token.end : cursor + 1)
  const { values = [] } = caseOf(expectedAt(`${before}"_"${after}`, token.start, token.start), 'string') ?? {}
  return Array.from(values, (text) => {
    const written = JSON.stringify(text)
    return { label: quote ? written.slice(1, -1).replaceAll("'", quote === "'" ? "\\'" : "'") : written, kind: 'value' }
  })
}

/** The type that is expected of the literal that begins at `offset`. The code may be unfinished after `cursor`. */
function expectedAt(text: string, offset: number, cursor: number): Inferred {
  const source = new Source(text)
  const section = source.sectionAt(offset)
  const index = section?.tokens.findIndex(({ start }) => start === offset) ?? -1
  const token = section?.tokens[index]
  return (section && token && inferExpected(source, { section, index, token }, cursor)?.type) ?? []
}
