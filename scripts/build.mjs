// Installs packages, generates proto/gen and builds dist/. Every npm script runs this file first. That is cheap,
// because each step runs only if its inputs have changed. See docs/internals/build.md.
//
//   --force       Rebuilds everything.
//   --for NAME    Builds only what is needed to run dist/NAME.js.
//   --prepare     Builds only what the package contains. npm runs this after an install and before packing.
//
// The build scripts are JavaScript with types in comments, because Node.js 20 cannot run TypeScript. Modules that
// depend on npm packages are imported only after the install step.
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { installPackages, shouldSkipPrepare } from './install.mjs'
import { BUNDLE_OUTPUTS, CONSOLE_DIRECTORY, ENTRY_POINTS, PACKAGE_DIRECTORY, SOURCE_DIRECTORIES } from './layout.mjs'
import { collectPackageModules, writeBillOfMaterials, writeLicences } from './licences.mjs'
import { fail, listFiles, logProgress, run, step } from './steps.mjs'

const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
if (major < 20 || (major === 20 && minor < 19)) {
  fail(`Decree needs Node 20.19 or newer; this is ${process.versions.node}.`)
}

const { values: flags } = parseArgs({
  options: {
    force: { type: 'boolean', default: false },
    for: { type: 'string', default: '' },
    prepare: { type: 'boolean', default: false },
  },
})
const { force } = flags
if (flags.prepare && shouldSkipPrepare()) process.exit(0)

process.chdir(fileURLToPath(new URL('..', import.meta.url)))

/**
 * Build steps write to this directory first, so that a failed step leaves dist/ intact. The directory must be a sibling
 * of dist/ to keep the relative paths in source maps valid.
 */
const STAGING = 'dist.next'
/** The name of the file that lists a bundle's third-party modules. `LICENCES_FILE` is generated from these lists. */
const MODULES_FILE = '.modules'
const PACKAGE_DIST = join('dist', PACKAGE_DIRECTORY)
const CONSOLE_DIST = join('dist', CONSOLE_DIRECTORY)
const LICENCES_FILE = join(PACKAGE_DIST, 'THIRD-PARTY-LICENCES.txt')

const manifests = ['package.json', 'package-lock.json']
await step({ stamp: 'node_modules/.decree', inputs: manifests }, installPackages)

const tools = [...manifests, ...listFiles('scripts', ['.mjs', '.json'])]
await step({ stamp: 'proto/gen/.stamp', inputs: [...listFiles('proto', ['.proto']), ...tools], force }, generate)

const sources = SOURCE_DIRECTORIES.flatMap((directory) => listFiles(directory, ['.ts', '.ohm']))
const inputs = [...sources.filter((file) => !file.startsWith(join(CONSOLE_DIRECTORY))), ...tools]
const productInputs = inputs.filter((file) => !/^(test|bench)\//.test(file))
const didBundle = await step({ stamp: join(PACKAGE_DIST, '.stamp'), inputs: productInputs, force }, buildPackage)

if (!flags.prepare && !ENTRY_POINTS.includes(flags.for)) {
  await step({ stamp: 'dist/.stamp', inputs, force }, compileModules)
}

const consoleInputs = [
  ...listFiles(CONSOLE_DIRECTORY, ['.ts', '.tsx', '.css', '.html', '.svg', '.json']),
  // The console's bundle also contains the language, some shared formatting and the example programs in recipes.md.
  ...listFiles('lang', ['.ts', '.ohm']),
  ...listFiles('proto/util', ['.ts']),
  'client/program/explain-text.ts',
  'docs/recipes.md',
  ...tools,
]
const didBuildConsole = await step({ stamp: join(CONSOLE_DIST, '.stamp'), inputs: consoleInputs, force }, buildConsole)

if (didBundle || didBuildConsole || !existsSync(LICENCES_FILE)) {
  const modules = [PACKAGE_DIST, CONSOLE_DIST].flatMap((directory) =>
    JSON.parse(readFileSync(join(directory, MODULES_FILE), 'utf8')),
  )
  writeBillOfMaterials(join(PACKAGE_DIST, 'bundled.cdx.json'), modules)
  writeLicences(LICENCES_FILE, modules)
}

async function generate() {
  logProgress('generating code for proto/')
  const { generateProtos } = await import('./protos.mjs')
  generateProtos()
}

/** Bundles the library and the commands, and writes the library's type declarations. Does not run a type check. */
async function buildPackage() {
  logProgress('bundling')
  const { bundle } = await import('./bundle.mjs')
  const { writeTypes } = await import('./types.mjs')
  rmSync(STAGING, { recursive: true, force: true })
  const modules = await bundle(STAGING)
  await writeTypes(join(STAGING, PACKAGE_DIRECTORY))
  writeFileSync(join(STAGING, PACKAGE_DIRECTORY, MODULES_FILE), JSON.stringify(modules))
  for (const output of BUNDLE_OUTPUTS) replace(join(STAGING, output), join('dist', output))
  rmSync(STAGING, { recursive: true })
}

/**
 * Compiles each module to a separate file, for tests, the simulator and benchmarks. Replaces everything in dist/ except
 * the bundles and the console. `npm run check:static` checks the types.
 */
function compileModules() {
  logProgress('compiling')
  rmSync(STAGING, { recursive: true, force: true })
  run('node_modules/typescript-native/bin/tsc', ['-p', 'scripts/tsconfig.dist.json', '--outDir', STAGING, '--noCheck'])
  for (const output of [...BUNDLE_OUTPUTS, CONSOLE_DIRECTORY]) {
    if (existsSync(join('dist', output))) replace(join('dist', output), join(STAGING, output))
  }
  for (const name of readdirSync('dist')) rmSync(join('dist', name), { recursive: true })
  for (const name of readdirSync(STAGING)) renameSync(join(STAGING, name), join('dist', name))
  rmSync(STAGING, { recursive: true })
}

async function buildConsole() {
  logProgress('building the web console')
  const vite = await import('vite')
  rmSync(STAGING, { recursive: true, force: true })
  /** @type {Set<string>} */
  const modules = new Set()
  await vite.build({
    root: CONSOLE_DIRECTORY,
    logLevel: 'warn',
    plugins: [collectPackageModules(modules)],
    worker: { plugins: () => [collectPackageModules(modules)] },
    build: { outDir: resolve(STAGING), rolldownOptions: { checks: { pluginTimings: false } } },
  })
  writeFileSync(join(STAGING, MODULES_FILE), JSON.stringify([...modules]))
  replace(STAGING, CONSOLE_DIST)
}

/**
 * Moves a file or directory, replacing whatever is at the destination.
 * @param {string} from
 * @param {string} to
 */
function replace(from, to) {
  rmSync(to, { recursive: true, force: true })
  mkdirSync(dirname(to), { recursive: true })
  renameSync(from, to)
}
