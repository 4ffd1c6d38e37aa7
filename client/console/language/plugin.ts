import { readFileSync } from 'node:fs'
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

/** Returns stubs for the built-in functions. The browser needs only their metadata, because it never runs programs. */
function builtinsModule(hasHelp: boolean): string {
  const stubs = [...builtins.values()].map(({ arity, change, summary, types, ...metadata }) => {
    const fields = { ...metadata, change: change && true, ...(hasHelp ? { summary } : { types }) }
    return `{ ...${JSON.stringify(fields)}, arity: [${arity}] }`
  })
  return `export const builtins = new Map([${stubs}].map((stub) => [stub.name, stub]))`
}

/** Ohm's code for serializing a grammar, tracing a match and printing templates of actions. The bundler cannot tell that it is unused. */
const UNUSED = /\/ohm-js\/src\/(Trace|pexprs-(outputRecipe|toArgumentNameList|toDisplayString))\.js$/
/** Ohm's methods for validating a grammar. The build has validated ours by loading it. */
const VALIDATION = /\/ohm-js\/src\/pexprs-(assert\w+)\.js$/
/** Ohm's own serialized grammars, which do not need source positions either (see `codeOf`). */
const OHM_GRAMMARS = /\/ohm-js\/dist\/(built-in-rules|operations-and-attributes)\.js$/
const SOURCE_INTERVAL = /\{"sourceInterval":\[\d+,\d+\]\}/g

/**
 * A Vite plugin that adapts the code in lang/ so that it can check programs in a browser. It replaces the three parts
 * that depend on Node: grammar loading, the built-in functions, and `Buffer`. (lang/ uses `Buffer` because it measures
 * and copies text faster than the web APIs.) The page completes programs, and the worker checks them.
 */
export function languageForBrowsers(target: 'page' | 'worker'): Plugin {
  return {
    name: 'decree-language',
    enforce: 'pre',
    load: {
      filter: { id: [/\/lang\/(parse\/grammar|builtins\/index)\.ts$/, UNUSED, VALIDATION, OHM_GRAMMARS] },
      handler: (id) => {
        const method = VALIDATION.exec(id)?.[1]
        if (method) return `import { PExpr } from './pexprs-main.js'; PExpr.prototype.${method} = () => {}`
        if (UNUSED.test(id)) return id.endsWith('/Trace.js') ? 'export class Trace {}' : ''
        if (OHM_GRAMMARS.test(id)) return readFileSync(id, 'utf8').replaceAll(SOURCE_INTERVAL, 'null')
        return id.endsWith('grammar.ts') ? GRAMMAR_MODULE : builtinsModule(target === 'page')
      },
    },
    resolveId: { filter: { id: /^node:buffer$/ }, handler: () => BUFFER },
    transform: {
      filter: { id: /\/lang\/.*\.ts$/, code: /\bBuffer\b/ },
      // Insert the import on the first line, to preserve line numbers in errors.
      handler: (code) => ({ code: `import { Buffer } from ${JSON.stringify(BUFFER)};${code}`, map: null }),
    },
  }
}
