import { type Keyed, mergeScans } from '../../shared/merge-scans.ts'
import { SortedKeys } from '../../shared/sorted-keys.ts'
import { readableRows } from '../errors.ts'
import { slotOf } from '../format/rows.ts'
import { type Pausable, type Rows, walk } from '../tables.ts'

/** The memory that a listed key takes in addition to its text, in bytes. */
const KEY_OVERHEAD_BYTES = 80
/** A search also yields one of this many older keys, so that its caller can pause during a long run of them. */
const SKIPPED_KEYS_MAX = 64

interface List {
  readonly keys: SortedKeys
  readonly rows: Map<string, { readonly slot: number }>
  newestSlot: number
  bytes: number
}

/**
 * The keys that checkpoints have recently written to one table. Together with the overlay, they let a node find the rows
 * that a lagging member needs without reading all the others.
 *
 * The keys are in at most two lists. When the newer list is full, the older one is dropped.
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

  add(key: string, slot: number): void {
    const list = this.#listWithSpace()
    if (!list.rows.has(key)) list.bytes += key.length + KEY_OVERHEAD_BYTES
    list.keys.add(key)
    list.rows.set(key, { slot })
    list.newestSlot = Math.max(list.newestSlot, slot)
  }

  #listWithSpace(): List {
    const last = this.#lists.at(-1)
    if (last !== undefined && last.bytes < this.#bytesMax / 2) return last
    const dropped = this.#lists.length === 2 ? this.#lists.shift() : undefined
    this.since = Math.max(this.since, dropped?.newestSlot ?? 0)
    const list: List = { keys: new SortedKeys([]), rows: new Map(), newestSlot: 0, bytes: 0 }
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
    const lists = this.#lists.filter(({ newestSlot }) => newestSlot > slot).map((list) => rowsOf(list, from))
    for (const [key] of mergeScans([...unlisted, ...lists].map((rows) => mostlyAfter(slot, rows)))) yield key
  }
}

function* rowsOf({ keys, rows }: List, from: string): Iterable<Keyed<{ readonly slot: number } | undefined>> {
  for (const key of keys.scan('', from)) yield [key, rows.get(key)]
}

function* mostlyAfter<T extends Keyed<{ readonly slot: number } | undefined>>(slot: number, rows: Iterable<T>) {
  let skipped = 0
  for (const row of rows) if ((row[1]?.slot ?? 0) > slot || ++skipped % SKIPPED_KEYS_MAX === 0) yield row
}

/** Returns the highest slot of any readable row. */
export function* newestSlotIn(snapshot: Rows): Pausable<number> {
  const readable: Rows = { rows: (table, after) => readableRows(snapshot.rows(table, after)) }
  let newest = 0
  for (const table of ['entries', 'deletedEntries', 'sessions', 'deletedSessions'] as const) {
    for (const rows of walk(readable, table, new Uint8Array())) {
      for (const { value } of rows) newest = Math.max(newest, slotIfReadable(value))
      yield
    }
  }
  return newest
}

function slotIfReadable(row: Uint8Array): number {
  try {
    return slotOf(row)
  } catch {
    // On storage without checksums, a damaged row is merely malformed. Its repair lists the key.
    return 0
  }
}
