import { DecreeError, type PartialChange } from '../errors.ts'
import { programOf, type Request, stateOf } from '../program/requests.ts'
import type { OnEntries } from './backup/restore.ts'
import { entriesText } from './words.ts'

/** Arranges for a report if the process is terminated. Returns a function that cancels the arrangement. */
export type ReportOnExit = (describe: () => string | undefined) => () => void

/**
 * Runs a change that takes several transactions. `act` records its progress, beginning before its first write. If it
 * fails, the error reports that progress. `done` is a participle, such as `deleted`.
 */
export async function trackChange<T>(
  done: string,
  act: (record: (change: PartialChange) => void) => Promise<T>,
  reportOnExit?: ReportOnExit,
): Promise<T> {
  let partial: PartialChange | undefined
  const release = reportOnExit?.(() => partial && describePartialChange(done, partial, true))
  try {
    return await act((change) => {
      partial = change
    })
  } catch (error) {
    if (partial === undefined || !(error instanceof DecreeError)) throw error
    if (partial.changed === 0 && error.outcome === 'none') throw error
    const message = `${error.message}\n${describePartialChange(done, partial, error.outcome === 'unknown')}`
    throw new DecreeError(error.code, message, { ...error, cause: error.cause, partial })
  } finally {
    release?.()
  }
}

/** Like `trackChange`, for a restore or copy into an empty store. `act` reports to `onProgress` through its argument. */
export function trackRestore<T>(
  done: string,
  onProgress: OnEntries | undefined,
  act: (onProgress: OnEntries) => Promise<T>,
  reportOnExit?: ReportOnExit,
): Promise<T> {
  const run = (record: (change: PartialChange) => void) =>
    act((progress) => {
      record({ changed: progress.entries })
      onProgress?.(progress)
    })
  return trackChange(done, run, reportOnExit)
}

/** `isUncertain` means that a transaction was in flight, and may have committed too. */
export function describePartialChange(done: string, { changed, revisionBefore }: PartialChange, isUncertain: boolean) {
  const count = `${done} so far: ${isUncertain ? 'at least ' : ''}${entriesText(changed)}`
  return revisionBefore === undefined ? count : `${count}\n${describeRevisionBefore(revisionBefore)}`
}

/** Reads the revision that `restore --at` needs in order to undo the change that is about to begin. */
export async function readRevision(request: Request): Promise<number> {
  return Number(stateOf(await request(programOf('', {}))).at)
}

export function describeRevisionBefore(revision: number): string {
  return `the revision before this change was ${revision}`
}
