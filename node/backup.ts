import { BackupEntryTag, BackupPieceTag } from '../proto/gen/decree/v1/store.tags.ts'
import { BackupPiece, type BackupRequest, type BackupState } from '../proto/gen/decree/v1/store.ts'
import { Pacer } from '../proto/util/pacer.ts'
import { encoded, encodedBy } from '../proto/wire/encode.ts'
import { isIndexKey } from '../proto/wire/entries-format.ts'
import { ACCESS_KEY } from './access/index.ts'
import { readEpochs, readRestore } from './codec/lineage.ts'
import { FULL_MODULE_PREFIX, keysOfModule, SUMMARY_PREFIX } from './codec/modules.ts'
import { after, rest } from './shared/event-loop.ts'
import {
  decodeEntryMetadata,
  LostEntryError,
  type Row,
  Salvage,
  type Store,
  type StoreSnapshot,
  textOf,
} from './store/index.ts'

/** How long a lagging node may take to catch up before the backup fails. */
const CATCH_UP_MS_MAX = 10_000
/** The polling interval while the node catches up. */
const POLL_MS = 50
/** The number of skipped keys and of warnings in one chunk, which keeps the chunk below the message size limit. */
const SKIPPED_PER_CHUNK = 500

type ReadEntries = (onDamaged: (key: string) => void) => Iterable<readonly Row[]>

/**
 * Yields a consistent snapshot as encoded `BackupPiece`s: first the `BackupState`, then all entries. Pauses between
 * chunks to limit the impact on clients. The snapshot is at least as recent as `request.revision`. Throws an Error if
 * this node stops or does not catch up in time.
 */
export async function* readBackup(store: Store, cluster: string, request: BackupRequest): AsyncGenerator<Uint8Array> {
  const snapshot = await waitForSnapshot(store, request.revision)
  try {
    const { count, features, ...head } = snapshot.state()
    const restoredFrom = readRestore(store.view, head.revision)?.source
    const epochs = readEpochs(store.view).filter(({ first }) => first <= head.revision)
    const state = {
      ...head,
      cluster,
      restoredFrom,
      epochs: { epochs },
      entries: count,
      expires: features.has('expiry'),
      tokens: features.has('tokens'),
      tracked: features.has('owners'),
      modules: features.has('modules'),
    }
    const chunks = request.skipDamaged
      ? readableChunks(state, snapshot.entries, [])
      : allChunks(state, snapshot, request)
    const pacer = new Pacer()
    let startedMs = performance.now()
    for (const chunk of chunks) {
      const pauseMs = pacer.restMs(performance.now() - startedMs, store.activity)
      if (chunk.length > 0 || request.verifyFirst || request.skipDamaged) yield chunk
      await rest(pauseMs)
      startedMs = performance.now()
    }
  } catch (error) {
    if (!(error instanceof LostEntryError)) throw error
    throw new Error(`${error.message} To save the other entries, use backup --skip-damaged`, { cause: error })
  } finally {
    snapshot.release()
  }
}

/** Like `readBackup` with `skipDamaged`, but reads the directory of a stopped node. See `Salvage`. */
export async function* salvageBackup(directory: string): AsyncGenerator<Uint8Array> {
  const salvage = await Salvage.open(directory)
  try {
    yield* readableChunks(salvage.head, (onDamaged) => salvage.entries(onDamaged), salvage.warnings)
  } finally {
    salvage.close()
  }
}

/** Returns a sentence that explains how to run `salvageBackup`. */
export function salvageAdvice(directory: string): string {
  return `To save what is readable, run \`decree-client backup --skip-damaged --directory ${directory} FILE\`.`
}

function* allChunks(state: BackupState, snapshot: StoreSnapshot, { verifyFirst }: BackupRequest): Iterable<Uint8Array> {
  if (verifyFirst) for (const _ of snapshot.entries()) yield encodeRows([])
  yield encoded(BackupPiece, { state, entries: [] })
  for (const rows of snapshot.entries()) yield encodeRows(rows)
}

/** Reads the entries twice: first to decide what to skip, and then to send the rest. The first pass may add `doubts`. */
function* readableChunks(
  head: Omit<BackupState, 'entries'>,
  read: ReadEntries,
  doubts: Iterable<string>,
): Iterable<Uint8Array> {
  const skipped = new Set<string>()
  const owners = new Set<string | undefined>()
  const moduleKeys = new Set<string>()
  let entries = 0
  let indexEntries = 0
  for (const rows of read((key) => skipped.add(key))) {
    for (const { key, value } of rows) {
      owners.add(decodeEntryMetadata(value).owner)
      if (moduleOf(textOf(key)) !== undefined) moduleKeys.add(textOf(key))
      if (isIndexKey(textOf(key))) indexEntries += 1
    }
    entries += rows.length
    yield encodeRows([])
  }
  const warnings = [...doubts]
  // An index without some of its entries would return incomplete results. Readers skip the entries of a missing record.
  const dropsIndexes = [...skipped].some(isIndexKey) || (warnings.length > 0 && indexEntries > 0)
  // Half of a module would be unusable after a restore.
  for (const name of new Set([...moduleKeys, ...skipped].flatMap((key) => moduleOf(key) ?? []))) {
    if (keysOfModule(name).every((key) => moduleKeys.has(key))) continue
    entries -= keysOfModule(name).filter((key) => moduleKeys.has(key)).length
    for (const key of keysOfModule(name)) skipped.add(key)
    warnings.push(`The module ${JSON.stringify(name)} was skipped. Deploy it again after the restore.`)
  }
  if (skipped.has(ACCESS_KEY)) {
    warnings.push('The access tokens were skipped. A restored cluster accepts every client until you add a token.')
  }
  if (dropsIndexes) {
    entries -= indexEntries
    warnings.push(
      'The indexes were skipped. Deploy their modules again before you allow writes, which could create duplicates.',
    )
  } else if (indexEntries > 0 && [...skipped].some((key) => !key.startsWith('\0')))
    warnings.push(
      'Indexes still count the skipped keys. After the restore, run verify with --rebuild for each index of these keys.',
    )
  const isSaved = (key: string) => !skipped.has(key) && !(dropsIndexes && isIndexKey(key))
  const keys = [...skipped]
  for (const key of keys.filter((each) => owners.has(each))) {
    warnings.push(
      `The keys owned by ${JSON.stringify(key)} were saved, but cannot expire until you write that owner again.`,
    )
  }
  yield encoded(BackupPiece, { state: { ...head, entries }, entries: [] })
  while (keys.length + warnings.length > 0) {
    const damage = { skipped: keys.splice(0, SKIPPED_PER_CHUNK), warnings: warnings.splice(0, SKIPPED_PER_CHUNK) }
    yield encoded(BackupPiece, { state: undefined, damage, entries: [] })
  }
  const expectSkipped = (key: string): void => {
    if (!skipped.has(key)) throw new Error(`${JSON.stringify(key)} became unreadable during the backup; try again`)
  }
  for (const rows of read(expectSkipped)) yield encodeRows(rows.filter(({ key }) => isSaved(textOf(key))))
}

function moduleOf(key: string): string | undefined {
  const prefix = [SUMMARY_PREFIX, FULL_MODULE_PREFIX].find((each) => key.startsWith(each))
  return prefix && key.slice(prefix.length)
}

/** Waits until this node's data has no gaps and includes `revision`, then returns a snapshot. */
async function waitForSnapshot(store: Store, revision: number): Promise<StoreSnapshot> {
  const untilMs = performance.now() + CATCH_UP_MS_MAX
  for (;;) {
    if (store.view.revision >= revision) {
      const snapshot = await store.snapshot()
      let isUsable = false
      try {
        const state = snapshot.state()
        isUsable = state.isComplete && state.revision >= revision
        if (isUsable) return snapshot
      } finally {
        if (!isUsable) snapshot.release()
      }
    }
    if (performance.now() > untilMs) throw new Error('this node is behind the others')
    await after(POLL_MS)
  }
}

function encodeRows(rows: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[]): Uint8Array {
  return encodedBy((writer) => {
    for (const { key, value } of rows)
      writer.uint32(BackupPieceTag.entries).fork().raw(value).uint32(BackupEntryTag.key).bytes(key).join()
  })
}
