import { fileURLToPath } from 'node:url'
import type { Plugin } from 'vite'
import { builtins } from '../../../lang/builtins/index.ts'
import { shapeGrammar } from '../../../lang/parse/grammar.ts'

const BUFFER = fileURLToPath(new URL('./buffer.ts', import.meta.url))

/**
 * The Ohm modules needed to match input against a grammar. Importing only these saves a third of the library's size,
 * because the browser never has to parse a grammar definition.
 */
const MATCHING = ['main-kernel.js', 'deferredInit.js'].map((name) =>
  JSON.stringify(fileURLToPath(new URL(`src/${name}`, import.meta.resolve('ohm-js')))),
)

/** The most frequent kinds of node in Ohm's serialized grammar. A node has the form `[kind, source, ...operands]`. */
const KINDS = ['define', 'app', 'terminal', 'seq', 'alt', 'star', 'opt', 'not']

/**
 * Converts the serialized grammar to code. Nodes become function calls, which are much shorter than JSON. The
 * source text is stripped, because Ohm needs that only to report errors in the grammar itself.
 */
function codeOf(part: unknown): string {
  if (typeof part !== 'object' || part === null) return JSON.stringify(part)
  if (Array.isArray(part)) {
    const isNode = KINDS.includes(part[0]) && typeof part[1] === 'object'
    return isNode ? `${part[0]}(${part.slice(2).map(codeOf)})` : `[${part.map(codeOf)}]`
  }
  if ('sourceInterval' in part || ('source' in part && typeof part.source === 'string')) return 'null'
  return `{${Object.entries(part).map(([name, rule]) => `${name}: ${codeOf(rule)}`)}}`
}

const GRAMMAR_MODULE = `
  import { makeRecipe } from ${MATCHING[0]}
  import ${MATCHING[1]}
  const [${KINDS}] = ${JSON.stringify(KINDS)}.map((kind) => (...operands) => [kind, null, ...operands])
  export const shapeGrammar = makeRecipe(${codeOf(JSON.parse(shapeGrammar.toRecipe()))})
  export const grammar = shapeGrammar.superGrammar`

/** Stubs for the built-in functions. The browser needs only their metadata, because it never runs programs. */
const BUILTINS_MODULE = `export const builtins = new Map([${[...builtins.values()].map(
  ({ name, arity, change, ...metadata }) =>
    `["${name}", { ...${JSON.stringify({ ...metadata, name, change: change && true })}, arity: [${arity}] }]`,
)}])`

/**
 * A Vite plugin that adapts the code in lang/ so that it can check programs in a browser. It replaces the three parts
 * that depend on Node: grammar loading, the built-in functions, and `Buffer`. (lang/ uses `Buffer` because it measures
 * and copies text faster than the web APIs.)
 */
export function languageForBrowsers(): Plugin {
  return {
    name: 'decree-language',
    enforce: 'pre',
    load: {
      filter: { id: /\/lang\/(parse\/grammar|builtins\/index)\.ts$/ },
      handler: (id) => (id.endsWith('grammar.ts') ? GRAMMAR_MODULE : BUILTINS_MODULE),
    },
    resolveId: { filter: { id: /^node:buffer$/ }, handler: () => BUFFER },
    transform: {
      filter: { id: /\/lang\/.*\.ts$/, code: /\bBuffer\b/ },
      // Insert the import on the first line, to preserve line numbers in errors.
      handler: (code) => ({ code: `import { Buffer } from ${JSON.stringify(BUFFER)};${code}`, map: null }),
    },
  }
}
