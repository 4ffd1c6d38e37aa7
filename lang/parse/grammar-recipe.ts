/**
 * The precompiled grammar: the result of `readGrammars` in grammar.ts, serialized as JSON. The build generates this
 * value, so it is undefined when running from source. The grammar is stored in a module rather than a data file so that
 * bundlers include it.
 */
export const GRAMMAR_RECIPE: string | undefined = undefined
