// Makes what the package runs: the library for both kinds of modules, and the commands and threads.
// Packages that package.json names as dependencies or peer dependencies
// are loaded from where they are installed. The code of all others becomes a part of these files.
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, posix, relative, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'rolldown'
import { esmExternalRequirePlugin } from 'rolldown/plugins'
import { findPackages } from './licences.mjs'
import { EXPORTED, LIBRARY, PROGRAMS } from './parts.mjs'

const { dependencies, peerDependencies } = JSON.parse(readFileSync('package.json', 'utf8'))
const DEPENDENCIES = Object.keys(dependencies)

/**
 * Writes the files to `next`, the new dist/. Returns the modules of packages that have become a part of them.
 * @param {string} next
 */
export async function bundle(next) {
  const modules = new Set()
  const plugins = [grammar(await grammarRecipe(next)), places(), findPackages(modules)]
  const options = { platform: /** @type {const} */ ('node'), checks: { pluginTimings: false }, plugins }
  const output = {
    dir: next,
    comments: { legal: false, jsdoc: false },
    codeSplitting: { groups: await librarysParts(options) },
  }
  const library = Object.fromEntries(EXPORTED.map((name) => [`${LIBRARY}/${name}`, `client/${name}.ts`]))
  const external = loaded(DEPENDENCIES)
  await build({
    ...options,
    input: { ...library, ...Object.fromEntries(PROGRAMS.map((name) => [name, `${name}.ts`])) },
    external,
    plugins: [...plugins, esmExternalRequirePlugin({ external: DEPENDENCIES })],
    output: { ...output, format: 'esm', chunkFileNames: `${LIBRARY}/shared/[name].js` },
  })
  // Jest, where it runs CommonJS, can load nothing else.
  await build({
    ...options,
    input: library,
    external,
    transform: { define: { 'import.meta.resolve': 'undefined' } },
    output: {
      ...output,
      format: 'cjs',
      dynamicImportInCjs: false,
      entryFileNames: '[name].cjs',
      chunkFileNames: `${LIBRARY}/shared/[name].cjs`,
    },
  })
  return [...modules]
}

/**
 * Three files for what every program loads that uses `decree`. Otherwise it would be in dozens, one for each set of programs with
 * the same modules. A thread loads the language alone, and bundlers need `require` before gRPC.
 * @param {object} options
 */
async function librarysParts(options) {
  const external = /^[^./]/
  const { output } = await build({ ...options, input: 'client/index.ts', external, write: false })
  // The first file, and those that it loads at once.
  const files = new Set([output[0]])
  for (const { imports } of files) {
    for (const file of output) if ('moduleIds' in file && imports.includes(file.fileName)) files.add(file)
  }
  const modules = new Set([...files].flatMap(({ moduleIds }) => moduleIds))
  const part = (/** @type {string} */ name, /** @type {string} */ directory, /** @type {number} */ priority) => ({
    name,
    priority,
    test: (/** @type {string} */ id) => modules.has(id) && id.startsWith(resolve(directory)),
  })
  return [part('require', 'proto/require-for-bundles.ts', 2), part('language', 'lang', 1), part('library', '.', 0)]
}

/**
 * Whether a module is loaded from a package: one of `names`, or one that only those have installed who use it. Other packages that
 * use those get copies.
 * @param {readonly string[]} names
 */
function loaded(names) {
  const [always, sometimes] = [names, Object.keys(peerDependencies)].map((of) => new RegExp(`^(${of.join('|')})(/|$)`))
  return (/** @type {string} */ id, /** @type {string | undefined} */ importer = '') =>
    always.test(id) || (sometimes.test(id) && !importer.includes('node_modules'))
}

/** The grammar, read once, here, rather than at each start. @param {string} next */
async function grammarRecipe(next) {
  const file = join(next, 'lang/grammar-reader.mjs')
  await build({ input: 'lang/grammar.ts', platform: 'node', external: 'ohm-js', output: { file } })
  cpSync('lang/grammar.ohm', join(next, 'lang/grammar.ohm'))
  const { shapeGrammar } = await import(pathToFileURL(resolve(file)).href)
  rmSync(file)
  const recipe = `export const GRAMMAR_RECIPE = ${JSON.stringify(shapeGrammar.toRecipe())}\n`
  writeFileSync(join(next, 'lang/grammar-recipe.js'), recipe)
  return recipe
}

/** @param {string} recipe */
const grammar = (recipe) => ({
  name: 'grammar',
  load: (/** @type {string} */ id) => (id === resolve('lang/grammar-recipe.ts') ? recipe : undefined),
})

/** What modules find others by goes on being their own place in dist/, not that of the file that they have become a part of. */
const places = () => ({
  name: 'places',
  transform(/** @type {string} */ code, /** @type {string} */ id) {
    const file = relative('.', id)
    if (file.startsWith('node_modules')) return undefined
    return code.replaceAll('import.meta.url', `placeOf(${JSON.stringify(file.replace(/\.ts$/, '.js'))})`)
  },
  renderChunk(
    /** @type {string} */ code,
    /** @type {{ fileName: string }} */ { fileName },
    /** @type {{ format: string }} */ { format },
  ) {
    // Some bundlers remove `import.meta`.
    const urlOf = (/** @type {string} */ path) => {
      if (format === 'cjs') return `new URL(${path}, require("node:url").pathToFileURL(__filename)).href`
      return `(import.meta.url && new URL(${path}, import.meta.url).href)`
    }
    return code.replaceAll(/placeOf\("([^"]+)"\)/g, (_, place) =>
      urlOf(JSON.stringify(posix.relative(dirname(fileName), place))),
    )
  },
})
