import fc from 'fast-check'
import { expect, test } from 'vitest'
import { parseShape } from '../../lang/parse/parse.ts'
import { scan } from '../../lang/parse/scan.ts'
import { explain } from '../../lang/tools/explain.ts'
import { format } from '../../lang/tools/format.ts'
import { Lexemes } from '../../lang/tools/lexemes.ts'
import { rounds } from '../support/rounds.ts'
import { arbitraryFrom } from './choices.ts'
import { tokensOf } from './examples.ts'
import { randomIndexedModule } from './random-indexes.ts'
import { randomModule } from './random-module.ts'
import { randomTexts } from './random-text.ts'
import { render } from './spelling.ts'

const modules = arbitraryFrom((choices) => randomModule(choices, true, 16, true).text)
const indexed = arbitraryFrom((choices) => render(tokensOf(randomIndexedModule(choices)), choices))
const texts = fc.oneof({ arbitrary: randomTexts, weight: 20 }, { arbitrary: modules, weight: 10 }, indexed)

/**
 * Parses the text and returns its syntax tree. Token indexes are removed, because they shift when parentheses or commas
 * change.
 */
function treeOf(text: string): unknown {
  const outcome = parseShape({ type: 'parse', shape: scan(text).shape })
  if (outcome.type === 'fault') throw new Error(`${text}\n${outcome.sentence}`)
  return JSON.parse(
    JSON.stringify(outcome.tree, (name, value: unknown) => (name === 'at' || name === 'end' ? undefined : value)),
  )
}

function commentsOf(text: string): readonly string[] {
  const pieces = new Lexemes(text)
  const all = Array.from({ length: pieces.tokens.length + 1 }, (_, token) => pieces.comments(token)).flat()
  return all.map(({ start, end }) => text.slice(start, end).replace(/[ \t\r]+$/, '')).sort()
}

test('formatting preserves the syntax tree, literals and comments', () => {
  fc.assert(
    fc.property(texts, (text) => {
      const formatted = format(text)
      expect(treeOf(formatted)).toEqual(treeOf(text))
      expect(scan(formatted).literals).toEqual(scan(text).literals)
      expect(commentsOf(formatted)).toEqual(commentsOf(text))
    }),
    { numRuns: rounds(300, 60) },
  )
})

test('formatting is idempotent', () => {
  fc.assert(
    fc.property(texts, (text) => {
      const formatted = format(text)
      expect(format(formatted)).toBe(formatted)
    }),
    { numRuns: rounds(300, 60) },
  )
})

test('formatting preserves the shape that explain() reports', () => {
  fc.assert(
    fc.property(texts, (text) => {
      const shape = explainedShape(text)
      if (shape === undefined) return
      expect(explainedShape(format(text))).toBe(shape)
    }),
    { numRuns: rounds(100, 20) },
  )
})

function explainedShape(text: string): string | undefined {
  try {
    return explain(text).shape
  } catch {
    return undefined
  }
}
