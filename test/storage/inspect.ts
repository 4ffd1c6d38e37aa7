// Checks that look at the files instead of the engine's answers.
import { decodeList, garbageBytes, LIST_FILES, type List, sizeOf, sum } from '../../node/store/sorted/list.ts'
import type { MergeStep } from '../../node/store/sorted/merge.ts'
import type { Settings } from '../../node/store/sorted/settings.ts'
import type { Inode, SimDirectory } from './directory.ts'
import { expectEqual, type Model } from './model.ts'
import type { Witness } from './witnesses.ts'
import { markerOf } from './workload.ts'

const decoded = new WeakMap<Buffer, List | undefined>()

function listsIn(names: ReadonlyMap<string, Inode>): List[] {
  return LIST_FILES.flatMap((name) => {
    const bytes = names.get(name)?.cached
    if (bytes === undefined) return []
    if (!decoded.has(bytes)) decoded.set(bytes, decodeList(bytes, 'the directory'))
    return decoded.get(bytes) ?? []
  })
}

/** Returns the newest intact list. */
export function listIn({ names }: SimDirectory): List | undefined {
  return listsIn(names).sort((a, b) => b.sequence - a.sequence)[0]
}

/** Whether nothing has been stored, and a copy of the list may still be the first one or missing. */
export function isNew({ names }: SimDirectory): boolean {
  const lists = listsIn(names)
  return (
    lists.every(({ runs }) => runs.length === 0) && (lists.length === 0 || lists.some((list) => list.sequence === 0))
  )
}

/** What has happened between two lists. */
export function* witnessesOf(before: List | undefined, after: List | undefined): Iterable<Witness> {
  if (before === undefined || after === undefined || before.sequence === after.sequence) return
  if (after.runs.flat().some(({ isTrimmed }) => isTrimmed)) yield 'file trimmed'
  if (
    after.runs.some((run) =>
      run.some(
        ({ name }) =>
          before.runs.at(-1)?.some((file) => file.name === name) && run.length > (before.runs.at(-1)?.length ?? 0),
      ),
    )
  )
    yield 'file kept by a merge'
  if (after.gaps.length > 0) yield 'gap recorded'
  if (before.gaps.some((gap) => after.gaps.some(({ from, to }) => from === gap.from && to < gap.to))) yield 'gap split'
}

/** Throws if a file contains a value of an earlier checkpoint that the current one does not have. */
export function checkErased(directory: SimDirectory, earlier: readonly Model[], current: Model): void {
  const live = new Set(current.values.map(markerOf))
  const dead = new Set(earlier.flatMap(({ values }) => values.map(markerOf)).filter((marker) => !live.has(marker)))
  for (const [name, { cached }] of directory.names)
    for (const [marker] of cached.toString('latin1').matchAll(/<\d+:\d+>/g))
      if (dead.has(marker)) throw new Error(`after a compaction, ${name} still contains the value ${marker}`)
}

/** Throws unless the directory is as it should be when the engine has nothing left to do. */
export function checkSettled(directory: SimDirectory, settings: Settings): void {
  const list = listIn(directory)!
  const needed = [...LIST_FILES, ...list.runs.flat().map(({ name }) => name)]
  expectEqual('the directory', [...directory.names.keys()].sort().join(), needed.sort().join())
  expectEqual(
    'the number of descriptors',
    directory.descriptors,
    Math.min(directory.descriptors, settings.openFilesMax, needed.length - 2),
  )
  const garbage = garbageBytes(list)
  if (garbage >= settings.fileBytes / 4 && garbage > settings.garbageShareMax * list.liveBytes)
    throw new Error(`${garbage} bytes of garbage remain beside ${list.liveBytes} live bytes`)
  const runsMax = settings.mergedRunsMin + Math.log2(1 + sum(list.runs.flat(), ({ rowBytes }) => rowBytes) / 10)
  if (list.runs.length > runsMax) throw new Error(`${list.runs.length} runs remain`)
}

/** Throws if a step begins although its output is likely to fill the disk. */
export function checkSpace({ freeBytes }: SimDirectory, { runs }: MergeStep, { fileBytes }: Settings): void {
  if (freeBytes < Math.min(fileBytes, sum(runs.flat(), sizeOf)))
    throw new Error(`a merge begins with only ${freeBytes} free bytes`)
}

/** Throws if a list refers to a file whose content a power cut would change. */
export function checkSynced({ names }: SimDirectory, list: List | undefined): void {
  for (const { name } of list?.runs.flat() ?? []) {
    const inode = names.get(name)
    if (inode?.cached !== inode?.durable) throw new Error(`the list refers to ${name}, which is not durable`)
  }
}

/** Throws if a power cut could bring back a list that refers to this file. */
export function checkUnlisted(name: string, durableNames: ReadonlyMap<string, Inode>): void {
  if (listsIn(durableNames).some(({ runs }) => runs.flat().some((file) => file.name === name)))
    throw new Error(`${name} is deleted, although a durable list refers to it`)
}
