#!/usr/bin/env node
// The entry point of `npm run bench`. `--help` describes the benchmarks.
import { fileURLToPath } from 'node:url'

/** The benchmarks with separate command lines. Each reads the remaining arguments from `process.argv`. */
const COMMANDS = new Map<string, () => Promise<unknown>>([
  ['builds', () => import('./builds/run.ts')],
  ['kubernetes', () => import('./kubernetes/run.ts')],
  ['large-store', () => import('./large-store/run.ts')],
  ['maintenance', () => import('./maintenance/run.ts')],
  ['outages', () => import('./outages/run.ts')],
  ['regions', () => import('./regions/run.ts')],
])

/** The benchmarks without options. */
const PLAIN = new Map<string, () => Promise<string>>([
  ['costly-caller', async () => (await import('./costly-caller.ts')).benchCostlyCaller()],
  ['dev', async () => (await import('./dev.ts')).benchDev()],
  ['editor', async () => (await import('./editor.ts')).benchEditor()],
  ['lang', async () => (await import('./lang.ts')).benchLanguage()],
])

const [name = '', ...args] = process.argv.slice(2)
const command = COMMANDS.get(name)
const plain = PLAIN.get(name)
if (command !== undefined) {
  // A benchmark may run its own script again, inside network namespaces.
  process.argv.splice(1, 2, fileURLToPath(new URL(`${name}/run.js`, import.meta.url)))
  await command()
} else if (plain !== undefined && args.length === 0) process.stdout.write(`${await plain()}\n`)
else await import('./run.ts')
