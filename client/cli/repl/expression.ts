import { SourceTextError } from '../../../lang/errors.ts'
import { shapeGrammar } from '../../../lang/parse/grammar.ts'
import { scanProgram } from '../../../lang/parse/scan.ts'
import { tokensOf } from '../../../lang/parse/tokens.ts'

/**
 * Whether the text is a single expression, which the REPL can evaluate immediately. A trailing semicolon is allowed.
 * However, `get "a";` does not count, because it could be the first statement of a longer program. Neither does `log(…)`.
 */
export function isExpression(text: string): boolean {
  try {
    const { shape } = scanProgram(text)
    if (tokensOf(shape)[0] === 'log') return false
    if (shape.endsWith(';') && shapeGrammar.match(shape, 'Statement_get').succeeded()) return false
    return shapeGrammar.match(shape.replace(/;$/, ''), 'Expression').succeeded()
  } catch (error) {
    if (error instanceof SourceTextError) return false
    throw error
  }
}
