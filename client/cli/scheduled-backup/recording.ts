import { stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { type CheckSpace, finishChangeFile, type Origin } from '../../admin/backup/change-file.ts'
import { type Directory, listFiles, readDirectory } from '../../admin/backup/directory.ts'
import { latestBackupMs } from '../../admin/backup/freshness.ts'
import { epochOf } from '../../admin/backup/histories.ts'
import { findEnd } from '../../admin/backup/periods.ts'
import { backupName, OPEN, parseName } from '../../admin/backup/series.ts'
import { undefinedIfMissing } from '../../admin/backup/whole-file.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import type { ChangeRecorder } from './change-recorder.ts'
import type { Copier } from './copier.ts'
import { Gap } from './recorder-state.ts'
import type { Result, SavedBackup, Task } from './writer-state.ts'

/** Each check looks for this many of the needed files. */
const CHECKED_FILES_MAX = 10
/** An older gap before a backup stays open, because everything since would probably be recorded as one batch. */
const GAP_AGE_MS_MAX = 600_000

/** Performs the writer's tasks that concern the change files. Calls must not overlap. */
export class Recording {
  recorder: ChangeRecorder | undefined
  readonly #directory: string
  readonly #copier: Copier | undefined
  readonly #connect: () => Promise<ChangeRecorder>
  /** The sizes of the files that the latest state needs; -1 means not yet created. */
  #sizes = new Map<string, number>()
  #lastFile: ReturnType<typeof parseName>

  constructor(directory: string, copier: Copier | undefined, connect: () => Promise<ChangeRecorder>) {
    this.#directory = directory
    this.#copier = copier
    this.#connect = connect
  }

  /** Continues where the directory ends, if that is possible. */
  async resume(): Promise<Result> {
    const directory = await readDirectory(this.#directory)
    const end = await findEnd(directory)
    const result = {
      type: 'resumed',
      latestMs: latestBackupMs(directory),
      recordedMs: end?.coverage.timeMs ?? 0,
    } as const
    if (end === undefined) return result
    if (end.problem !== undefined) return { ...result, error: new Gap(end.problem) }
    // An earlier backup's files may reach further, but the latest backup must not depend on them.
    const chains = directory.chains.slice(-1)
    const own = (end.chain !== chains[0] && (await findEnd({ ...directory, chains }))) || end
    const { chain, coverage } = own
    this.#sizes = new Map([chain, ...chain.changes].map(({ path }) => [path, 0]))
    // If the recording had not reached the latest backup, also record the changes that lead up to that backup.
    const earlier = directory.chains.filter(
      ({ history, origin }) => history === chain.history && origin.revision < chain.origin.revision,
    )
    const isBehind = coverage.revision === chain.origin.revision && earlier.at(-1)?.changes.length
    const behind = isBehind ? await findEnd({ ...directory, chains: earlier }) : undefined
    const isRecent =
      behind !== undefined &&
      behind.coverage.revision < coverage.revision &&
      Date.now() - behind.coverage.timeMs < GAP_AGE_MS_MAX
    // The metrics need the result even if the cluster is down.
    const error = await this.startFile(chain.namedMs, originAt(isRecent ? behind : own)).catch(DecreeError.from)
    return { ...result, namedMs: chain.namedMs, error: error ?? undefined }
  }

  /** Records into a new file of the backup named after `namedMs`, starting at `from` or where the open file ends. */
  async startFile(namedMs: number, from?: Origin): Promise<void> {
    const path = await this.#nextPath(namedMs)
    if (from !== undefined) await this.#ensureRecorder()
    if (this.recorder?.failure) throw this.recorder.failure
    this.recorder?.record(path, from)
    this.#track(path)
  }

  async startDraft(namedMs: number): Promise<void> {
    const recorder = await this.#ensureRecorder()
    await recorder.retain()
    await recorder.recordDraft(await this.#nextPath(namedMs), async (cluster) => {
      const directory = await readDirectory(this.#directory)
      const chains = directory.chains.filter(({ origin }) => origin.cluster === cluster)
      const end = await findEnd({ ...directory, chains })
      return end && originAt(end)
    })
  }

  /** See `Task`. Returns a warning if the draft has failed. */
  async adopt(
    { namedMs, summary, origin }: SavedBackup,
    file: (Task & { type: 'adopt' })['file'],
  ): Promise<string | undefined> {
    const { recorder } = this
    const isOpen = file === 'open' && recorder?.cluster === origin.cluster
    const ownSizes = [...this.#sizes].filter(([path]) => isOpen && path.startsWith(summary.file))
    this.#sizes = new Map([[summary.file, 0], ...ownSizes])
    if (isOpen) return undefined
    const failure = file === 'draft' ? recorder?.failure : undefined
    if (file === 'draft' && recorder?.path && (await recorder.publishDraft(origin))) this.#track(recorder.path)
    else await this.startFile(namedMs, origin)
    return failure && `the changes during the backup were not recorded: ${failure.message}`
  }

  /** See `Task`. */
  async check(isLast: boolean): Promise<void> {
    const sizes = this.#sizes
    if (isLast) await this.recorder?.finish()
    for (const [path, known] of [...sizes].slice(0, isLast ? sizes.size : CHECKED_FILES_MAX)) {
      const size = await finishedBytesOf(path)
      if (size < known) throw this.recorder?.failure ?? invalid(`${path} was moved, deleted or truncated`)
      // Move the file to the end, so that the files take turns.
      sizes.delete(path)
      sizes.set(path, size)
    }
    if (this.recorder?.failure) throw this.recorder.failure
  }

  /** Finishes the files that are no longer being written. */
  async finishFiles(checkCompression: CheckSpace): Promise<void> {
    const files = (await listFiles(this.#directory)).filter(({ number }) => number > 0)
    const nameAt = (index: number) => files[index] && basename(files[index].path)
    for (const [index, { path, isOpen }] of files.entries()) {
      if (!isOpen || path === this.recorder?.path) continue
      const neighbours = { previous: nameAt(index - 1), next: nameAt(index + 1) }
      await finishChangeFile(path, neighbours, checkCompression).finally(() => this.#copier?.fileAdded())
    }
  }

  async close(): Promise<void> {
    await this.recorder?.close()
    this.recorder = undefined
  }

  #track(path: string): void {
    this.#sizes.set(path, -1)
    this.#lastFile = parseName(basename(path))
  }

  async #ensureRecorder(): Promise<ChangeRecorder> {
    if (this.recorder?.failure) await this.close()
    this.recorder ??= await this.#connect()
    return this.recorder
  }

  async #nextPath(namedMs: number): Promise<string> {
    const last = (await listFiles(this.#directory)).findLast((file) => file.namedMs === namedMs)
    // If the previous file was moved away, reusing its name would let one of the two overwrite the other.
    let number = 1 + Math.max(last?.number ?? 0, this.#lastFile?.namedMs === namedMs ? this.#lastFile.number : 0)
    const pathOf = () => join(this.#directory, `${backupName(namedMs)}.changes-${number}`)
    while (this.#copier?.has(pathOf())) number += 1
    return pathOf()
  }
}

function originAt({
  chain,
  coverage,
}: {
  chain: Directory['chains'][number]
  coverage: Pick<Origin, 'revision' | 'timeMs'>
}): Origin {
  const { revision, timeMs } = coverage
  return { cluster: chain.origin.cluster, revision, timeMs, epoch: epochOf(chain.history.spans, revision) }
}

/** Returns a file's size, or 0 if it is still open, or -1 if it does not exist. */
async function finishedBytesOf(path: string): Promise<number> {
  const finished = await stat(path).catch(undefinedIfMissing)
  return finished?.size ?? ((await stat(path + OPEN).catch(undefinedIfMissing)) ? 0 : -1)
}
