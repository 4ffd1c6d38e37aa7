// Runs build steps incrementally. This module is loaded before any package is installed, so it may import only Node.js
// built-ins.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'

/**
 * The lock file that prevents concurrent builds, e.g. when several servers start at the same time. It contains the lock
 * holder's process id.
 */
const LOCK_FILE = '.build.lock'
const LOCK_RETRY_MS = 100

let holdsLock = false

/**
 * Runs a build step if its input files have changed. After `action` succeeds, a hash of the inputs is saved in the file
 * `stamp`, and later builds skip the step while that hash still matches. The first step that has to run takes the build
 * lock, which is held until the process exits.
 * @param {{ stamp: string, inputs: readonly string[], force?: boolean }} options
 * @param {() => void | Promise<void>} action
 * @returns {Promise<boolean>} Whether the action ran.
 */
export async function step({ stamp, inputs, force = false }, action) {
  const hash = hashFiles(inputs)
  // Another build may run this step while we wait for the lock, so recheck the saved hash on every iteration.
  while (force || readIfExists(stamp) !== hash) {
    if (holdsLock) {
      await action()
      writeFileSync(stamp, hash)
      return true
    }
    if (!tryLock()) await setTimeout(LOCK_RETRY_MS)
  }
  return false
}

/**
 * Recursively lists the files in `directory` whose names end in one of `extensions`. Test files are excluded.
 * @param {string} directory
 * @param {readonly string[]} extensions
 */
export function listFiles(directory, extensions) {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((name) => extensions.some((extension) => name.endsWith(extension)) && !name.endsWith('.test.ts'))
    .map((name) => join(directory, name))
    .sort()
}

/**
 * Runs a command silently. If it fails, prints its output and exits.
 * @param {string} command
 * @param {readonly string[]} args
 * @param {Record<string, string>} extraEnv
 */
export function run(command, args, extraEnv = {}) {
  const env = { ...process.env, ...extraEnv }
  const { status, stdout, stderr, error } = spawnSync(command, args, { encoding: 'utf8', env })
  if (status !== 0) fail(`${command} ${args[0]} failed.\n${stdout ?? ''}${stderr ?? ''}${error?.message ?? ''}`)
}

/** @param {string} activity */
export function logProgress(activity) {
  process.stderr.write(`decree: ${activity} ...\n`)
}

/**
 * @param {string} message
 * @returns {never}
 */
export function fail(message) {
  process.stderr.write(`${message}\n`)
  process.exit(1)
}

/** @param {string} file */
export function readIfExists(file) {
  try {
    return readFileSync(file, 'utf8')
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined
    throw error
  }
}

/** @param {readonly string[]} files */
function hashFiles(files) {
  const hash = createHash('sha256')
  for (const file of files.filter(existsSync)) hash.update(file).update('\0').update(readFileSync(file)).update('\0')
  return hash.digest('hex')
}

/**
 * Tries to take the build lock, and returns true on success. If a killed build left a stale lock, removes it so that
 * the next attempt can succeed.
 */
function tryLock() {
  try {
    writeFileSync(LOCK_FILE, String(process.pid), { flag: 'wx' })
  } catch (error) {
    if (errorCode(error) !== 'EEXIST') throw error
    const owner = Number(readIfExists(LOCK_FILE))
    if (owner > 0 && !isRunning(owner)) rmSync(LOCK_FILE, { force: true })
    return false
  }
  holdsLock = true
  process.on('exit', () => rmSync(LOCK_FILE, { force: true }))
  return true
}

/** @param {number} pid */
function isRunning(pid) {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return errorCode(error) === 'EPERM'
  }
}

/** @param {unknown} error */
function errorCode(error) {
  return error instanceof Error && 'code' in error ? error.code : undefined
}
