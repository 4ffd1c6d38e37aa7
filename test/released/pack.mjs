// Bundles a part of a release into a file in this directory, for use by the upgrade tests. Dependencies are not bundled.
// They are loaded from the current checkout.
//
// Usage: node test/released/pack.mjs CHECKOUT START NAME
//
// CHECKOUT is a built checkout of the release. START is JavaScript code, with import paths relative to CHECKOUT. Use the
// following values for NAME and START:
// - VERSION: import { serve } from './dist/node/server/server.js'; import { StopSignals } from
//   './dist/node/server/stop-signals.js'; await serve(new StopSignals())
// - VERSION-etcd: import './client/frontends/etcd/thread.ts'
// - VERSION-library: export { connect } from './client/index.ts'; export { administer } from './client/admin.ts'
// - VERSION-interpreter: export { compile } from './lang/program.ts'; export { toEncoded } from './node/codec/encoded-value.ts'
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
