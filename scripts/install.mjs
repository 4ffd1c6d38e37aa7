// Installs the packages in package-lock.json, so that `npm start` and `npm test` work in a fresh clone.
import { fail, logProgress, readIfExists, run } from './steps.mjs'

/**
 * The build sets this environment variable when it runs `npm install`, to stop the `prepare` script from starting a
 * second build.
 */
const NESTED_INSTALL = 'DECREE_BUILD_IS_INSTALLING'

/** Runs `npm install`, unless the installed packages already match the lock file. */
export function installPackages() {
  if (process.platform === 'win32') fail('Building Decree needs Linux, macOS or WSL; run `npm pack` there.')
  if (isInstalled()) return
  logProgress('installing packages')
  // Override the options inherited from a calling npm, such as `npm pack --dry-run` or `npm install --global`.
  const overrides = ['--include=dev', '--global=false', '--dry-run=false', '--package-lock-only=false']
  const quiet = ['--no-save', '--no-audit', '--no-fund', '--loglevel=error']
  run('npm', ['install', ...overrides, ...quiet], { [NESTED_INSTALL]: '1' })
}

/**
 * Whether the `prepare` script should skip the build. There are two such cases:
 * - `installPackages` started npm, so a build is already running.
 * - npm is installing only production dependencies, so the build tools are missing.
 */
export function shouldSkipPrepare() {
  if (process.env[NESTED_INSTALL] !== undefined) return true
  const { npm_command: command, npm_config_omit: omit = '', npm_config_include: include = '', NODE_ENV } = process.env
  if (command !== 'install' && command !== 'ci') return false
  return (/\bdev\b/.test(omit) || NODE_ENV === 'production') && !/\bdev\b/.test(include)
}

/** Whether node_modules matches the lock file. Ignores optional packages, which may be for other platforms. */
function isInstalled() {
  const installed = readPackages('node_modules/.package-lock.json')
  return Object.entries(readPackages('package-lock.json')).every(
    ([path, { version, optional }]) => path === '' || optional || installed[path]?.version === version,
  )
}

/**
 * @param {string} lockFile
 * @returns {Record<string, { version?: string, optional?: boolean }>}
 */
function readPackages(lockFile) {
  const text = readIfExists(lockFile)
  return text === undefined ? {} : JSON.parse(text).packages
}
