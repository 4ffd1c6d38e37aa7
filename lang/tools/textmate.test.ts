import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const EXTENSION = new URL('../../docs/editors/vscode/', import.meta.url)

function read(path: string): string {
  return readFileSync(new URL(path, EXTENSION), 'utf8')
}

const { contributes } = JSON.parse(read('package.json'))
const source = read(contributes.grammars[0].path)

/**
 * Returns the words in the first capture group of every match, sorted and deduplicated. An alternation such as `a|b` is
 * split into separate words.
 */
function wordsIn(text: string, pattern: RegExp): readonly string[] {
  return [...new Set([...text.matchAll(pattern)].flatMap(([, words = '']) => words.split('|')))].sort()
}

test("the TextMate grammar highlights exactly the language's keywords", () => {
  const grammar = readFileSync(new URL('../parse/grammar.ohm', import.meta.url), 'utf8')
  const wordRules = grammar.match(/^ {2}\w+Word\b.*=.*$/gm)?.join() ?? ''
  // Add `call` and `keep` by hand. They are recognized outside the parser, so grammar.ohm does not list them.
  const words = [...wordsIn(wordRules, /"(\w+)"/g), 'call', 'keep'].sort()
  expect(wordsIn(source, /\(([a-z|]+)\)/g)).toEqual(words)
})

test('the TextMate grammar includes exactly the rules that it defines', () => {
  expect(wordsIn(source, /"include": "#(\w+)"/g)).toEqual(Object.keys(JSON.parse(source).repository).sort())
})

test("the extension's manifest is consistent with its files", () => {
  expect(JSON.parse(source).scopeName).toBe(contributes.grammars[0].scopeName)
  expect(JSON.parse(read(contributes.languages[0].configuration)).comments.lineComment).toBe('//')
})
