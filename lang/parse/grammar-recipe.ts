/**
 * The precompiled grammar: the result of `readGrammars` in grammar.ts, serialized as JSON. It is undefined when running
 * from source, and the build replaces this module with a generated one. A module is used instead of a data file so that
 * bundlers include it.
 */
export const GRAMMAR_RECIPE: string | undefined = undefined
