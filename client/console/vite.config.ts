import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vite'
import { languageForBrowsers } from './language/plugin.ts'
import { examplesIn } from './programs/examples.ts'

const here = fileURLToPath(new URL('.', import.meta.url))

/**
 * Builds the web console. The console is a single-page application, and loads all its resources from one Decree node.
 * During development, the `DECREE_HTTP` environment variable tells the Vite server which node to use.
 */
export default defineConfig({
  root: here,
  // Use relative URLs, because a proxy may serve the page under a path prefix.
  base: './',
  // The node replaces this placeholder in each response; see client/frontends/http/console.ts.
  html: { cspNonce: 'NONCE-OF-THE-RESPONSE' },
  define: { RECIPES: examplesIn(readFileSync(new URL('../../docs/recipes.md', import.meta.url), 'utf8')) },
  plugins: [languageForBrowsers('page')],
  worker: {
    format: 'es',
    plugins: () => [languageForBrowsers('worker')],
    rolldownOptions: { output: { minify: true, comments: false } },
  },
  oxc: { jsx: { runtime: 'automatic', importSource: 'preact' } },
  // The canvas API and older browsers do not understand `light-dark()` colours, so let Lightning CSS rewrite them.
  css: { transformer: 'lightningcss' },
  build: {
    target: 'es2022',
    emptyOutDir: true,
    chunkSizeWarningLimit: 1_000,
    // Bundle shared code into one file, so that a page does not have to load a dozen small files. The editor code stays
    // in separate files.
    rolldownOptions: {
      output: {
        codeSplitting: { groups: [{ name: 'common', minShareCount: 2, test: /^(?!.*(codemirror|lezer|editor))/ }] },
      },
    },
  },
  server: { proxy: { '/v1': process.env.DECREE_HTTP ?? 'http://127.0.0.1:8080' } },
})
