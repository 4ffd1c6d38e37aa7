import { type Keyed, mergeScans } from '../../shared/merge-scans.ts'
import { slotOf } from '../format/rows.ts'
import { type Pausable, type Rows, walk } from '../tables.ts'
import { KeySlots } from './key-slots.ts'

/** A larger table gets proportionally more memory than `bytesMax`. */
const ROWS_PER_LIMIT = 8_000_000
const LISTS_MAX = 4
/** A search also yields one of this many older keys, so that its caller can pause during a long run of them. */
const SKIPPED_KEYS_MAX = 64

interface List {
  readonly slots: KeySlots
  newestSlot: number
}

/**
 * The keys that checkpoints have recently written to one table. Together with the overlay, they let a node find the rows
 * that a lagging member needs without reading all the others.
 *
 * The keys are in a few lists. When the newest list is full, the oldest one is dropped. The lists grow with the table,
 * because they must outlast a search of all rows. Otherwise a member that misses one decree during each such search
 * would need another, forever.
 */
export class ChangedKeys {
  /** A row from this slot or an earlier one may be unlisted. */
  since = Number.POSITIVE_INFINITY
  /** Oldest first. */
  #lists: List[] = []
  #bytesMax = 0

  /** Starts to list keys. No row on disk may come from a slot above `newestSlot`. */
  begin(newestSlot: number, bytesMax: number): void {
    this.since = newestSlot
    this.#bytesMax = bytesMax
  }

  /** `rows` is the size of the table. */
  add(key: Buffer, slot: number, rows: number): void {
    const list = this.#listWithSpace(this.#bytesMax * Math.max(1, rows / ROWS_PER_LIMIT))
    list.slots.set(key, slot)
    list.newestSlot = Math.max(list.newestSlot, slot)
  }

  #listWithSpace(bytesMax: number): List {
    const last = this.#lists.at(-1)
    if (last !== undefined && last.slots.bytes < bytesMax / LISTS_MAX) return last
    const dropped = this.#lists.length === LISTS_MAX ? this.#lists.shift() : undefined
    this.since = Math.max(this.since, dropped?.newestSlot ?? 0)
    const list = { slots: new KeySlots(), newestSlot: 0 }
    this.#lists.push(list)
    return list
  }

  /** Frees the lists that contain no slot above `floor`. */
  collect(floor: number): void {
    if (this.#lists.length > 0) this.#lists = this.#lists.filter(({ newestSlot }) => newestSlot > floor)
  }

  /**
   * Yields the keys that were written after `slot`, in order, starting at `from`. It may also yield older keys.
   * `unlisted` supplies the rows that no checkpoint has written yet.
   */
  *after(
    slot: number,
    from: string,
    unlisted: readonly Iterable<Keyed<{ readonly slot: number }>>[],
  ): Iterable<string> {
    const lists = this.#lists
      .filter(({ newestSlot }) => newestSlot > slot)
      .map(({ slots }) => slots.rows(Buffer.from(from)))
    for (const [key] of mergeScans([...unlisted, ...lists].map((rows) => mostlyAfter(slot, rows)))) yield key
  }
}

function* mostlyAfter<T extends Keyed<{ readonly slot: number }>>(slot: number, rows: Iterable<T>) {
  let skipped = 0
  for (const row of rows) if (row[1].slot > slot || ++skipped % SKIPPED_KEYS_MAX === 0) yield row
}

/** Returns the highest slot of any row. */
export function* newestSlotIn(snapshot: Rows): Pausable<number> {
  let newest = 0
  for (const table of ['entries', 'deletedEntries', 'sessions', 'deletedSessions'] as const) {
    for (const rows of walk(snapshot, table, new Uint8Array())) {
      for (const { value } of rows) newest = Math.max(newest, slotOf(value))
      yield
    }
  }
  return newest
}
