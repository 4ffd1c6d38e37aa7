import { PatchEntryTag, PatchTag } from '../../proto/gen/decree/v1/record.tags.ts'
import { RESTORE_REVISIONS } from '../../proto/util/revisions.ts'
import { unshared } from '../../proto/wire/encode.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import type { Batch } from './batch.ts'
import { type Change, ChangeBlock } from './change-block.ts'
import type { WatchOptions } from './options.ts'

/** Work that can be paused. Each step yields the number of rows that it has looked at. */
export type Steps<Result = void> = Generator<number, Result, void>

/** The position of a decree in the sequence of decrees. */
interface DecreePosition {
  readonly slot: number
  /** The last revision of the previous slot. */
  readonly before: number
  /** The value of `WatchHub.ticks` when the hub read the decree. Used to measure how far a watch lags behind. */
  readonly tick: number
}

type Bounds = Pick<WatchOptions, 'rowsAtOnce' | 'responseBytes'>

/** The memory overhead of a decree with one block, of its body, and of each key. */
const DECREE_BYTES = 512
const BODY_BYTES = 400
const KEY_BYTES = 36

/** The changes that a decree makes to entries. */
export class DecreeChanges implements DecreePosition {
  readonly slot: number
  readonly before: number
  readonly tick: number
  /** The last revision of this slot. */
  readonly revision: number
  readonly timeMs: number
  /**
   * Whether the decree can be split into its transactions. It cannot if, for example, two transactions wrote the same
   * key and the decree kept only the last write.
   */
  readonly isWhole: boolean
  /**
   * Whether this decree starts a restore from backup. A restore invalidates the data that watchers hold, so we must
   * send them all entries again.
   */
  readonly beginsRestore: boolean
  /** The changes, split into blocks. If `isWhole` is true, the changes are in revision order. */
  readonly blocks: readonly ChangeBlock[]
  /** Estimated memory use after `forgetValues`, in bytes. */
  readonly keyBytes: number
  /** Estimated memory that `forgetValues` frees, in bytes. */
  readonly bytes: number
  hasValues = true

  /** Reads the body of a decree. Throws an Error if it is malformed. */
  static *read(place: DecreePosition, body: Uint8Array, bounds: Bounds): Steps<DecreeChanges> {
    const { revision, isWhole, entries, replaced } = yield* readBody(body, bounds)
    // If the decree cannot be split into transactions, send the last write to each key in a single batch.
    const batches = isWhole ? yield* groupByRevision(entries, replaced, bounds) : [entries]
    // Do not keep a much larger buffer alive, because only the body counts toward the cache's limit.
    const retained = body.buffer.byteLength > 1.25 * body.length ? unshared(body) : body
    return new DecreeChanges(place, revision, isWhole, yield* splitIntoBlocks(retained, batches, bounds), body)
  }

  private constructor(
    { slot, before, tick }: DecreePosition,
    revision: number,
    isWhole: boolean,
    blocks: readonly ChangeBlock[],
    body: Uint8Array,
  ) {
    this.timeMs = timeOf(body)
    this.slot = slot
    this.before = before
    this.tick = tick
    this.revision = Math.max(before, revision)
    this.isWhole = isWhole
    this.beginsRestore = revision - before > RESTORE_REVISIONS
    this.blocks = blocks
    this.keyBytes = DECREE_BYTES
    for (const { keys } of blocks) for (const key of keys) this.keyBytes += KEY_BYTES + key.length
    this.bytes = BODY_BYTES + body.length
  }

  /** Drops the values to free memory. The changed keys and their revisions are kept. */
  forgetValues(): void {
    this.hasValues = false
    for (const block of this.blocks) block.forgetValues()
  }

  /**
   * Whether the change made at `changeRevision` is new to a client that has seen everything up to `revision`.
   *
   * Comparing the two revisions is usually enough. However, an entry restored from a backup keeps its original, older
   * revision. Such an entry is new to any client that has not yet seen this decree.
   */
  isAfter(revision: number, changeRevision: number): boolean {
    return changeRevision > revision || (changeRevision <= this.before && revision < this.revision)
  }

  /**
   * Groups one block's changes into batches for a client. Each transaction normally forms one batch. If the decree
   * cannot be split into transactions, all of its changes form a single batch.
   *
   * @param indexes The positions in `block` of the changes that the client watches.
   * @param known The client already has all changes up to this revision.
   * @param isOpen Whether the client is waiting for the rest of a batch that began in an earlier block.
   */
  batchesOf(block: ChangeBlock, indexes: readonly number[], known: number, isOpen: boolean): readonly Batch[] {
    const batches: (Batch & { readonly changes: Uint8Array[] })[] = []
    const changesOf = (own: number): Uint8Array[] => {
      const revision = this.isWhole ? own : this.revision
      const last = batches.at(-1)
      if (last?.revision === revision) return last.changes
      const changes: Uint8Array[] = []
      batches.push({ revision, changes, merged: !this.isWhole, more: block.isContinued })
      return changes
    }
    // A client that has received part of a batch is waiting for the final part, so send that part even if it is empty.
    if (isOpen && !block.isContinued) changesOf(block.revisions[0] ?? 0)
    for (const index of indexes) {
      const own = block.revisions[index] ?? 0
      if (this.isWhole ? own > known : this.isAfter(known, own)) changesOf(own).push(block.change(index))
    }
    return batches
  }
}

/** Returns the transactions in order, each with one change per key. See `Patch.replaced`. */
function* groupByRevision(
  entries: readonly Change[],
  replaced: readonly Change[],
  { rowsAtOnce }: Bounds,
): Steps<Iterable<readonly Change[]>> {
  let rows = 0
  const latest = new Map<string, Change>()
  const intermediate = new Set<Change>()
  if (replaced.length > 0) {
    for (const change of replaced.concat(entries)) {
      const earlier = latest.get(change.key)
      if (earlier?.revision === change.revision) intermediate.add(earlier)
      latest.set(change.key, change)
      if (++rows % rowsAtOnce === 0) yield rowsAtOnce
    }
  }
  const groups = new Map<number, Change[]>()
  for (const change of entries.concat(replaced)) {
    if (intermediate.has(change)) continue
    const group = groups.get(change.revision)
    if (group === undefined) groups.set(change.revision, [change])
    else group.push(change)
    if (++rows % rowsAtOnce === 0) yield rowsAtOnce
  }
  return Array.from(Float64Array.from(groups.keys()).sort(), (revision) => groups.get(revision) ?? [])
}

/** Packs the batches into blocks of limited size. A batch is split only if it is too large for a block by itself. */
function* splitIntoBlocks(
  body: Uint8Array,
  batches: Iterable<readonly Change[]>,
  { rowsAtOnce, responseBytes }: Bounds,
): Steps<readonly ChangeBlock[]> {
  const blocks: ChangeBlock[] = []
  const pending: Change[] = []
  let bytes = 0
  for (const batch of batches) {
    /** The index in `pending` where this batch starts. We prefer to end a block here, to keep the batch together. */
    let batchStart = pending.length
    for (const change of batch) {
      const size = change.end - change.start
      while (pending.length >= rowsAtOnce || (pending.length > 0 && bytes + size > responseBytes)) {
        const changes = pending.splice(0, batchStart > 0 ? batchStart : pending.length)
        blocks.push(new ChangeBlock(body, changes, batchStart === 0))
        for (const { start, end } of changes) bytes -= end - start
        batchStart = 0
        yield changes.length
      }
      pending.push(change)
      bytes += size
    }
  }
  if (pending.length > 0) blocks.push(new ChangeBlock(body, pending, false))
  return blocks
}

/** Reads a decree's last revision from its encoded body. */
export const revisionOf = (body: Uint8Array): number => countIn(body, PatchTag.revision)
export const timeOf = (body: Uint8Array): number => countIn(body, PatchTag.timeMs)

function countIn(body: Uint8Array, wanted: number): number {
  const reader = new WireReader(body)
  while (reader.pos < body.length) {
    const tag = reader.uint32()
    if (tag === wanted) return reader.count()
    reader.skipUnknownField(tag, body.length)
  }
  return 0
}

/**
 * Locates the `PatchEntry` messages in a decree's body. They can be sent to clients without re-encoding, because
 * `PatchEntry` has the same fields as `KeyChange`.
 */
function* readBody(body: Uint8Array, { rowsAtOnce }: Bounds) {
  const reader = new WireReader(body)
  const entries: Change[] = []
  const replaced: Change[] = []
  let revision = 0
  let isWhole = false
  const end = body.length
  for (let rows = 1; reader.pos < end; rows += 1) {
    const tag = reader.uint32()
    if (tag === PatchTag.entries) entries.push(readEntry(reader, reader.partEnd(end)))
    else if (tag === PatchTag.replaced) replaced.push(readEntry(reader, reader.partEnd(end)))
    else if (tag === PatchTag.revision) revision = reader.count()
    else if (tag === PatchTag.whole) isWhole = reader.bool()
    else if (tag === PatchTag.sessions) reader.pos = reader.partEnd(end)
    else reader.skipUnknownField(tag, end)
    if (rows % rowsAtOnce === 0) yield rowsAtOnce
  }
  reader.expectEnd(end)
  return { revision, isWhole, entries, replaced }
}

function readEntry(reader: WireReader, end: number): Change {
  const start = reader.pos
  let key = ''
  let revision = 0
  // Key and revision are the first fields; the value need not be read.
  while (reader.pos < end && revision === 0) {
    const tag = reader.uint32()
    if (tag === PatchEntryTag.key) key = reader.string()
    else if (tag === PatchEntryTag.revision) revision = reader.count()
    else reader.skipUnknownField(tag, end)
  }
  reader.pos = end
  return { key, revision, start, end }
}
