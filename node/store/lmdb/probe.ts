import { spawnSync } from 'node:child_process'
import { closeSync, existsSync, openSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { RootDatabase } from 'lmdb'
import { reasonOf } from '../../shared/reason.ts'
import { StoreError } from '../errors.ts'
import { checkMetaPages } from './meta.ts'

// Some damaged data files make lmdb crash the process instead of throwing an error. The functions in this file detect
// the damage before it can cause a crash.

/** Throws a StoreError with code `corrupt` or `unusable` if lmdb would be unable to open the files in the directory. */
export function throwIfUnopenable(directory: string): void {
  let fault: string | null
  try {
    fault = inspect(join(directory, 'data.mdb'), checkMetaPages)
    inspect(join(directory, 'lock.mdb'), () => null)
  } catch (thrown) {
    const message = `The data file in ${directory} cannot be opened: ${reasonOf(thrown)}.`
    throw new StoreError('unusable', message, thrown)
  }
  if (fault !== null) throw new StoreError('corrupt', `The data file in ${directory} ${fault}.`)
}

/**
 * Opens a file for reading and writing, and passes its descriptor to `look`. Returns the problem that `look` finds, or
 * null if there is no problem or the file does not exist.
 */
function inspect(file: string, look: (descriptor: number) => string | null): string | null {
  if (!existsSync(file)) return null
  const descriptor = openSync(file, 'r+')
  try {
    return look(descriptor)
  } finally {
    closeSync(descriptor)
  }
}

/** A script that reads everything in a data file: every table and, through `getStats`, lmdb's list of free pages. */
const READ_ALL = `
const { open } = await import(process.argv[2])
const binary = { encoding: 'binary', keyEncoding: 'binary' }
const root = open({ path: process.argv[1], noSubdir: false, readOnly: true, maxDbs: 100, ...binary })
root.getStats()
const names = [...root.getKeys()].map((name) => Buffer.from(name).toString().replace(/\\0$/, ''))
const tables = names.map((name) => root.openDB(name, binary))
for (const table of tables) for (const { value } of table.getRange()) value.at(-1)`

/**
 * Throws a StoreError with code `corrupt` if the data file is truncated.
 *
 * An intact file is occasionally shorter than lmdb's page count suggests, because lmdb never writes a page that it
 * allocates and frees in the same commit. A short file is therefore tested by reading all its data. The test runs in a
 * child process, because reading past the end of a mapped file kills the process without a message.
 */
export function throwIfTruncated(root: RootDatabase<Uint8Array, Uint8Array>, directory: string): void {
  const { env } = root as unknown as { env: { info(): { lastPageNumber: number }; stat(): { pageSize: number } } }
  const expected = (env.info().lastPageNumber + 1) * env.stat().pageSize
  const { size } = statSync(join(directory, 'data.mdb'))
  if (size >= expected) return
  const script = ['--input-type=module', '--eval', READ_ALL]
  const { status, signal } = spawnSync(process.execPath, [...script, directory, lmdbUrl()], { stdio: 'ignore' })
  if (status === 0) return
  const message = `The data file in ${directory} is truncated: it should have ${expected} bytes, but has ${size}.`
  throw new StoreError('corrupt', message, new Error(`the process that read it exited with ${signal ?? status}`))
}

/**
 * Resolves the URL of the lmdb package. Falls back to `require.resolve`, because CommonJS has no `import.meta.resolve`.
 */
function lmdbUrl(): string {
  return import.meta.resolve?.('lmdb') ?? pathToFileURL(createRequire(import.meta.url).resolve('lmdb')).href
}
