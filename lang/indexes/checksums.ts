// Looking up each record's entries and each entry's record is slow, and would read a list of n elements n times. Instead,
// a comparison scans both sides, and looks up only the groups of records whose stored and expected entries differ.
import { hash } from 'node:crypto'
import type { Value } from '../value.ts'

/** An index entry's key, its record's key, and the entry's value. */
export type ComparedEntry = readonly [entry: string, key: string, value: Value]

const GROUPS = 2 ** 16
/** An entry's group in two bytes, and its checksum in four. */
const ITEM_BYTES = 6

/** Returns the first bytes of a hash. A string is three times as fast as a buffer here. */
const digest = (text: string, bytes: number) => hash('sha256', text, 'binary').slice(0, bytes)

export function encodeChecksums(entries: readonly ComparedEntry[]): Buffer {
  const items = entries.map(([entry, key, value]) => digest(key, 2) + digest(`${entry} ${typeof value} ${value}`, 4))
  return Buffer.from(items.join(''), 'binary')
}

/** Whether a record's group is set in a bitmap from `GroupChecksums.differing`. */
export function isInGroups(groups: Uint8Array, key: string): boolean {
  if (groups.length === 0) return false
  const group = Buffer.from(digest(key, 2), 'binary').readUInt16LE()
  return ((groups[group >> 3] ?? 0) & (1 << (group & 7))) !== 0
}

/** Combines the checksums of the expected entries and of the stored ones. Equal entries cancel each other out. */
export class GroupChecksums {
  readonly #sums = new Uint32Array(GROUPS)

  add(encoded: Uint8Array): void {
    const items = Buffer.from(encoded)
    for (let offset = 0; offset < items.length; offset += ITEM_BYTES) {
      const group = items.readUInt16LE(offset)
      this.#sums[group] = (this.#sums[group] ?? 0) ^ items.readUInt32LE(offset + 2)
    }
  }

  /** A bitmap of the groups whose entries differ. */
  get differing(): Buffer {
    const bitmap = Buffer.alloc(GROUPS / 8)
    for (const [group, sum] of this.#sums.entries())
      if (sum !== 0) bitmap[group >> 3] = bitmap.readUInt8(group >> 3) | (1 << (group & 7))
    return bitmap
  }
}
