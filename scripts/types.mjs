// Bundles the library's type declarations into a few files. Declarations that the public API does not need are omitted.
//
// Oxc derives the declarations from one module at a time, as with TypeScript's `isolatedDeclarations`. That takes about
// a second, compared with 13 to 15 seconds for the TypeScript compiler.
//
// We call Oxc through our own plugin, `declareModules`, so that only the public API needs explicit type annotations.
// The Oxc mode of rolldown-plugin-dts would require annotations on every export of every module.
import { readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'rolldown'
import { isolatedDeclarationSync } from 'rolldown/experimental'
import { dts } from 'rolldown-plugin-dts'
import { EXPORTS } from './layout.mjs'

/**
 * Writes the declarations to `directory`, which must already contain the bundled modules.
 * @param {string} directory
 */
export async function writeTypes(directory) {
  await build({
    input: Object.fromEntries(EXPORTS.map((name) => [name, `./client/${name}.d.ts`])),
    external: /^[^./]/,
    checks: { pluginTimings: false },
    plugins: [declareModules(), dts({ dtsInput: true, tsconfig: false })],
    output: { dir: directory, format: 'esm', chunkFileNames: 'shared/[name].d.ts', banner: referenceDirectives },
  })
  for (const name of EXPORTS) {
    const exported = await import(pathToFileURL(resolve(directory, `${name}.js`)).href)
    writeFileSync(join(directory, `${name}.d.cts`), commonJsDeclarations(`./${name}.js`, exported))
  }
}

/**
 * A plugin that generates a virtual `NAME.d.ts` for each `NAME.ts`. Exports that end up in the bundle must have
 * explicit type annotations, or the build fails.
 * @returns {import('rolldown').Plugin}
 */
function declareModules() {
  /** @type {{ file: string, name: string, message: string }[]} */
  const untyped = []
  return {
    name: 'declare-modules',
    resolveId: {
      order: 'pre',
      handler: (path, importer) => resolve(dirname(importer ?? '.'), path.replace(/(\.d)?\.ts$/, '.d.ts')),
    },
    load(id) {
      if (!id.endsWith('.d.ts')) return undefined
      const file = id.replace(/\.d\.ts$/, '.ts')
      const source = readFileSync(file, 'utf8')
      const { code, errors } = isolatedDeclarationSync(file, source, { stripInternal: true })
      for (const { message, labels } of errors) {
        const exportsBefore = source.slice(0, labels[0]?.end).matchAll(/^export (?:abstract )?\w+ (\w+)/gm)
        untyped.push({ file, name: [...exportsBefore].at(-1)?.[1] ?? '', message })
      }
      return code
    },
    writeBundle(_options, files) {
      const output = Object.values(files)
        .map((file) => (file.type === 'chunk' ? file.code : ''))
        .join('\n')
      for (const { file, name, message } of untyped) {
        if (new RegExp(`^declare \\w+ ${name}\\b`, 'm').test(output)) this.error(`${file}, ${name}: ${message}`)
      }
    },
  }
}

/**
 * Returns the triple-slash directives for a declaration file. TypeScript 7 does not load the Node.js types
 * automatically, so a file that imports a `node:` module must reference them. Every file also references
 * `esnext.disposable`, so that `AsyncDisposable` is defined even without the Node.js types.
 * @param {{ readonly imports: readonly string[] }} chunk
 */
function referenceDirectives({ imports }) {
  const node = imports.some((name) => name.startsWith('node:')) ? '/// <reference types="node" />\n' : ''
  return `${node}/// <reference lib="esnext.disposable" />`
}

/**
 * Generates the CommonJS declarations. They reuse the ES module's types, so that an application can mix `require` and
 * `import`. CommonJS declarations cannot re-export an ES module's values, so we declare those one by one.
 * @param {string} module
 * @param {Record<string, unknown>} exported
 */
function commonJsDeclarations(module, exported) {
  const attributes = "{ 'resolution-mode': 'import' }"
  const values = Object.entries(exported).map(([name, value]) => {
    const type = /^class\b/.test(String(value)) ? `export type ${name} = library.${name}\n` : ''
    return `export declare const ${name}: typeof library.${name}\n${type}`
  })
  return `import type * as library from '${module}' with ${attributes}
export type * from '${module}' with ${attributes}
${values.join('')}`
}
