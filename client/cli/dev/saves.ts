import { stat } from 'node:fs/promises'
import { setTimeout as pause } from 'node:timers/promises'

const POLL_MS = 75

/**
 * Yields each file once, and again after each change, including one made while the caller was busy. A file must look
 * the same in two polls, so that the steps of one save count as one change.
 *
 * Unlike `fs.watch`, polling follows a path through renames, links, directories that appear later, and network mounts.
 */
export async function* savedFiles(files: readonly string[], signal: AbortSignal): AsyncGenerator<string> {
  const [polled, yielded] = [new Map<string, string>(), new Map<string, string>()]
  for (; !signal.aborted; await pause(POLL_MS)) {
    for (const file of files) {
      // An error is a state like any other. The caller reports it when it reads the file.
      const state = await stat(file).then(
        ({ ino, size, mtimeMs, ctimeMs }) => [ino, size, mtimeMs, ctimeMs].join(),
        String,
      )
      const isSettled = polled.get(file) === state
      polled.set(file, state)
      if (!isSettled || yielded.get(file) === state || signal.aborted) continue
      yielded.set(file, state)
      yield file
    }
  }
}
