import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { projectRoot, runCommand } from '../../support/commands.ts'

/** The Kubernetes version to install if no existing binaries are found. */
const VERSION = '1.34.3'
const BINARIES = ['kube-apiserver', 'kube-controller-manager']
const INSTALL_MS_MAX = 600_000

/**
 * Returns the directory that contains the Kubernetes binaries. Uses `KUBERNETES_BIN` if it is set, and otherwise
 * searches `PATH`. As a last resort, installs the binaries into a cache directory with micromamba. On failure, throws
 * an Error with instructions.
 */
export async function findKubernetes(): Promise<string> {
  const { KUBERNETES_BIN: given = '', PATH = '' } = process.env
  const cache = join(projectRoot(), 'node_modules/.cache', `kubernetes-${VERSION}`)
  const candidates = given === '' ? [...PATH.split(delimiter), join(cache, 'bin')] : [given]
  const found = candidates.find((directory) => BINARIES.every((name) => existsSync(join(directory, name))))
  if (found !== undefined) return found
  const needed = BINARIES.join(' and ')
  if (given !== '') throw new Error(`KUBERNETES_BIN is ${given}, which does not contain ${needed}.`)

  const channel = ['--override-channels', '--channel', 'conda-forge']
  const install = [
    'micromamba',
    'create',
    '--yes',
    '--quiet',
    '--prefix',
    cache,
    ...channel,
    `kubernetes-server=${VERSION}`,
  ]
  const { status, stderr } = await runCommand(install, { msMax: INSTALL_MS_MAX }).catch((error: Error) => ({
    status: null,
    stderr: error.message,
  }))
  if (status === 0) return join(cache, 'bin')
  throw new Error(
    `${needed} are not in PATH, and micromamba could not install them: ${stderr.trim()}\n` +
      'Install micromamba, or set KUBERNETES_BIN to a directory that contains both programs.',
  )
}
