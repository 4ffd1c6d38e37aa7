import { cpSync, rmSync } from 'node:fs'
import { type Directory, readDirectory } from '../../client/admin/backup/directory.ts'
import { describeDirectory, type Period, periodText } from '../../client/admin/backup/periods.ts'
import type { BackupFile } from '../../client/admin/backup/reader.ts'
import { openBackupAt, recover } from '../../client/admin/backup/recovery.ts'
import { Failure } from '../sim/failure.ts'
import { compare, type Entries, fromWire, type History } from './model.ts'
import type { World } from './world.ts'

// Checks what a directory claims against the model, without restoring anything.

/** The number of points that are checked inside a period, in addition to its ends. */
const SAMPLES = 2

export function fail(message: string): never {
  throw new Failure('final state', message)
}

async function entriesOf(backup: BackupFile): Promise<Entries> {
  const entries = new Map<string, ReturnType<typeof fromWire>>()
  for await (const page of backup.read()) for (const entry of page) entries.set(entry.key, fromWire(entry))
  await backup.close()
  if (entries.size !== backup.trailer.entries) fail(`a state has ${entries.size} of ${backup.trailer.entries} entries`)
  return entries
}

/** Runs `act` on a copy of a directory, so that no writer interferes. */
async function withCopy<T>(world: World, path: string, act: (directory: Directory) => Promise<T>): Promise<T> {
  const copy = world.newPath('copy')
  cpSync(path, copy, { recursive: true })
  const result = await act(await readDirectory(copy))
  rmSync(copy, { recursive: true })
  return result
}

/** Returns the histories that have all sampled states of an exact period. */
async function checkPeriod(world: World, directory: Directory, period: Period): Promise<readonly History[]> {
  const { from, to } = period
  const between = (low: number, high: number) =>
    low > high ? [] : [low, high, ...Array.from({ length: SAMPLES }, () => low + world.choices.below(high - low + 1))]
  const times = between(from.timeMs, to.timeMs).map((ms) => new Date(ms))
  // A backup's own millisecond can have further transactions.
  const points = [...new Set(between(from.revision, to.revision)), ...times.filter((time) => +time > from.timeMs)]
  let candidates = world.histories.filter(({ cluster }) => cluster === period.cluster)
  for (const at of points) {
    const isInPeriod = ({ path }: { path: string }) =>
      directory.chains.some((chain) => chain.path === path && chain.history === period.history)
    const where = `${at instanceof Date ? at.toISOString() : at} in the exact period ${periodText(period)}`
    const backup = await recover(directory.path, { at }, isInPeriod, directory).catch((error: Error) =>
      fail(`${where} cannot be restored: ${error.message}`),
    )
    const entries = await entriesOf(backup)
    const differences = candidates.map((history) => {
      // Only decrees store the time. After a start with a wrong clock, the time since the last one can pass again.
      const beforeStart = [...history.starts].find(({ revision }) => revision === backup.head.revision)
      const isRepeated = world.hadWrongClock && at instanceof Date && beforeStart && beforeStart.timeMs <= +at
      const state = isRepeated ? beforeStart : history.at(at)
      return state === undefined ? 'it is not reached' : compare(state.entries, entries).difference
    })
    candidates = candidates.filter((_, index) => differences[index] === undefined)
    if (candidates.length === 0) fail(`no history has the state at ${where}: ${differences.join('; ')}`)
    world.witnesses.add('exact point checked')
  }
  return candidates
}

/** Checks that each period which is listed as exact is a part of one history. Returns the periods. */
export function auditDirectory(
  world: World,
  path: string,
): Promise<readonly (Period & { matches: readonly History[] })[]> {
  return withCopy(world, path, async (directory) => {
    const { periods, problems } = await describeDirectory(directory)
    for (const period of periods) world.log(`  ${period.kind} ${periodText(period)}`)
    for (const problem of problems) world.log(`  ${problem}`)
    const checked = []
    for (const period of periods) {
      if (period.kind !== 'exact') world.witnesses.add(period.kind === 'gap' ? 'gap' : 'approximate period')
      const rivals = periods.filter(({ cluster, history }) => cluster === period.cluster && history !== period.history)
      if (rivals.length > 0) world.witnesses.add('several histories of a cluster')
      checked.push({ ...period, matches: period.kind === 'exact' ? await checkPeriod(world, directory, period) : [] })
    }
    return checked
  })
}

/** Checks the promise of a writer that has exited without an error: the directory contains `revision` of `history`. */
export async function checkSaved(world: World, history: History, revision: number): Promise<void> {
  const periods = await auditDirectory(world, world.backups)
  if (!periods.some(({ to, matches }) => to.revision >= revision && matches.includes(history)))
    fail(`the writer has stopped without saving revision ${revision} of ${history.name}`)
  // Otherwise the directory may not show which history is current.
  if (world.hadWrongClock || world.hadRivalCluster) return
  const latest = await openBackupAt(world.backups).catch((error: Error) => error)
  if (latest instanceof Error) {
    if (world.hadSiblingCluster && latest.message.includes('does not show which is current')) return
    fail(`there is no latest state: ${latest.message}`)
  }
  const entries = await entriesOf(latest)
  const since = history.states.slice(history.states.indexOf(history.at(revision)!))
  if (since.every((state) => compare(state.entries, entries).difference !== undefined))
    fail(`the latest state has revision ${latest.head.revision}, and lacks revision ${revision} of ${history.name}`)
  world.witnesses.add('latest state checked')
}
