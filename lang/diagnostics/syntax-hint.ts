import * as expressions from './expression-hints.ts'
import * as statements from './statement-hints.ts'
import type { Rule, SyntaxPlace } from './syntax-place.ts'

/** Advice on common mistakes, such as habits from other languages: the end of a sentence, or an empty string. */
export function syntaxHint(place: SyntaxPlace): string {
  for (const rule of RULES) {
    const advice = rule(place)
    if (advice !== undefined) return `; ${advice}`
  }
  return ''
}

/** The first rule that applies is used. */
const RULES: readonly Rule[] = [
  expressions.placeholders,
  expressions.choices,
  expressions.signs,
  expressions.numbers,
  statements.parameters,
  statements.beginnings,
  statements.unfinished,
  statements.keys,
  statements.expiry,
  statements.loops,
  statements.blocks,
  expressions.scans,
  expressions.maps,
  expressions.elements,
  expressions.methods,
  statements.semicolons,
  expressions.words,
  expressions.brackets,
]
