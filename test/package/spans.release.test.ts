import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { rolldown } from 'rolldown'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { run } from '../support/commands.ts'

const LOCAL = fileURLToPath(new URL('../../dist/package/local', import.meta.url))
const NODE_MODULES = fileURLToPath(new URL('../../node_modules', import.meta.url))

const PACKAGES = {
  '@opentelemetry/api': 'trace',
  '@opentelemetry/sdk-trace-base': 'BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor',
}

const IMPORTS = Object.entries(PACKAGES).map(([name, what]) => `import { ${what} } from '${name}'`)
const REQUIRES = Object.entries(PACKAGES).map(([name, what]) => `const { ${what} } = require('${name}')`)

/** A script that makes one call, and prints the resulting trace spans. */
const TRACED = `
async function main() {
  const exporter = new InMemorySpanExporter()
  trace.setGlobalTracerProvider(new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }))
  const db = await openLocal()
  await db.get('a')
  await db.close()
  console.log(exporter.getFinishedSpans().map(({ name }) => name).join())
}
main()`

/** A script that makes one call, and prints the number of OpenTelemetry modules that were loaded. */
const UNTRACED = `
const { openLocal } = require('${LOCAL}.cjs')
openLocal().then(async (db) => {
  await db.get('a')
  await db.close()
  console.log(Object.keys(require.cache).filter((file) => file.includes('opentelemetry')).length)
})`

let directory: string

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-spans-'))
  symlinkSync(NODE_MODULES, join(directory, 'node_modules'))
})

afterAll(() => rmSync(directory, { recursive: true }))

async function runScript(name: string, source: string): Promise<string> {
  const file = join(directory, name)
  writeFileSync(file, source)
  const { status, stdout, stderr } = await run(file, [])
  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
  return stdout.trim()
}

const MODULE = [...IMPORTS, `import { openLocal } from '${LOCAL}.js'`, TRACED].join('\n')

test('an application with OpenTelemetry gets spans, as ES modules and as CommonJS', async () => {
  expect(await runScript('application.mjs', MODULE)).toBe('get')
  const script = [...REQUIRES, `const { openLocal } = require('${LOCAL}.cjs')`, TRACED].join('\n')
  expect(await runScript('application.cjs', script)).toBe('get')
})

test.each(['esm', 'cjs'] as const)('a bundled application gets spans (%s)', async (format) => {
  const source = join(directory, 'source.mjs')
  writeFileSync(source, MODULE)
  const bundle = await rolldown({ input: source, platform: 'node', logLevel: 'silent' })
  const file = join(directory, `bundled.${format === 'esm' ? 'mjs' : 'cjs'}`)
  await bundle.write({ file, format, codeSplitting: false })
  await bundle.close()
  const { status, stdout, stderr } = await run(file, [])
  expect({ status, stdout, stderr }).toEqual({ status: 0, stdout: 'get\n', stderr: '' })
})

test('an application that does not use OpenTelemetry never loads it', async () => {
  expect(await runScript('untraced.cjs', UNTRACED)).toBe('0')
})
