import { existsSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { ignoredFiles, sourceNames } from '../../program/module-files.ts'

const POLL_MS = 75
/** Keeps a poll cheap. An ignored file in a further directory is reported after the next save. */
const POLLED_DIRECTORIES_MAX = 16

/**
 * Yields each path once, and again after each change, including one made while the caller was busy. The files must look
 * the same in two polls, so that the steps of one save count as one change.
 *
 * Unlike `fs.watch`, polling follows a path through renames, links, directories that appear later, and network mounts.
 */
export async function* savedFiles(
  files: readonly string[],
  generated: () => readonly string[],
  signal: AbortSignal,
): AsyncGenerator<string> {
  const polled = new Map<string, string>()
  const yielded = new Map<string, string>()
  for (; !signal.aborted; await pause(POLL_MS)) {
    for (const file of [...files, ...generated()]) {
      // An error is a state like any other. The caller reports it when it reads the file.
      const state = await stateOf(file).catch(String)
      const isSettled = polled.get(file) === state
      polled.set(file, state)
      if (!isSettled || yielded.get(file) === state || signal.aborted) continue
      yielded.set(file, state)
      // The caller restores a missing generated file, which may be deleted again before the next poll.
      if (!files.includes(file) && !existsSync(file)) yielded.delete(file)
      yield file
    }
  }
}

/** A directory's own times are ignored, because temporary and generated files change them too. */
async function stateOf(path: string): Promise<string> {
  const found = await stat(path)
  if (!found.isDirectory()) return [path, found.ino, found.size, found.mtimeMs, found.ctimeMs].join()
  const states = await Promise.all(sourceNames(path).map((name) => stateOf(join(path, name))))
  return [...states, ...ignoredFiles(path, POLLED_DIRECTORIES_MAX)].join()
}
