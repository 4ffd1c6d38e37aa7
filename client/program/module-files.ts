import { existsSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { limits } from '../../lang/limits.ts'
import { joinFiles } from '../../lang/module/files.ts'
import { headerOf } from '../../lang/parse/header.ts'
import { decodeText } from '../../proto/util/decode-text.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import { convertLanguageErrors } from './tools.ts'

/**
 * Reads a module from a `.decree` file, or from a directory of such files. Returns the source that `modules.deploy`,
 * `modules.verify` and `migrate` take. Throws a `DecreeError` if a file cannot be read, belongs to another module,
 * or is in a subdirectory.
 */
export async function readModule(path: string | URL): Promise<string> {
  const read = (file: string) => orUnreadable(file, () => decodeText(readFileSync(file)).text)
  const name = typeof path === 'string' ? path : orUnreadable(String(path), () => fileURLToPath(path))
  return readSourceWith(name, read)
}

/**
 * If `path` is a module's directory, returns the files in its subdirectories that declare the same module. Searches the
 * nearest `directoriesMax` directories.
 */
export function ignoredFiles(path: string, directoriesMax: number = limits.moduleFilesMax): readonly string[] {
  const directories = [path]
  const files = [] as string[]
  for (const directory of directories) {
    for (const entry of ifReadable(() => readdirSync(directory, { withFileTypes: true })) ?? []) {
      const child = join(directory, entry.name)
      if (/^[.#~]|^node_modules$/.test(entry.name)) continue
      if (entry.isDirectory() || (entry.isSymbolicLink() && isDirectory(child))) {
        if (directories.length < directoriesMax) directories.push(child)
      } else if (directory !== path && isSourceName(entry.name)) files.push(child)
    }
  }
  const own = files.length === 0 ? [] : sourceNames(path).map((name) => join(path, name))
  const module = own.map(moduleNameIn).find(Boolean)
  // Links can give a file several paths.
  const realPathOf = (file: string) => ifReadable(() => realpathSync(file))
  const seen = new Set(own.map(realPathOf))
  const isNew = (real: string | undefined) => !seen.has(real) && seen.add(real)
  return files.filter((file) => module !== undefined && isNew(realPathOf(file)) && moduleNameIn(file) === module)
}

function moduleNameIn(file: string): string | undefined {
  return headerOf(readUnrequested(file))?.name
}

/** Reads a source file that the user has not named, whatever its encoding. Returns '' if it is unreadable or too large. */
export function readUnrequested(path: string): string {
  const bytes = ifReadable(() => (statSync(path).size > 2 * limits.moduleBytesMax ? undefined : readFileSync(path)))
  return bytes ? (ifReadable(() => decodeText(bytes).text) ?? bytes.toString()).replaceAll('\r\n', '\n') : ''
}

/** For files that the user has not asked for. A command that is given such a file reports why it cannot be read. */
export function ifReadable<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch {
    return undefined
  }
}

/** Converts CRLF to LF, so that the result does not depend on Git's line ending settings. */
export function readSourceWith(path: string, read: (file: string) => string): string {
  const textOf = (file: string) => read(file).replaceAll('\r\n', '\n')
  if (!isDirectory(path)) return textOf(path)
  const files = requireSourceNames(path).map((name) => ({ name, text: textOf(join(path, name)) }))
  return convertLanguageErrors(() => joinFiles(files))
}

export function isDirectory(path: string): boolean {
  return existsSync(path) && statSync(path).isDirectory()
}

/** Editors' temporary files have another extension, or begin with one of these characters. */
export function isSourceName(name: string): boolean {
  return /^(?![.#~]).+\.decree$/.test(name)
}

/** Lists the source files in a directory, without those in subdirectories. */
export function sourceNames(directory: string): readonly string[] {
  return readdirSync(directory).filter((name) => isSourceName(name) && !isDirectory(join(directory, name)))
}

/** Like `sourceNames`, but throws a `DecreeError` if there are no files or too many, or if the module would lack one. */
export function requireSourceNames(directory: string): readonly string[] {
  const names = orUnreadable(directory, () => sourceNames(directory))
  if (names.length === 0) throw invalid(`${directory} contains no .decree files`)
  const [ignored] = ignoredFiles(directory)
  if (ignored !== undefined)
    throw invalid(`${ignored} declares the same module in a subdirectory; move it into ${directory}, or out of it`)
  if (names.length <= limits.moduleFilesMax) return names
  const message = `a directory of ${names.length} files exceeds moduleFilesMax, which is ${limits.moduleFilesMax}`
  throw new DecreeError('limit_exceeded', message, { subject: 'moduleFilesMax' })
}

function orUnreadable<T>(path: string, read: () => T): T {
  try {
    return read()
  } catch (cause) {
    throw new DecreeError('invalid_argument', `${path} cannot be read: ${reasonOf(cause)}`, { cause })
  }
}
