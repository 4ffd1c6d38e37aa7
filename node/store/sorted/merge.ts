import { FIRST, keyText, REPLACEMENT, rowBytes, TOMBSTONE } from '../format/block.ts'
import { MergingCursor, type RunCursor } from './cursors.ts'
import type { FileReader } from './file-reader.ts'
import { keyOfText } from './key.ts'
import type { FileInfo, Run } from './list.ts'
import type { RunWriter } from './run-writer.ts'
import type { Settings } from './settings.ts'
import type { Turns } from './turns.ts'

/** One step of a merge. It merges rows from the start of its input, until it has written about one file. */
export interface MergeStep {
  /** The remaining files of adjacent runs, oldest first. */
  readonly runs: readonly Run[]
  /** Whether the list has no older run. */
  readonly isOldest: boolean
  /** Files that must be rewritten. */
  readonly damaged: readonly string[]
}

export interface Merged {
  /** The replacement for all input before `next`. It may include input files. */
  readonly run: Run
  /** The first key that has not been merged, or undefined if there is none. */
  readonly next: string | undefined
  /** How much of the input has been merged, in the unit of `FileInfo.rowBytes`. Versions that were hidden do not count. */
  readonly rowBytes: number
}

/** A step also ends after it has passed this many files' worth of rows, because it may drop most of them. */
const READ_FILES_MAX = 16

export async function merge(
  step: MergeStep,
  reader: FileReader,
  output: RunWriter,
  turns: Turns,
  { fileBytes }: Settings,
): Promise<Merged> {
  const cursor = new MergingCursor(step.runs, reader)
  cursor.seek(keyOfText(''))
  let mergedBytes = 0
  let readBytes = 0
  for (let newest = cursor.newest; newest !== undefined; newest = cursor.newest) {
    if (output.bytes >= fileBytes || Math.max(mergedBytes, readBytes) >= READ_FILES_MAX * fileBytes) break
    if (newest.isAtFileStart && canKeep(newest, cursor, step, fileBytes)) {
      await output.finishFile()
      output.run.push(newest.file)
      mergedBytes += newest.file.rowBytes
      cursor.skipFile()
      continue
    }
    if (output.isFileFull(newest.row)) await output.finishFile()
    const row = newest.loadedRow()
    // A tombstone must stay for as long as an older run may have a version of its key.
    const isOnlyVersion = step.isOldest || cursor.oldestKind === FIRST
    if (row.kind !== TOMBSTONE) output.add(row, isOnlyVersion ? FIRST : REPLACEMENT)
    else if (!isOnlyVersion) output.add(row, TOMBSTONE)
    mergedBytes += rowBytes(row)
    const { bytes } = cursor
    readBytes += bytes
    if (turns.charge(bytes)) await turns.pause(output)
    cursor.next()
  }
  await output.finishFile()
  return { run: output.run, next: cursor.newest && keyText(cursor.newest.row), rowBytes: mergedBytes }
}

/** Whether a file can move to the output unchanged. Small files are rewritten, so that their number stays low. */
function canKeep({ file }: RunCursor, { rival }: MergingCursor, step: MergeStep, fileBytes: number): boolean {
  if (file.isTrimmed || file.parity.offset < fileBytes / 4 || step.damaged.includes(file.name)) return false
  if (step.isOldest && file.tombstones > 0) return false
  return rival === undefined || file.last < keyText(rival)
}

/** Returns the runs after a step. Its output joins the oldest of its runs, which is at position `rank`. */
export function runsAfter(runs: readonly Run[], rank: number, step: MergeStep, { run: output, next }: Merged): Run[] {
  const inputs = new Set(step.runs.flat().map(({ name }) => name))
  const remainderOf = (file: FileInfo): Run => {
    if (!inputs.has(file.name)) return [file]
    if (next === undefined || file.last < next) return []
    return [file.first < next ? { ...file, first: next, isTrimmed: true } : file]
  }
  return runs.map((run, at) => {
    const remainder = run.flatMap(remainderOf)
    return at === rank ? [...remainder, ...output].sort((a, b) => (a.first < b.first ? -1 : 1)) : remainder
  })
}
