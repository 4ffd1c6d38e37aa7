import type { ModuleNode } from '../ast.ts'
import { syntaxErrorFromMatch } from '../diagnostics/syntax-fault.ts'
import { grammar } from '../parse/grammar.ts'
import { isModule } from '../parse/header.ts'
import { type ParseOutcome, treeOf } from '../parse/parse.ts'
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

/** Parses a module and returns its syntax tree. Throws if the text is not a module. */
export function parseModule(text: string): ModuleNode {
  const tree = treeOf(parseDirectly(text))
  if (tree.type !== 'module') throw new Error('the text is not a module')
  return tree
}

const builder = new TreeBuilder(grammar)
