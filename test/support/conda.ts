import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { projectRoot, runCommand } from './commands.ts'

const INSTALL_MS_MAX = 600_000

/**
 * Returns the directory that contains `binaries`. Uses the environment variable `variable` if it is set, and otherwise
 * searches `PATH`. As a last resort, installs `spec` (`name=version`) from conda-forge into a cache directory. On
 * failure, throws an Error with instructions.
 */
export async function findOrInstall(binaries: readonly string[], variable: string, spec: string): Promise<string> {
  const { [variable]: given = '', PATH = '' } = process.env
  const cache = join(projectRoot(), 'node_modules/.cache', spec.replace('=', '-'))
  const candidates = given === '' ? [...PATH.split(delimiter), join(cache, 'bin')] : [given]
  const found = candidates.find((directory) => binaries.every((name) => existsSync(join(directory, name))))
  if (found !== undefined) return found
  const needed = binaries.join(' and ')
  if (given !== '') throw new Error(`${variable} is ${given}, which does not contain ${needed}.`)

  const channel = ['--override-channels', '--channel', 'conda-forge']
  const install = ['micromamba', 'create', '--yes', '--quiet', '--prefix', cache, ...channel, spec]
  const { status, stderr } = await runCommand(install, { msMax: INSTALL_MS_MAX }).catch((error: Error) => ({
    status: null,
    stderr: error.message,
  }))
  if (status === 0) return join(cache, 'bin')
  throw new Error(
    `PATH does not contain ${needed}, and micromamba could not install ${spec}: ${stderr.trim()}\n` +
      `Install micromamba, or set ${variable} to a directory that contains ${needed}.`,
  )
}
