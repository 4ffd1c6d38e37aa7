import { readFileSync } from 'node:fs'
import * as ohm from 'ohm-js'
import { GRAMMAR_RECIPE } from './grammar-recipe.ts'
import { MARKS, SEPARATOR } from './shape-writer.ts'

/** Ohm's functions for precompiled grammars, which are missing from its type declarations. */
declare module 'ohm-js' {
  function makeRecipe(recipe: unknown): Grammar
  interface Grammar {
    /** Serializes the grammar as JSON. */
    toRecipe(): string
  }
}

/**
 * The grammar for parsing shapes. A shape is a program whose literals have been replaced by placeholders (see
 * `Scanned.shape`). This grammar extends the language's grammar in two ways: it accepts the placeholders, and it treats
 * `SEPARATOR` as whitespace.
 *
 * The build precompiles this grammar into `GRAMMAR_RECIPE`, to save about 170 ms of CPU time at startup.
 */
export const shapeGrammar = GRAMMAR_RECIPE === undefined ? readGrammars() : ohm.makeRecipe(JSON.parse(GRAMMAR_RECIPE))

/** The grammar in grammar.ohm. */
export const grammar = shapeGrammar.superGrammar

function readGrammars(): ohm.Grammar {
  const Decree = ohm.grammar(readFileSync(new URL('./grammar.ohm', import.meta.url), 'utf8'))
  return ohm.grammar(
    `DecreeShape <: Decree {
      string := ${quoted(MARKS.string)}
      int := ${quoted(MARKS.int)}
      float := ${quoted(MARKS.float)}
      lowest := ${quoted(MARKS.lowest)}
      templateHead<quote> := ${quoted(MARKS.head)}
      templateMiddle<quote> := ${quoted(MARKS.middle)}
      templateTail<quote> := ${quoted(MARKS.tail)}
      spaces := ${quoted(SEPARATOR)}*
    }`,
    { Decree },
  )
}

function quoted(character: string): string {
  return `"\\u{${character.charCodeAt(0).toString(16)}}"`
}
