import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { rolldown } from 'rolldown'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { differentStatements } from '../../lang/testing/large.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { run } from '../support/commands.ts'

const LIBRARY = fileURLToPath(new URL('../../dist/package/', import.meta.url))

/**
 * A test application. It exercises the parts that bundling could break: the grammar, a data directory and the parser thread. It
 * runs a large program, because small programs never reach the parser thread.
 */
const APPLICATION = `
import { explain, format } from ${JSON.stringify(`${LIBRARY}index.js`)}
import { openLocal } from ${JSON.stringify(`${LIBRARY}local.js`)}
import { startServer } from ${JSON.stringify(`${LIBRARY}server.js`)}

async function main() {
  const text = 'put "n" get "n" + 1;'
  console.log((await explain(text)).canWrite, await format(text) === text + '\\n')
  const db = await openLocal()
  await db.run(${JSON.stringify(differentStatements(80))} + text, {}, { noteWarnings: false })
  console.log(await db.get('n'))
  await db.close()
  for (const _ of [1, 2]) {
    const stored = await openLocal({ directory: process.argv[2] })
    console.log((await stored.run('put "n" (get "n" ?? 0) + 1; return get "n";')).value)
    await stored.close()
  }
  const server = await startServer({ myIp: process.argv[3], nodeIps: [process.argv[3]], memory: true })
  await server.stop()
}
if (globalThis.require !== undefined) throw new Error('the library has left a global require')
main()
`

let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-bundled-'))
})

afterEach(() => rmSync(directory, { recursive: true }))

type Bundle = (source: string, file: string, format: 'esm' | 'cjs') => Promise<void>

const byRolldown: Bundle = async (input, file, format) => {
  const bundle = await rolldown({ input, platform: 'node', logLevel: 'silent' })
  await bundle.write({ file, format, codeSplitting: false })
  await bundle.close()
}

const byEsbuild: Bundle = async (source, outfile, format) => {
  await build({ entryPoints: [source], outfile, format, bundle: true, platform: 'node', logLevel: 'silent' })
}

test.each([
  ['rolldown', 'esm', byRolldown],
  ['rolldown', 'cjs', byRolldown],
  ['esbuild', 'esm', byEsbuild],
  ['esbuild', 'cjs', byEsbuild],
] as const)('an application bundled by %s into one %s file runs without node_modules', async (_, format, bundle) => {
  const source = join(directory, 'application.mjs')
  writeFileSync(source, APPLICATION)
  const file = join(directory, 'alone', format === 'esm' ? 'application.mjs' : 'application.cjs')
  await bundle(source, file, format)
  const { status, stdout, stderr } = await run(file, [join(directory, 'data'), await freeAddress()])
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  expect(stdout.split('\n').slice(0, 4)).toEqual(['true true', '1', '1', '2'])
})

test('the package contains nothing that webpack or Turbopack would try to resolve, and fail', () => {
  const unresolvable = /new URL\("[^"]*", import\.meta\.url|import \{ createRequire\b/
  const files = readdirSync(LIBRARY, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.js'))
  expect(files.filter((name) => unresolvable.test(readFileSync(LIBRARY + name, 'utf8')))).toEqual([])
})
