import { randomBytes } from 'node:crypto'
import {
  closeSync,
  fchmodSync,
  fchownSync,
  fsyncSync,
  openSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { dirname } from 'node:path'
import { resolveOutputPath, syncDirectory } from '../admin/backup/whole-file.ts'
import { SIGNALS } from './signals.ts'

/** A file's content and permissions. The permissions default to those of the file being replaced. */
interface NewFile {
  readonly path: string
  readonly content: string | Uint8Array
  readonly mode?: number
}

/**
 * Writes a set of related files, replacing any existing ones. All contents are first written to temporary files and
 * synced. The temporary files are then renamed into place in quick succession, in the given order. Nothing is replaced
 * if any write fails. File system errors propagate.
 */
export function replaceFiles(files: readonly NewFile[]): void {
  const suffix = `.partial-${randomBytes(4).toString('hex')}`
  // Ignore termination signals, so that the process does not exit with only some of the files replaced.
  const ignore = (): void => {}
  for (const signal of SIGNALS) process.on(signal, ignore)
  const partials: string[] = []
  try {
    const places = files.map(({ path }) => resolveOutputPath(path))
    for (const [index, file] of files.entries()) {
      const place = places[index] ?? file.path
      partials.push(`${place}${suffix}`)
      writePartial(`${place}${suffix}`, file, place)
    }
    for (const place of places) renameSync(`${place}${suffix}`, place)
    for (const directory of new Set(places.map(dirname))) syncDirectory(directory)
  } finally {
    for (const partial of partials) rmSync(partial, { force: true })
    for (const signal of SIGNALS) process.off(signal, ignore)
  }
}

function writePartial(partial: string, { content, mode }: NewFile, place: string): void {
  const earlier = statSync(place, { throwIfNoEntry: false })
  const fd = openSync(partial, 'wx', mode)
  try {
    // Preserve the file's owner. If root renews a TLS key, an unprivileged server must still be able to read the new
    // file.
    if (earlier !== undefined && process.getuid?.() === 0) fchownSync(fd, earlier.uid, earlier.gid)
    if (earlier !== undefined && mode === undefined) fchmodSync(fd, earlier.mode)
    writeFileSync(fd, content)
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
}
