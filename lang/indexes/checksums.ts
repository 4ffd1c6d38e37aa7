// Checking an entry means reading its record, so a list of n elements would be read n times. Instead, a comparison
// divides the records into groups, and reads only the groups whose stored and expected entries have different checksums.
import { hash } from 'node:crypto'

const GROUPS = 2 ** 16
/** An entry's group in two bytes, and its checksum in four. */
const ITEM_BYTES = 6

const digest = (text: string) => hash('sha256', text, 'buffer')
const groupOf = (key: string) => digest(key).readUInt16LE()

export function encodeChecksums(entries: readonly (readonly [entry: string, key: string])[]): Buffer {
  const encoded = Buffer.alloc(ITEM_BYTES * entries.length)
  for (const [position, [entry, key]] of entries.entries())
    digest(entry + key).copy(encoded, encoded.writeUInt16LE(groupOf(key), ITEM_BYTES * position), 0, 4)
  return encoded
}

/** Whether a record's group is set in a bitmap from `GroupChecksums.differing`. */
export function isInGroups(groups: Uint8Array, key: string): boolean {
  if (groups.length === 0) return false
  const group = groupOf(key)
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
