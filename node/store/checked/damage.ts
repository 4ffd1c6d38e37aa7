import { RowCopies, type RowCopy } from '../../../proto/gen/decree/v1/record.ts'
import { encoded } from '../../../proto/wire/encode.ts'
import { asBuffer } from '../../codec/records.ts'
import type { ChosenDecree, Marks } from '../../core/index.ts'
import { unlessDamaged } from '../errors.ts'
import { cursorOf, positionOf } from '../format/cursor.ts'
import { decodePatch } from '../format/patch.ts'
import { decodeEntry, decodeSession, encodeSession, isDeadRow, slotOf } from '../format/rows.ts'
import type { Entries } from '../merged/entries.ts'
import { mergeSession } from '../merged/merge-session.ts'
import type { MergedTable } from '../merged/merged-table.ts'
import type { Sessions } from '../merged/sessions.ts'
import type { RecentDecrees } from '../recent-decrees.ts'
import { type Integrity, type Table, textOf } from '../tables.ts'
import { isReadable } from './compare-rows.ts'
import { UNKNOWN_SLOT } from './row-states.ts'

/** A response to a request for copies ends once it reaches this size. */
const COPIES_BYTES_MAX = 512 * 1024

type AnyTable = Omit<MergedTable<{ readonly slot: number }>, 'scan'>

/** The parts of the overlay that `Damage` works on. */
interface Parts {
  readonly entries: Entries
  readonly sessions: Sessions
  readonly recentDecrees: RecentDecrees
  readonly state: { readonly revision: number; readonly timeMs: number; readonly marks: Marks }
  readonly integrity: Integrity | undefined
  mergePending(): void
}

/**
 * Keeps track of a store's damaged rows, and replaces them with other members' copies. Rows are identified by snapshot
 * cursors. Repairs are not logged: the next checkpoint writes them, and after a crash they are repeated.
 */
export class Damage {
  readonly #parts: Parts
  /** Whether a checkpoint would overwrite a damaged row. */
  wantsCheckpoint = false

  constructor(parts: Parts) {
    this.#parts = parts
    if (parts.integrity !== undefined) parts.integrity.onDamage = (table, key) => this.#onDamage(table, key)
  }

  #onDamage(table: Table, key: Uint8Array): void {
    const { entries, sessions, recentDecrees } = this.#parts
    const merged = [entries, sessions].find(({ kind }) => table === kind.table || table === kind.deleted)
    merged?.noteDamage(textOf(key))
    if (merged?.damaged.has(textOf(key)) === true) return
    // Any other row has a replacement in memory: a newer version, the node's state or its accepted decree.
    if (table === 'journal') recentDecrees.dropDamaged(key)
    this.wantsCheckpoint = true
  }

  get integrity(): Integrity | undefined {
    return this.#parts.integrity
  }

  /** The number of damaged entries and sessions. */
  get count(): number {
    return this.#parts.entries.damaged.size + this.#parts.sessions.damaged.size
  }

  /** Whether there is damage that has not been repaired yet, or whose extent is still unknown. */
  get isPresent(): boolean {
    return this.count > 0 || this.integrity?.isSuspect === true
  }

  /** Yields the damaged rows. The iterator may be kept while the store changes. */
  *rows(): Generator<string, undefined> {
    for (const table of ['sessions', 'entries'] as const) {
      for (const key of this.#parts[table].damaged) yield cursorOf({ table, key })
    }
  }

  /** Returns the table and key of a row. */
  #locate(at: string): { readonly rows: AnyTable; readonly key: string } {
    this.#parts.mergePending()
    const { table, key } = positionOf(at)
    return { rows: this.#parts[table], key }
  }

  has(at: string): boolean {
    const { rows, key } = this.#locate(at)
    return rows.damaged.has(key)
  }

  /** Records a row that the caller has found to be malformed. */
  note(at: string): void {
    const { rows, key } = this.#locate(at)
    rows.noteDamage(key)
  }

  /** Reads a damaged row again, because rewriting the data file may have recovered it. */
  reread(at: string): void {
    const { rows, key } = this.#locate(at)
    const row = rows.getIncludingDeleted(key)
    if (!rows.damaged.has(key) || row?.slot === UNKNOWN_SLOT) return
    if (row === undefined || isReadable(rows.kind.table, rows.kind.encode(row))) this.#replace(at, row)
  }

  #replace(at: string, row: { readonly slot: number } | undefined): void {
    const { rows, key } = this.#locate(at)
    rows.repair(key, row)
    this.wantsCheckpoint = true
  }

  /** Returns this node's copies of the rows, as an encoded `RowCopies`. It may cover only the first few rows. */
  copiesOf(wanted: readonly string[]): Uint8Array {
    const copies: RowCopy[] = []
    let bytes = 0
    for (const at of wanted) {
      const { rows, key } = this.#locate(at)
      const row = unlessDamaged(
        () => rows.encodedRow(key),
        () => null,
      )
      const damaged = row === null || (row !== undefined && !isReadable(rows.kind.table, row))
      if (damaged && this.integrity?.isMending === true) continue
      copies.push({ at, damaged, row: asBuffer(row ?? new Uint8Array()) })
      bytes += row?.length ?? 0
      if (bytes >= COPIES_BYTES_MAX) break
    }
    return encoded(RowCopies, { ...this.#parts.state.marks, revision: this.#parts.state.revision, copies })
  }

  /** Repairs a row if `bytes` has the checksum that the row should have. The age of the copy is then irrelevant. */
  repairExactly(at: string, bytes: Uint8Array): void {
    const { rows, key } = this.#locate(at)
    if (rows.damaged.has(key) && rows.isCopy(key, bytes)) this.#replace(at, rows.kind.decode(bytes))
  }

  /**
   * Repairs rows by applying `decrees` to the copies. The decrees must cover every slot that this node has merged and
   * the sender had not.
   *
   * `mayLackTombstones` is true if the sender may have dropped tombstones that this node must still keep. Deleted rows
   * cannot be repaired in that case.
   */
  repairByReplay(copies: readonly RowCopy[], decrees: readonly ChosenDecree[], mayLackTombstones: boolean): void {
    const usable = copies.filter(({ at, row, damaged }) => {
      if (damaged || !this.has(at)) return false
      if (mayLackTombstones && (row.length === 0 || isDeadRow(positionOf(at).table, row))) return false
      return row.length === 0 || slotOf(row) <= this.#parts.state.marks.complete
    })
    if (usable.length === 0) return
    const patches = decrees.map(({ slot, decree }) => ({ slot, patch: decodePatch(decree.body) }))
    for (const { at, row } of usable) {
      const { table, key } = positionOf(at)
      if (table === 'entries') {
        let entry = row.length === 0 ? undefined : decodeEntry(row)
        for (const { slot, patch } of patches) {
          const written = patch.entries.get(key)
          if (written !== undefined) entry = { ...written, slot }
        }
        this.#replace(at, entry)
      } else {
        let session = row.length === 0 ? undefined : decodeSession(row)
        for (const { slot, patch } of patches) {
          const update = patch.sessions.get(key)
          if (update !== undefined) session = mergeSession(key, session, { ...update, slot, timeMs: patch.timeMs })
        }
        this.#replace(at, session)
      }
    }
  }

  /**
   * Records that no member can read the row, and returns true if that is news. A lost tombstone is replaced by a new
   * one, because the key is still known to be deleted.
   */
  giveUp(at: string): boolean {
    const { rows, key } = this.#locate(at)
    const { marks, revision, timeMs } = this.#parts.state
    const row = rows.getIncludingDeleted(key)
    if (row === undefined || !rows.damaged.has(key) || rows.lost.has(key)) return false
    const now = { ...row, slot: marks.complete, revision, timeMs }
    if (rows.kind.isDead(row)) this.#replace(at, rows.kind.dead(now))
    else rows.lost.set(key, timeMs)
    return rows.lost.has(key)
  }
}

/** Treats a copy as absent unless it was written after `slot`. */
export function withoutSlotsUpTo(slot: number, copy: RowCopy): RowCopy {
  return copy.row.length > 0 && slotOf(copy.row) > slot ? copy : { ...copy, row: Buffer.alloc(0) }
}

/** Merges two members' copies of a row, as a node would if it synced from both. */
export function mergeCopies(one: RowCopy, other: RowCopy): RowCopy {
  if (one.row.length === 0 || other.row.length === 0) return one.row.length === 0 ? other : one
  const { table, key } = positionOf(one.at)
  if (table === 'entries') return slotOf(other.row) > slotOf(one.row) ? other : one
  return { ...one, row: asBuffer(encodeSession(mergeSession(key, decodeSession(one.row), decodeSession(other.row)))) }
}
