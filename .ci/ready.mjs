// Makes the tree ready to run: installs the packages that package-lock.json names, generates the code for proto/, and makes dist/:
// what the package consists of, and one file for each module, which tests and other tools use. Each step runs only when its inputs
// have changed since it last succeeded, so that `npm start` and `npm test` can call this every time. `--build` runs them in any
// case. `--skip-types` compiles without checking types, for callers that check them themselves. `--for NAME` makes only what this
// program of dist/ needs. `--prepare` is for npm, which calls it when it has installed the packages, and before it packs this one,
// be it for a registry or for whoever installs it by git.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { findPackages, writeLicences } from './licences.mjs'
import { EXPORTED, LIBRARY, PARTS, PROGRAMS } from './parts.mjs'

const root = dirname(dirname(fileURLToPath(import.meta.url)))
process.chdir(root)

const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
if (major < 20 || (major === 20 && minor < 19)) {
  fail(`Decree needs Node 20.19 or newer; this is ${process.versions.node}.`)
}

// The install that is begun below prepares this package, too.
const INSTALLING = 'READY_IS_INSTALLING'
const isPackaging = process.argv.includes('--prepare')
if (isPackaging && (process.env[INSTALLING] !== undefined || isSlim())) process.exit(0)

/** Where .proto files are: ours, and those of services that gRPC defines. */
const PROTOS = ['proto', 'node_modules/grpc-health-check/proto', 'node_modules/@grpc/reflection/build/proto'].map(
  (directory) => `-I${directory}`,
)

const build = process.argv.includes('--build')
const isBundleEnough = isPackaging || PROGRAMS.includes(process.argv[process.argv.indexOf('--for') + 1] ?? '')
const directories = ['lang', 'node', 'client', 'proto', 'test', 'bench']

// Servers that are started at the same time must not build at the same time: the first one does it for all.
const LOCK = '.ready.lock'
let hasLock = false
process.on('exit', () => {
  if (hasLock) rmSync(LOCK, { force: true })
})

const packages = digest(['package.json', 'package-lock.json'])
if (needs('node_modules/.decree', packages)) {
  if (!isInstalled()) {
    say('installing packages')
    // Whatever the npm that has called this was told to do: `npm pack --dry-run`, `npm install --global`.
    const here = ['--include=dev', '--global=false', '--dry-run=false', '--package-lock-only=false']
    const quietly = ['--no-save', '--no-audit', '--no-fund', '--loglevel=error']
    run('npm', ['install', ...here, ...quietly], { [INSTALLING]: '1' })
  }
  writeFileSync('node_modules/.decree', packages)
}

const protos = digest([...files('proto', '.proto'), 'package-lock.json', '.ci/ready.mjs'])
if (needs('proto/gen/.stamp', build ? null : protos)) {
  say('generating code for proto/')
  rmSync('proto/gen', { recursive: true, force: true })
  mkdirSync('proto/gen', { recursive: true })
  // Messages hold values as encoded bytes. The generated codec of value.proto is the reference for tests.
  generate(
    'forceLong=number,Mdecree/v1/value.proto=../../../wire-value.ts',
    ['store', 'record', 'peer'].map((name) => `decree/v1/${name}.proto`),
  )
  // What users fill with full 64-bit numbers pays for bigint. Second, because imported files are written too.
  generate('forceLong=bigint', ['client.proto', 'decree/v1/value.proto'])
  generate('forceLong=number', ['health/v1/health.proto', 'grpc/reflection/v1/reflection.proto'])
  // Its messages are JSON, too, with the names of the fields as they are.
  generate(
    'forceLong=bigint,protoJsonFormat=false,snakeToCamel=keys',
    ['etcd.proto', 'etcd-lock.proto', 'etcd-election.proto'],
    'outputServices=generic-definitions,outputJsonMethods=true',
  )
  const described = 'proto/gen/services.binpb'
  const services = ['decree/v1/store.proto', 'client.proto', 'health/v1/health.proto']
  run('node_modules/.bin/protoc', ['--include_imports', `--descriptor_set_out=${described}`, ...PROTOS, ...services])
  writeFileSync('proto/gen/services.ts', `export const SERVICES = '${readFileSync(described, 'base64')}'\n`)
  writeFileSync('proto/gen/.stamp', protos)
}

const webConsole = join('client', 'console')
const inputs = directories
  .flatMap((directory) => [...files(directory, '.ts'), ...files(directory, '.ohm')])
  .filter((name) => !name.startsWith(webConsole))
const builders = readdirSync('.ci').map((name) => join('.ci', name))
const next = 'dist.next'

// What the package consists of. It is not checked, and needs no compiler.
const sources = digest([...inputs, 'package.json', 'package-lock.json', ...builders])
if (needs(join('dist', LIBRARY, '.stamp'), build ? null : sources)) {
  say('bundling')
  rmSync(next, { recursive: true, force: true })
  const { bundle } = await import('./bundle.mjs')
  const modules = await bundle(next)
  const { writeTypes } = await import('./types.mjs')
  await writeTypes(EXPORTED, join(next, LIBRARY))
  writeFileSync(join(next, LIBRARY, '.modules'), JSON.stringify(modules))
  for (const part of PARTS) move(join(next, part), join('dist', part))
  rmSync(next, { recursive: true })
  writeFileSync(join('dist', LIBRARY, '.stamp'), sources)
}

// One file for each module, for tests and other tools of this tree.
if (!isBundleEnough && needs('dist/.stamp', build ? null : sources)) {
  say('compiling')
  // Beside the old one, which stays as it is until the new one is whole; and as deep, or source maps would point elsewhere.
  rmSync(next, { recursive: true, force: true })
  const checks = process.argv.includes('--skip-types') ? ['--noCheck'] : []
  run('node_modules/.bin/tsc', ['-p', '.ci/tsconfig.build.json', '--outDir', next, ...checks])
  for (const part of [...PARTS, webConsole])
    if (existsSync(join('dist', part))) move(join('dist', part), join(next, part))
  for (const directory of readdirSync('dist')) rmSync(join('dist', directory), { recursive: true })
  for (const directory of readdirSync(next)) renameSync(join(next, directory), join('dist', directory))
  rmSync(next, { recursive: true })
  writeFileSync('dist/.stamp', sources)
}

const consoleInputs = [
  ...['.ts', '.tsx', '.css', '.html', '.svg', '.json'].flatMap((ending) => files(webConsole, ending)),
  // The editor of programs knows the language, with the prompt's help, and offers the recipes as examples.
  ...files('lang', '.ts'),
  ...files('lang', '.ohm'),
  'client/cli/repl/help.ts',
  'docs/recipes.md',
]
const consoleDigest = digest([...consoleInputs, 'package-lock.json', ...builders])
if (needs(join('dist', webConsole, '.stamp'), build ? null : consoleDigest)) {
  say('building the web console')
  rmSync(next, { recursive: true, force: true })
  const { build } = await import('vite')
  const modules = new Set()
  await build({
    root: webConsole,
    logLevel: 'warn',
    plugins: [findPackages(modules)],
    worker: { plugins: () => [findPackages(modules)] },
    build: { outDir: join(root, next), rolldownOptions: { checks: { pluginTimings: false } } },
  })
  writeFileSync(join(next, '.modules'), JSON.stringify([...modules]))
  move(next, join('dist', webConsole))
  writeFileSync(join('dist', webConsole, '.stamp'), consoleDigest)
}

const licences = join('dist', LIBRARY, 'THIRD-PARTY-LICENCES.txt')
if (hasLock || !existsSync(licences)) {
  const modules = [LIBRARY, webConsole].map((part) => readFileSync(join('dist', part, '.modules'), 'utf8'))
  writeLicences(
    licences,
    modules.flatMap((text) => JSON.parse(text)),
  )
}

/** @param {string} long @param {string[]} names */
function generate(long, names, output = 'outputServices=grpc-js,outputJsonMethods=false') {
  run('node_modules/.bin/protoc', [
    '--plugin=protoc-gen-ts_proto=node_modules/.bin/protoc-gen-ts_proto',
    '--ts_proto_out=proto/gen',
    `--ts_proto_opt=${long},esModuleInterop=true,importSuffix=.ts,${output},oneof=unions-value,useMapType=true,outputPartialMethods=false,useOptionals=none,env=node,exportCommonSymbols=false`,
    ...PROTOS,
    ...names,
  ])
}

/** Puts a file or directory in the place of another. @param {string} from @param {string} to */
function move(from, to) {
  rmSync(to, { recursive: true, force: true })
  mkdirSync(dirname(to), { recursive: true })
  renameSync(from, to)
}

/** Whether this is an install of only what the package runs with: it leaves out what builds it. */
function isSlim() {
  const { npm_command: command, npm_config_omit: omit = '', npm_config_include: include = '', NODE_ENV } = process.env
  if (command !== 'install' && command !== 'ci') return false
  return (/\bdev\b/.test(omit) || NODE_ENV === 'production') && !/\bdev\b/.test(include)
}

/** Whether npm has put in place what package-lock.json names. What is optional may be for other platforms. */
function isInstalled() {
  const placed = packagesOf('node_modules/.package-lock.json')
  return Object.entries(packagesOf('package-lock.json')).every(
    ([place, { version, optional }]) => place === '' || optional || placed[place]?.version === version,
  )
}

/** @param {string} lock @returns {Record<string, { version?: string, optional?: boolean }>} */
function packagesOf(lock) {
  return existsSync(lock) ? JSON.parse(readFileSync(lock, 'utf8')).packages : {}
}

/** @param {string} command @param {string[]} args @param {Record<string, string>} environment */
function run(command, args, environment = {}) {
  const env = { ...process.env, ...environment }
  const { status, stdout, stderr, error } = spawnSync(command, args, { encoding: 'utf8', env })
  if (status !== 0) fail(`${command} ${args[0]} failed.\n${stdout ?? ''}${stderr ?? ''}${error?.message ?? ''}`)
}

/** @param {string} folder @param {string} ending @returns {string[]} */
function files(folder, ending) {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith(ending) && !name.endsWith('.test.ts'))
    .map((name) => join(folder, name))
    .sort()
}

/** @param {string[]} names */
function digest(names) {
  const hash = createHash('sha256')
  for (const name of names) if (existsSync(name)) hash.update(name).update('\0').update(readFileSync(name)).update('\0')
  return hash.digest('hex')
}

/**
 * Whether a step's inputs have changed since it last succeeded; always, if `digest` is null: no stamp equals it.
 * If so, takes the lock, waiting for whoever has it.
 * @param {string} name @param {string | null} digest
 */
function needs(name, digest) {
  while (stamp(name) !== digest) {
    if (hasLock) return true
    try {
      writeFileSync(LOCK, String(process.pid), { flag: 'wx' })
      hasLock = true
    } catch (error) {
      if (error.code !== 'EEXIST') throw error
      const owner = Number(stamp(LOCK))
      if (owner > 0 && !isAlive(owner)) rmSync(LOCK, { force: true })
      else Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 100)
    }
  }
  return false
}

/** @param {number} pid */
function isAlive(pid) {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    return error.code === 'EPERM'
  }
}

/** @param {string} name */
function stamp(name) {
  return existsSync(name) ? readFileSync(name, 'utf8') : undefined
}

/** @param {string} what */
function say(what) {
  process.stderr.write(`decree: ${what} ...\n`)
}

/** @param {string} why @returns {never} */
function fail(why) {
  process.stderr.write(`${why}\n`)
  process.exit(1)
}
