// Bundles the library, the commands and the worker scripts. The library is built in both ES module and CommonJS
// formats. The `dependencies` and `peerDependencies` of package.json stay external. All other imported packages become
// part of the bundle.
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, posix, relative, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'rolldown'
import { esmExternalRequirePlugin } from 'rolldown/plugins'
import { ENTRY_POINTS, EXPORTS, GRAMMAR, PACKAGE_DIRECTORY, PREPARSED, REQUIRE_SHIM } from './layout.mjs'
import { collectPackageModules } from './licences.mjs'

/** @import { BuildOptions, OutputOptions, Plugin } from 'rolldown' */

const manifest = JSON.parse(readFileSync('package.json', 'utf8'))
const DEPENDENCIES = Object.keys(manifest.dependencies)
const PEER_DEPENDENCIES = Object.keys(manifest.peerDependencies)

/**
 * Writes the bundles to `directory`, in the layout of dist/.
 * @param {string} directory
 * @returns {Promise<string[]>} The third-party modules that the bundles contain.
 */
export async function bundle(directory) {
  /** @type {Set<string>} */
  const modules = new Set()
  const plugins = [
    await precompileGrammar(directory),
    await preparsePrograms(directory),
    preserveModuleUrls(),
    collectPackageModules(modules),
  ]
  /** @type {BuildOptions} */
  const options = {
    platform: 'node',
    external: isExternal,
    // The default build of glob has its dependencies built in, which would hide them from the list of bundled packages.
    resolve: { alias: { glob: 'glob/raw' } },
    checks: { pluginTimings: false },
    plugins,
  }
  /** @type {OutputOptions} */
  const output = {
    dir: directory,
    comments: { legal: false, jsdoc: false },
    codeSplitting: { groups: await libraryChunks(options) },
  }
  const library = Object.fromEntries(EXPORTS.map((name) => [`${PACKAGE_DIRECTORY}/${name}`, `client/${name}.ts`]))
  await build({
    ...options,
    input: { ...library, ...Object.fromEntries(ENTRY_POINTS.map((name) => [name, `${name}.ts`])) },
    plugins: [...plugins, esmExternalRequirePlugin({ external: DEPENDENCIES }), hideCreateRequire()],
    output: { ...output, format: 'esm', chunkFileNames: `${PACKAGE_DIRECTORY}/shared/[name].js` },
  })
  // Also build a CommonJS version. Node.js can `require` an ES module, but Jest cannot.
  await build({
    ...options,
    input: library,
    transform: { define: { 'import.meta.resolve': 'undefined' } },
    output: {
      ...output,
      format: 'cjs',
      dynamicImportInCjs: false,
      entryFileNames: '[name].cjs',
      chunkFileNames: `${PACKAGE_DIRECTORY}/shared/[name].cjs`,
    },
  })
  return [...modules]
}

/**
 * Whether an import is excluded from the bundle. Our dependencies and peer dependencies are normally excluded. A peer
 * dependency is bundled if a third-party package imports it, because the user might not have it installed.
 * @param {string} id
 * @param {string | undefined} importer
 */
function isExternal(id, importer = '') {
  const names = importer.includes('node_modules') ? DEPENDENCIES : [...DEPENDENCIES, ...PEER_DEPENDENCIES]
  return names.some((name) => id === name || id.startsWith(`${name}/`))
}

/**
 * Groups the library's modules into three chunks: the `require` shim, lang/, and the rest. Otherwise, `import 'decree'`
 * would load dozens of chunks. lang/ is separate because the parser's worker thread needs nothing else.
 * @param {BuildOptions} options
 */
async function libraryChunks(options) {
  const { output } = await build({ ...options, input: 'client/index.ts', external: /^[^./]/, write: false })
  // Collect the entry chunk and its transitive static imports. Iterating a Set also visits items added in the loop.
  const chunks = new Set([output[0]])
  for (const { imports } of chunks) {
    for (const file of output) if (file.type === 'chunk' && imports.includes(file.fileName)) chunks.add(file)
  }
  const modules = new Set([...chunks].flatMap(({ moduleIds }) => moduleIds))
  return [
    { name: 'require', path: REQUIRE_SHIM, priority: 2 },
    { name: 'language', path: 'lang', priority: 1 },
    { name: 'library', path: '.', priority: 0 },
  ].map(({ path, ...group }) => ({
    ...group,
    test: (/** @type {string} */ id) => modules.has(id) && id.startsWith(resolve(path)),
  }))
}

/**
 * Compiles the grammar at build time, so that Ohm does not have to compile it on every startup. Returns a plugin that
 * embeds the compiled grammar in the bundles. Also writes a copy to `directory`, where unbundled modules can import it.
 * @param {string} directory
 * @returns {Promise<Plugin>}
 */
async function precompileGrammar(directory) {
  const { shapeGrammar } = await importSource(`${GRAMMAR}.ts`, directory)
  const code = `export const GRAMMAR_RECIPE = ${JSON.stringify(shapeGrammar.toRecipe())}\n`
  writeFileSync(join(directory, `${GRAMMAR}-recipe.js`), code)
  const placeholder = resolve(`${GRAMMAR}-recipe.ts`)
  return { name: 'precompiled-grammar', load: (id) => (id === placeholder ? code : undefined) }
}

/**
 * Parses the etcd port's programs, and returns a plugin that embeds their syntax trees in the bundles.
 * @param {string} directory
 * @returns {Promise<Plugin>}
 */
async function preparsePrograms(directory) {
  const { parsedPrograms } = await importSource(PREPARSED.source, directory)
  const code = `export const PREPARSED = new Map(${JSON.stringify(parsedPrograms)})\n`
  const placeholder = resolve(PREPARSED.placeholder)
  return { name: 'preparsed-programs', load: (id) => (id === placeholder ? code : undefined) }
}

/**
 * Imports a TypeScript module through a temporary bundle in `directory`, next to a copy of the grammar.
 * @param {string} input
 * @param {string} directory
 */
async function importSource(input, directory) {
  const file = join(directory, dirname(GRAMMAR), `${basename(input)}.mjs`)
  await build({ input, platform: 'node', external: /^[^./]/, treeshake: false, output: { file } })
  cpSync(`${GRAMMAR}.ohm`, join(directory, `${GRAMMAR}.ohm`))
  const module = await import(pathToFileURL(resolve(file)).href)
  rmSync(file)
  return module
}

/**
 * Returns a plugin that keeps each module's `import.meta.url` the same as in an unbundled dist/. Modules use that URL
 * to find worker scripts and the console.
 *
 * The URL must be computed relative to the module's chunk, which `transform` does not know yet. So `transform` inserts
 * a placeholder, and `renderChunk` fills it in.
 * @returns {Plugin}
 */
function preserveModuleUrls() {
  return {
    name: 'preserve-module-urls',
    transform(code, id) {
      const file = relative('.', id)
      if (file.includes('node_modules')) return undefined
      // Rolldown's runtime needs a location only to `require` built-in modules.
      if (id.startsWith('\0')) return code.replaceAll('import.meta.url', '(import.meta.url ?? process.execPath)')
      return code.replaceAll('import.meta.url', `__moduleUrl(${JSON.stringify(file.replace(/\.ts$/, '.js'))})`)
    },
    renderChunk(code, { fileName }, { format }) {
      return code.replaceAll(/__moduleUrl\("([^"]+)"\)/g, (_, file) => {
        const path = JSON.stringify(posix.relative(dirname(fileName), file))
        if (format === 'cjs') return `new URL(${path}, require("node:url").pathToFileURL(__filename)).href`
        // Turbopack and webpack treat `new URL(path, import.meta.url)` as an import, but the file is not in the package.
        // An application's bundler may replace `import.meta` with an empty object.
        return `(import.meta.url && Reflect.construct(URL, [${path}, import.meta.url]).href)`
      })
    },
  }
}

/**
 * Returns a plugin that hides `createRequire` from an application's bundler. webpack replaces the calls that it cannot
 * analyze with `undefined`.
 * @returns {Plugin}
 */
function hideCreateRequire() {
  const imported = 'import { createRequire } from "node:module";'
  const hidden = 'const { createRequire } = process.getBuiltinModule("node:module");'
  return { name: 'hide-create-require', renderChunk: (code) => code.replace(imported, hidden) }
}
