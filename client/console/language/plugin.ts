import { fileURLToPath } from 'node:url'
import type { Plugin } from 'vite'
import { shapeGrammar } from '../../../lang/parse/grammar.ts'

const BUFFER = fileURLToPath(new URL('./buffer.ts', import.meta.url))
const CRYPTO = fileURLToPath(new URL('./crypto.ts', import.meta.url))

/** The parts of Ohm that match texts. The others read grammars, and are a third of it. */
const MATCHING = ['main-kernel.js', 'deferredInit.js'].map((name) =>
  JSON.stringify(fileURLToPath(new URL(`src/${name}`, import.meta.resolve('ohm-js')))),
)

/** The grammar without its source, which is of use only for errors in the grammar itself. */
const recipe = JSON.stringify(JSON.parse(shapeGrammar.toRecipe(), withoutSource))

function withoutSource(_name: string, part: { readonly source?: unknown; readonly sourceInterval?: unknown } | null) {
  return typeof part?.source === 'string' || part?.sourceInterval !== undefined ? null : part
}

/**
 * Lets the language compile programs in browsers, by replacing the three parts of Node that it uses: the file system, from which
 * it reads the grammar, `Buffer`, which measures and copies text faster than the web APIs, and `node:crypto`.
 */
export function languageForBrowsers(): Plugin {
  return {
    name: 'decree-language',
    enforce: 'pre',
    load: {
      filter: { id: /\/lang\/parse\/grammar\.ts$/ },
      handler: () => `
        import { makeRecipe } from ${MATCHING[0]}
        import ${MATCHING[1]}
        export const shapeGrammar = makeRecipe(${JSON.stringify(recipe)})
        export const grammar = shapeGrammar.superGrammar`,
    },
    resolveId: { filter: { id: /^node:(buffer|crypto)$/ }, handler: (id) => (id === 'node:buffer' ? BUFFER : CRYPTO) },
    transform: {
      filter: { id: /\/lang\/.*\.ts$/, code: /\bBuffer\b/ },
      // On the first line, so that errors show the right ones.
      handler: (code) => ({ code: `import { Buffer } from ${JSON.stringify(BUFFER)};${code}`, map: null }),
    },
  }
}
