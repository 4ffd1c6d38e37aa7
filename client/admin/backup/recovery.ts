import { stat } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { isIndexEntry } from '../../../lang/indexes/catalog.ts'
import { describeArgument, invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { TemporaryFileError } from '../change-sorter.ts'
import { type ChangeBatch, type Coverage, furthest } from './change-file.ts'
import { type Chain, type Directory, readDirectory } from './directory.ts'
import { epochOf } from './histories.ts'
import { Overlay } from './overlay.ts'
import { describeDirectory, findEnd, followChain, type Period, periodText, pointText } from './periods.ts'
import { type BackupCheck, type BackupFile, openBackup } from './reader.ts'
import { distanceFrom, type HistoryEnd, type Point, selectChains } from './selection.ts'
import { parseName } from './series.ts'

/** Selects a state in a directory of backups. */
export interface RecoveryPoint {
  /** A time or a revision. No later change is included. Default: the latest state in the directory. */
  readonly at?: Date | bigint | number | undefined
  /**
   * Called if the transactions around `at` were recorded as one, and changed any of the requested keys.
   * Return true to use the earlier state that the warning names. By default, the call fails.
   */
  readonly confirm?: ((warning: string) => boolean | Promise<boolean>) | undefined
  /** Called if the latest state follows a restore or a rollback, and lacks later revisions of the earlier history. */
  readonly onPassedOver?: ((warning: string) => void) | undefined
}

export interface Selection extends RecoveryPoint, Pick<BackupCheck, 'onChecked'> {
  /** Promises that the caller reads only the keys that start with it, and their owners. */
  readonly prefix?: string
  /** Receives the number of changes read so far, and their estimated share of all, from 0 to 1. */
  readonly onReplayed?: ((changes: number, share: number) => void) | undefined
}

/** Opens a backup file, or one of the states in a directory of backups. Throws a `DecreeError` if that is impossible. */
export async function openBackupAt(path: string, point: Selection = {}): Promise<BackupFile> {
  const { at } = point
  if (at !== undefined && !(['object', 'bigint', 'number'].includes(typeof at) && Number.isSafeInteger(Number(at))))
    throw invalid(`at is ${describeArgument(at)}; it must be a Date or a revision`)
  // `openBackup` explains why a path cannot be read.
  const found = await stat(path).catch(() => undefined)
  if (found?.isDirectory()) return at === undefined ? recoverLatest(path, point) : recover(path, point)
  if (at === undefined) return openBackup(path, { onChecked: point.onChecked })
  if (found === undefined) throw invalid(`${path} does not exist`)
  const name = parseName(basename(path))
  if (name?.number === 0) return recover(dirname(path), point, ({ namedMs }) => namedMs === name.namedMs)
  throw invalid(`a time or revision needs the directory of a continuous backup, or one of its backups, but not ${path}`)
}

/** Opens the latest state. Throws a `DecreeError` that lists the candidates if several histories could have it. */
async function recoverLatest(path: string, selection: Selection): Promise<BackupFile> {
  const directory = await readDirectory(path)
  const histories = new Set(directory.chains.map(({ history }) => history))
  const ends = new Map<Chain['history'], HistoryEnd & { readonly cluster: string; readonly text: string }>()
  if (histories.size > 1) {
    for (const history of histories) {
      const chains = directory.chains.filter((chain) => chain.history === history)
      // An unreadable file may belong to any history, unless it is named after a readable backup.
      const unusable = directory.unusable.filter((file) =>
        directory.chains.every((chain) => chain.namedMs !== file.namedMs || chain.history === history),
      )
      const own = { ...directory, chains, unusable }
      const end = await findEnd(own)
      if (end === undefined) continue
      const { chain, coverage, problem } = end
      const { cluster } = chain.origin
      const text = `${chain.path} --at ${coverage.revision}  (cluster ${cluster}, until ${new Date(coverage.timeMs).toISOString()}${problem ? `; ${problem}` : ''})`
      const timeMs = coverage.timeMs - (chain.timeAheadMs ?? 0)
      const state = { isDamaged: problem !== undefined, isUnused: await isUnused(own) }
      ends.set(history, { ...coverage, timeMs, cluster, text, ...state })
    }
  }
  const found = selectChains(directory.chains, undefined, ends)
  if (found.length > 1) {
    const why = `${path} has backups of several clusters or histories, and does not show which is current; specify one of these instead:`
    throw invalid([why, ...found.map(({ chains: [chain] }) => chain && ends.get(chain.history)?.text)].join('\n'))
  }
  const chains = found[0]?.chains ?? []
  const source = chains.findLast(({ restoredFrom }) => restoredFrom)?.restoredFrom
  for (const [history, { cluster, revision, text }] of ends) {
    if (history === chains[0]?.history) continue
    if (cluster === chains[0]?.origin.cluster)
      selection.onPassedOver?.(`the cluster was rolled back; to use its abandoned history instead, specify ${text}`)
    else if (cluster === source?.cluster && revision > source.revision)
      selection.onPassedOver?.(
        `the selected cluster was restored from revision ${source.revision}, and lacks its source's later changes; to use the source instead, specify ${text}`,
      )
  }
  // `recover` may read the directory again, and would then find other objects.
  return recover(path, selection, (chain) => chains.some((each) => each.path === chain.path), directory)
}

/** See `HistoryEnd`. `own` has the chains of one history. */
async function isUnused(own: Directory): Promise<boolean> {
  if (own.chains.some(({ restoredFrom }) => restoredFrom)) return false
  try {
    for (const { path } of own.chains) if ((await countKeysAndClose(await openBackup(path))) > 0) return false
    return (await countKeysAndClose(await recover(own.path, {}, undefined, own))) === 0
  } catch (error) {
    if (!(error instanceof DecreeError)) throw error
    // A damaged file may have had keys. If the cluster is selected, opening it reports the damage.
    return false
  }
}

/** Counts a backup's entries without the hidden ones, which hold tokens and modules and sort first. */
export async function countKeysAndClose(backup: BackupFile): Promise<number> {
  let hidden = 0
  try {
    for await (const page of backup.read()) {
      const first = page.findIndex(({ key }) => !key.startsWith('\0'))
      hidden += first < 0 ? page.length : first
      if (first >= 0) break
    }
    return backup.trailer.entries - hidden
  } finally {
    await backup.close()
  }
}

/** Opens a state of the chains that `isAllowed` selects in a directory. Throws a `DecreeError` if that is impossible. */
export async function recover(
  path: string,
  selection: Selection,
  isAllowed = (_chain: Chain) => true,
  known?: Directory,
): Promise<BackupFile> {
  const { at, confirm, prefix = '', onChecked } = selection
  const wanted = at === undefined ? 'the latest state' : at instanceof Date ? at.toISOString() : `revision ${at}`
  let latest: { readonly revision: number; readonly error: DecreeError } | undefined
  for (const suspects = new Set<string>(); ; ) {
    const all = (suspects.size === 0 && known) || (await readDirectory(path, (backup) => suspects.has(backup)))
    const overlays = new Set<Overlay>()
    const replay = (chain: Chain, point: Point) => {
      const changes = new Overlay()
      overlays.add(changes)
      return replayChain(chain, point, changes, selection)
    }
    try {
      const allowed = { ...all, chains: all.chains.filter(isAllowed) }
      const { chain, changes, reached, aheadMs, period, following } = await selectState(allowed, at, wanted, replay)
      if (latest !== undefined && period.to.revision < latest.revision) throw latest.error
      const state = { ...reached, aheadMs, epoch: epochOf(chain.history.spans, reached.revision) }
      const backup = await changes.open(chain.path, state, onChecked).catch(DecreeError.from)
      if (backup instanceof DecreeError) {
        if (suspects.has(chain.path) || backup instanceof TemporaryFileError) throw backup
        // The change files can also lead from an earlier backup to the point.
        suspects.add(chain.path)
        if (at === undefined) latest ??= { revision: reached.revision, error: backup }
        continue
      }
      try {
        if (period.kind !== 'exact' && (following === undefined || (await changesPrefix(following, prefix)))) {
          const warning = `The transactions from ${periodText(period)} were recorded as one. For ${wanted}, the backup has no closer state than that of ${pointText(reached)}.`
          if (!(await confirm?.(warning))) throw invalid(warning)
        }
      } catch (error) {
        await backup.close()
        throw error
      }
      overlays.delete(changes)
      return backup
    } finally {
      for (const unused of overlays) unused.close()
    }
  }
}

async function changesPrefix({ parts }: ChangeBatch, prefix: string): Promise<boolean> {
  for await (const part of parts) if (part.some(({ key }) => key.startsWith(prefix))) return true
  return false
}

type Replayer = (chain: Chain, at: Point) => Promise<Replay | undefined>

async function selectState(
  directory: Directory,
  at: Point | undefined,
  wanted: string,
  replay: Replayer,
): Promise<Replay> {
  const end = at === undefined ? await findEnd(directory) : undefined
  const states = end === undefined || end.problem ? [] : [await replay(end.chain, end.coverage.revision)]
  if (at !== undefined)
    for (const each of selectChains(directory.chains, at))
      states.push(await replayBest(each.chains, each.at ?? at, replay))
  const [state, other] = states.filter((each) => each !== undefined)
  if (state !== undefined && other === undefined) return state
  const why =
    other !== undefined
      ? `has ${wanted} of several clusters or histories; specify a time, or a backup file and a point`
      : `does not cover ${wanted}`
  const { periods, problems } = await describeDirectory(directory)
  const ranges = periods.filter(({ kind }) => kind === 'exact').map((period) => `available: ${periodText(period)}`)
  if (ranges.length === 0) ranges.push('available: nothing; specify the directory that `backup --every` writes to')
  throw invalid([`${directory.path} ${why}`, ...new Set(problems.concat(end?.problem ?? [])), ...ranges].join('\n'))
}

/** The state at a point, as the latest change to each key since a backup. */
interface Replay {
  readonly chain: Chain
  readonly changes: Overlay
  readonly reached: Coverage
  /** How far the cluster's time was ahead of the clocks at that point. */
  readonly aheadMs: number
  /** The period that contains the point. */
  readonly period: Period
  /** The first batch that was not applied. In an approximate period, some of its changes may precede the point. */
  readonly following: ChangeBatch | undefined
}

/** Replays the chain that comes closest to the point. Returns undefined if no chain contains the point. */
async function replayBest(chains: readonly Chain[], at: Point, replay: Replayer): Promise<Replay | undefined> {
  let best: Replay | undefined
  for (const chain of chains) {
    const state = await replay(chain, at)
    if (state?.period.kind === 'exact') return state
    if (state !== undefined && state.reached.revision > (best?.reached.revision ?? -1)) best = state
  }
  return best
}

async function replayChain(
  chain: Chain,
  at: Point,
  changes: Overlay,
  { prefix, onReplayed }: Selection,
): Promise<Replay | undefined> {
  let reached: Coverage = chain.origin
  let aheadMs = chain.timeAheadMs ?? 0
  let following: Replay['following']
  let count = 0
  const shareAt = (point: Coverage) => 1 - distanceFrom(at, point) / (distanceFrom(at, chain.origin) || 1)
  const { periods } = await followChain(chain, async (batch) => {
    if (distanceFrom(at, batch) > 0) {
      following = batch
      return false
    }
    const before = count
    const from = shareAt(reached)
    const to = shareAt(batch)
    for await (const part of batch.parts) {
      for (const change of part) if (!(prefix && isIndexEntry(change.key))) changes.add(change)
      count += part.length
      onReplayed?.(count, from + ((to - from) * (count - before)) / batch.count)
    }
    reached = furthest(reached, batch)
    aheadMs = batch.aheadMs
    return true
  })
  const around = periods.filter(({ from, to }) => distanceFrom(at, from) <= 0 && distanceFrom(at, to) >= 0)
  const period = around.find(({ kind }) => kind === 'exact') ?? around.at(-1)
  return period && { chain, changes, reached, aheadMs, period, following }
}
