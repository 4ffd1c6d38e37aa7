import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vite'
import { languageForBrowsers } from './language/plugin.ts'

const here = fileURLToPath(new URL('.', import.meta.url))

/** The web console: one page that needs nothing but the node which serves it. `DECREE_HTTP` names a node for `vite` itself. */
export default defineConfig({
  root: here,
  // The page may be reached below a path of a proxy.
  base: './',
  // Replaced in each response, see client/frontends/http/console.ts.
  html: { cspNonce: 'NONCE-OF-THE-RESPONSE' },
  plugins: [languageForBrowsers()],
  worker: { format: 'es', plugins: () => [languageForBrowsers()] },
  oxc: { jsx: { runtime: 'automatic', importSource: 'preact' } },
  // Writes `light-dark()` as canvas drawings and older browsers understand it.
  css: { transformer: 'lightningcss' },
  build: {
    target: 'es2022',
    emptyOutDir: true,
    chunkSizeWarningLimit: 1_000,
    // What several pages use is one file, except for the editors. Otherwise a page would load a dozen small ones.
    rolldownOptions: {
      output: {
        codeSplitting: { groups: [{ name: 'common', minShareCount: 2, test: /^(?!.*(codemirror|lezer|editor))/ }] },
      },
    },
  },
  server: { proxy: { '/v1': process.env.DECREE_HTTP ?? 'http://127.0.0.1:8080' } },
})
