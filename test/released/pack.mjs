// Bundles a released version of the server into a file in this directory, for use by the upgrade tests. Dependencies
// are not bundled. They are loaded from the current checkout.
//
// Usage: node test/released/pack.mjs CHECKOUT START NAME
//
// CHECKOUT is a built checkout of the release. START is JavaScript code that starts the server, with import paths
// relative to CHECKOUT. Use the following values for NAME and START:
// - 0.1.0: import { serve } from './dist/node/server.js'; await serve()
// - 0.2.0-dev (efdb706): import { serve } from './dist/node/server.js'; import { StopSignals } from
//   './dist/node/stop-signals.js'; await serve(new StopSignals())
// - 78228cdf, 0.2.0, 0.3.0 (c5d6aee7), 0.4.0 (28ba9bbb), 0.5.0 (895c80b0), 0.6.0 (023137ce), 0.7.0 (1eed8927) and
//   0.8.0 (834a3e75): the same, but both files are in ./dist/node/server/
//
// The thread that serves the etcd port is packed separately. It needs only the checkout's sources and proto/gen:
// - 78228cdf-etcd: import './client/etcd/thread.ts'
// - 0.2.0-etcd (de895095), and 0.3.0-etcd to 0.8.0-etcd: import './client/frontends/etcd/thread.ts'
//
// The module compiler needs only the checkout's lang directory:
// - 0.3.0-checker to 0.8.0-checker: export { compileModule } from './lang/module/module.ts'
//
// The interpreter also needs proto/gen:
// - 0.5.0-interpreter: export { compile } from './lang/program.ts'; export { toEncoded } from './node/codec/encoded-value.ts'
//
// So does the mirror:
// - 0.8.0-mirror: export { mirror } from './client/cli/mirror/mirror.ts'; export { clusterOf } from './client/cli/shared-options.ts'
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { brotliCompressSync } from 'node:zlib'
import { build } from 'rolldown'

const [checkout = '', start = '', version = ''] = process.argv.slice(2)
const entry = join(resolve(checkout), 'start.js')
const { output } = await build({
  input: entry,
  platform: 'node',
  external: (id) => /^[^./]/.test(id),
  plugins: [
    { name: 'start', resolveId: (id) => (id === entry ? id : null), load: (id) => (id === entry ? start : null) },
    { name: 'grammar', transform: (code, id) => withTexts(code, id) },
  ],
  write: false,
  output: { codeSplitting: false, minify: true, comments: false },
})
writeFileSync(new URL(`${version}.mjs.br`, import.meta.url), brotliCompressSync(output[0].code))

/**
 * Inlines the text files that a module reads from its own directory.
 * @param {string} code
 * @param {string} id
 */
function withTexts(code, id) {
  return code.replace(/readFileSync\(new URL\('(\.\/[\w.]+)', import\.meta\.url\), 'utf8'\)/g, (_, name) =>
    JSON.stringify(readFileSync(join(id, '..', name), 'utf8')),
  )
}
