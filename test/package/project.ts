import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { runCommand } from '../support/commands.ts'

export const ROOT = fileURLToPath(new URL('../../', import.meta.url))

/** Paths that are absent from a fresh clone, because they are created by installing, building or running Decree. */
const GENERATED_PATHS = new Set(['dist', 'dist.next', 'data', join('proto', 'gen')])

/** Environment variables that npm sets for scripts. A nested npm would interpret them as options. */
const FROM_NPM = /^npm_(?!config_(registry|cache|userconfig|cafile)$)/

/**
 * Matches the test files to omit when copying the source tree. Omitting them halves the code to compile. The examples'
 * tests are kept, because they ship in the package.
 */
const TESTS = /^(test|bench)\/.*\.ts$|^(?!docs\/).*\.test\.ts$/

/**
 * Copies the working tree to `directory`, without the tests. Like a fresh clone, the copy has no build output or
 * installed packages.
 */
export function copyTree(directory: string): void {
  const isCopied = (file: string) => {
    const path = relative(ROOT, file)
    return !['node_modules', '.git'].includes(basename(file)) && !GENERATED_PATHS.has(path) && !TESTS.test(path)
  }
  cpSync(ROOT, directory, { recursive: true, filter: isCopied })
}

/** Symlinks this tree's `node_modules` into `directory`, so that a copy of the tree needs no install. */
export function linkNodeModules(directory: string): void {
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'))
}

interface Lock {
  readonly packages: Readonly<Record<string, { readonly dev?: boolean; readonly devOptional?: boolean }>>
}

/**
 * Creates an empty project in `directory`, and pins Decree's runtime dependencies to the versions in Decree's lock
 * file. Those versions are already in npm's cache, so npm does not need to contact the registry.
 */
export function makeProject(directory: string): void {
  mkdirSync(directory)
  const { dependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as {
    readonly dependencies: object
  }
  const root = { name: 'project', version: '1.0.0', dependencies }
  const lock = JSON.parse(readFileSync(join(ROOT, 'package-lock.json'), 'utf8')) as Lock
  const needed = Object.entries(lock.packages).filter(([place, { dev }]) => place !== '' && dev !== true)
  const packages = Object.fromEntries([['', root], ...needed])
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ ...root, private: true }))
  writeFileSync(join(directory, 'package-lock.json'), JSON.stringify({ ...lock, ...root, packages }))
}

/** Creates a project in `directory`, and installs the built package and `packages`, without running their scripts. */
export async function installProject(directory: string, packages: readonly string[]): Promise<void> {
  makeProject(directory)
  const pack = ['npm', 'pack', '--silent', '--json', '--ignore-scripts', '--pack-destination', directory]
  const tarball = join(directory, JSON.parse(await runOrThrow(ROOT, pack))[0].filename)
  const install = ['npm', 'install', '--prefer-offline', '--no-audit', '--no-fund', '--ignore-scripts']
  await runOrThrow(directory, [...install, tarball, ...packages])
}

/**
 * Runs a command and returns its output. Throws if the command fails. The environment variables that npm sets for
 * scripts are not passed on.
 */
export async function runOrThrow(cwd: string, command: readonly string[], input = ''): Promise<string> {
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !FROM_NPM.test(name)))
  const { status, stdout, stderr } = await runCommand(command, { cwd, input, env: { ...env, NODE_ENV: '' } })
  if (status !== 0) throw new Error(`${command.join(' ')}: exit status ${status}\n${stdout}${stderr}`)
  return stdout
}
