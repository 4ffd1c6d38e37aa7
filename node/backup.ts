import { BackupEntryTag, BackupPieceTag } from '../proto/gen/decree/v1/store.tags.ts'
import { BackupPiece } from '../proto/gen/decree/v1/store.ts'
import { encoded, encodedBy } from '../proto/wire/encode.ts'
import { after, restMs } from './shared/event-loop.ts'
import type { Store, StoreSnapshot } from './store/index.ts'

/** How long a lagging node may take to catch up before the backup fails. */
const CATCH_UP_MS_MAX = 10_000
/** The polling interval while the node catches up. */
const POLL_MS = 50

/**
 * Yields a consistent snapshot as encoded `BackupPiece`s: first the `BackupState`, then all entries. Pauses between
 * chunks to limit the impact on clients. The snapshot is at least as recent as `revision`. Throws an Error if this node
 * stops or does not catch up in time.
 */
export async function* readBackup(store: Store, cluster: string, revision: number): AsyncGenerator<Uint8Array> {
  const snapshot = await waitForSnapshot(store, revision)
  try {
    const {
      slot,
      revision,
      timeMs,
      count,
      expires,
      isSecured: tokens,
      isTracked: tracked,
      hasModules,
    } = snapshot.state()
    const state = { cluster, slot, revision, timeMs, entries: count, expires, tokens, tracked, modules: hasModules }
    yield encoded(BackupPiece, { state, entries: [] })
    let startedMs = performance.now()
    for (const rows of snapshot.entries()) {
      const piece = rows.length === 0 ? null : encodeRows(rows)
      const rest = restMs(performance.now() - startedMs)
      if (piece !== null) yield piece
      await after(rest)
      startedMs = performance.now()
    }
  } finally {
    snapshot.release()
  }
}

/** Waits until this node's data has no gaps and includes `revision`, then returns a snapshot. */
async function waitForSnapshot(store: Store, revision: number): Promise<StoreSnapshot> {
  const untilMs = performance.now() + CATCH_UP_MS_MAX
  for (;;) {
    if (store.view.revision >= revision) {
      const snapshot = await store.snapshot()
      const state = snapshot.state()
      if (state.isComplete && state.revision >= revision) return snapshot
      snapshot.release()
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
