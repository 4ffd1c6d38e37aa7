/**
 * The result of `readGrammars` in grammar.ts as JSON. It is undefined in the source; the build replaces this module
 * with the generated one. It is a module and not a data file, so that bundlers include it.
 */
export const GRAMMAR_RECIPE: string | undefined = undefined
