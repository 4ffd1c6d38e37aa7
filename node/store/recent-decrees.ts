import { type Accepted as AcceptedMark, Decree as WireDecree } from '../../proto/gen/decree/v1/record.ts'
import { encoded } from '../../proto/wire/encode.ts'
import { decodeAccepted, decodeDecree, encodeDecree } from '../codec/records.ts'
import type { Accepted, ChosenDecree, Decree } from '../core/index.ts'
import { partitionPoint } from '../shared/sorted-keys.ts'
import type { FrozenRows, RowChange, Snapshot } from './tables.ts'

/**
 * Maximum total size of the chosen decrees in the `journal` table. After a restart, the node uses these decrees to help
 * lagging members catch up without a snapshot. A higher limit makes every checkpoint write more data.
 */
const JOURNAL_BYTES_MAX = 2 * 2 ** 20

/**
 * Holds a node's accepted decree and its recent chosen decrees, and stores them in the `journal` table.
 *
 * Chosen decrees are keyed by slot, in big-endian form so that they sort in order. A node may accept one decree and
 * then learn that another was chosen for the same slot. To keep both, we store the accepted decree under a special key.
 */
export class RecentDecrees {
  #accepted: Accepted | null = null
  /** The slots of the retained chosen decrees, in ascending order. */
  readonly #chosen: number[] = []
  /** Changes that have not been written to the table yet, by slot. Null means that the slot's row must be deleted. */
  #changed = new Map<number, Decree | null>()
  /** Body sizes in bytes of the decrees in the table, by slot. */
  readonly #storedSizes = new Map<number, number>()
  /** Decrees that were read when the store was opened; empty after `takeRestored`. */
  readonly #restored = new Map<number, Decree>()

  /**
   * Loads the decrees from the `journal` table. `mark` comes from the node's state record and identifies the accepted
   * decree. Throws an Error if a record cannot be read or the accepted decree is missing.
   */
  constructor(snapshot: Snapshot, mark: AcceptedMark | undefined) {
    const apart = snapshot.get('journal', ACCEPTED_KEY)
    for (const { key, value } of snapshot.rows('journal', new Uint8Array())) {
      if (key.length !== SLOT_BYTES) continue
      const slot = Number(Buffer.from(key).readBigUInt64BE())
      const decree = decode(value, slot)
      this.#restored.set(slot, decree)
      this.#chosen.push(slot)
      this.#storedSizes.set(slot, decree.body.length)
    }
    if (mark === undefined) return
    if (apart === undefined) throw new Error(`the accepted decree of slot ${mark.slot} is missing`)
    this.#accepted = decodeAccepted(mark, decode(apart, mark.slot))
  }

  get accepted(): Accepted | null {
    return this.#accepted
  }

  /**
   * Returns the chosen decrees that were recovered at startup, in slot order. This object then drops its references to
   * them to save memory, so call this method only once.
   */
  takeRestored(): readonly ChosenDecree[] {
    const restored = this.#chosen.flatMap((slot) => {
      const decree = this.#changed.get(slot) ?? this.#restored.get(slot)
      return decree === undefined ? [] : [{ slot, decree }]
    })
    this.#restored.clear()
    return restored
  }

  /** Records the decree that this node has accepted, replacing the previous one. */
  accept(accepted: Accepted): void {
    this.#accepted = accepted
  }

  /** Records that this decree is chosen for the slot. */
  choose(slot: number, decree: Decree): void {
    // Only one decree is ever chosen for a slot, so there is nothing to do if the slot is already recorded.
    const position = this.#position(slot)
    if (this.#chosen[position] === slot) return
    this.#chosen.splice(position, 0, slot)
    this.#changed.set(slot, decree)
  }

  /**
   * Drops the chosen decrees up to and including slot `through`, but keeps the one for the slot in which this node last
   * accepted a decree.
   */
  forget(through: number): void {
    for (const slot of this.#chosen.splice(0, this.#position(through + 1))) {
      if (slot === this.#accepted?.slot) this.#chosen.unshift(slot)
      else if (this.#storedSizes.has(slot)) this.#changed.set(slot, null)
      // This decree has not been written to the table, so just cancel the pending write.
      else this.#changed.delete(slot)
    }
  }

  /** Number of slots that have changed since the last `freeze`. */
  get changes(): number {
    return this.#changed.size
  }

  /**
   * Returns the rows that a checkpoint must write.
   *
   * The accepted decree's row is returned separately, because it must be committed together with the node's state
   * record. Otherwise a crash could leave the record pointing to the wrong decree. The other rows may be committed
   * earlier.
   */
  freeze(): FrozenRows & { readonly accepted: RowChange } {
    const changed = this.#changed
    this.#changed = new Map()
    this.#evictOldest(changed)
    const accepted = this.#accepted
    const value = accepted === null ? null : encode(accepted.decree)
    return {
      size: changed.size,
      changes: decreeChanges(changed),
      accepted: { table: 'journal', key: ACCEPTED_KEY, value },
    }
  }

  /**
   * Evicts the oldest decrees to keep the table within `JOURNAL_BYTES_MAX`. Modifies the checkpoint's pending writes
   * (`changed`) in place.
   */
  #evictOldest(changed: Map<number, Decree | null>): void {
    const had = new Set(this.#storedSizes.keys())
    for (const [slot, decree] of changed) {
      if (decree === null) this.#storedSizes.delete(slot)
      else this.#storedSizes.set(slot, decree.body.length)
    }
    let bytes = 0
    for (const slot of [...this.#storedSizes.keys()].sort((a, b) => b - a)) {
      bytes += this.#storedSizes.get(slot) ?? 0
      if (bytes <= JOURNAL_BYTES_MAX) continue
      this.#storedSizes.delete(slot)
      if (had.has(slot)) changed.set(slot, null)
      else changed.delete(slot)
    }
  }

  /** The index of `slot` among the chosen slots, or where it would be inserted. */
  #position(slot: number): number {
    return partitionPoint(this.#chosen, (chosen) => chosen < slot)
  }
}

function* decreeChanges(decrees: ReadonlyMap<number, Decree | null>): Iterable<RowChange> {
  for (const [slot, decree] of decrees) {
    yield { table: 'journal', key: slotKey(slot), value: decree === null ? null : encode(decree) }
  }
}

const SLOT_BYTES = 8

/** The key of the accepted decree. It is shorter than the slot keys, so it cannot collide with them. */
export const ACCEPTED_KEY = Buffer.from([0])

function slotKey(slot: number): Buffer {
  const key = Buffer.alloc(SLOT_BYTES)
  key.writeBigUInt64BE(BigInt(slot))
  return key
}

function encode(decree: Decree): Uint8Array {
  return encoded(WireDecree, encodeDecree(decree))
}

function decode(bytes: Uint8Array, slot: number): Decree {
  return decodeDecree(WireDecree.decode(bytes), `decree of slot ${slot}`)
}
