import { syntaxErrorFromMatch } from '../diagnostics/syntax-fault.ts'
import { grammar } from '../parse/grammar.ts'
import { isModule } from '../parse/header.ts'
import type { ParseOutcome } from '../parse/parse.ts'
import { scan } from '../parse/scan.ts'
import { Tokens } from '../parse/tokens.ts'
import { TreeBuilder } from '../parse/tree-builder.ts'

/**
 * A reference parser for testing `parseShape`. It runs grammar.ohm on the source exactly as written. Throws a
 * SourceTextError if the text cannot be tokenized.
 */
export function parseDirectly(text: string): ParseOutcome {
  const tokens = new Tokens()
  scan(text, {
    token: (start, end, kind) => tokens.add(start, end, kind === 'string' || kind === 'int' || kind === 'float'),
  })
  const match = grammar.match(text, isModule(text) ? 'Module' : 'Program')
  if (match.succeeded()) return { type: 'tree', tree: builder.build(match, tokens) }
  const { code, message, at } = syntaxErrorFromMatch(text, match, tokens)
  return { type: 'fault', code, sentence: message, at }
}

const builder = new TreeBuilder(grammar)
