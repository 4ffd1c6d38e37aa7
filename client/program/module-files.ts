import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { limits } from '../../lang/limits.ts'
import { joinFiles } from '../../lang/module/files.ts'
import { decodeText } from '../../proto/util/decode-text.ts'
import { invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import { convertLanguageErrors } from './tools.ts'

/**
 * Reads a module from a `.decree` file, or from a directory of such files. Returns the source that `modules.deploy`,
 * `modules.verify` and `migrate` take. Throws a `DecreeError` if a file cannot be read, or belongs to another module.
 */
export async function readModule(path: string | URL): Promise<string> {
  const read = (file: string) => orUnreadable(file, () => decodeText(readFileSync(file)).text)
  return readSourceWith(typeof path === 'string' ? path : orUnreadable(String(path), () => fileURLToPath(path)), read)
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

/** Like `sourceNames`, but throws a `DecreeError` if there are no files, or too many. */
export function requireSourceNames(directory: string): readonly string[] {
  const names = orUnreadable(directory, () => sourceNames(directory))
  if (names.length === 0) throw invalid(`${directory} contains no .decree files`)
  if (names.length <= limits.moduleFilesMax) return names
  const message = `a directory of ${names.length} files exceeds moduleFilesMax, which is ${limits.moduleFilesMax}`
  throw new DecreeError('limit_exceeded', message, { subject: 'moduleFilesMax' })
}

function orUnreadable<T>(path: string, read: () => T): T {
  try {
    return read()
  } catch (cause) {
    throw new DecreeError('invalid_argument', `${path} cannot be read: ${(cause as Error).message}`, { cause })
  }
}
