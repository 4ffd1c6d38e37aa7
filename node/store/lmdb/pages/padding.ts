import { appendChecksum, type FileChange, type FileTable, verifyChecksum } from '../../checked/checksum.ts'
import { PADDED_FORMAT, STATE_KEY } from '../../format/node-state.ts'
import type { Row } from '../../tables.ts'

// lmdb can fail to split a branch page in which very short keys lie next to long ones, so short keys are stored with
// padding. Checksums and the manifest cover the original key. See "Page splits" in docs/internals/formats.md.

const KEY_BYTES_MIN = 5

/**
 * A padded key consists of the key, NULs, and a last byte of `LENGTH_BASE` plus the key's length. It cannot be mistaken
 * for another key, because UTF-8 has no such byte, and the only binary keys (slots) are shorter.
 */
const PADDED_BYTES = 10
const LENGTH_BASE = 0xf8

/** Returns the key under which a row is written. Releases up to 0.4.0 wrote every row under its original key. */
export function paddedKey(table: FileTable, key: Uint8Array): Uint8Array {
  // The journal has no long keys.
  if (key.length >= KEY_BYTES_MIN || table === 'journal') return key
  const padded = Buffer.alloc(PADDED_BYTES)
  padded.set(key)
  padded[PADDED_BYTES - 1] = LENGTH_BASE + key.length
  return padded
}

/** The inverse of `paddedKey`. */
export function unpaddedKey(stored: Uint8Array): Uint8Array {
  const length = stored.length === PADDED_BYTES ? (stored[PADDED_BYTES - 1] ?? 0) - LENGTH_BASE : 0
  const isPadded = length > 0 && length < KEY_BYTES_MIN && stored.subarray(length, -1).every((byte) => byte === 0)
  return isPadded ? stored.subarray(0, length) : stored
}

/** An encoded `State.format`. Of two occurrences of a field, a decoder keeps the last. */
const FORMAT_FIELD = Buffer.of(0x08, PADDED_FORMAT)
/** The size of `FORMAT_FIELD` and the checksum after it. */
const MARK_BYTES = 8

/** Returns a stored value as it was before `FormatMark` extended it. */
export function unmarked<T extends Uint8Array>(key: Uint8Array, stored: T): T {
  if (key.length !== STATE_KEY.length || !STATE_KEY.equals(key)) return stored
  const end = Math.max(0, stored.length - MARK_BYTES)
  const inner = stored.subarray(0, end) as T
  const field = stored.subarray(end, end + FORMAT_FIELD.length)
  return FORMAT_FIELD.equals(field) && verifyChecksum('state', key, inner) !== null ? inner : stored
}

/**
 * Makes older releases reject a file with padded entries or sessions, which they would consider lost. The commit that writes the
 * first such row appends a higher format number and another checksum to the `State` row, and so does every later
 * write of that row. A padded manifest needs no mark, because older releases rebuild it.
 */
export class FormatMark {
  #isNeeded = false

  /** Returns the changes with the mark added. `state` is the `State` row as it is stored now. */
  addTo(changes: readonly FileChange[], state: Uint8Array | undefined): readonly FileChange[] {
    const isMarked = state !== undefined && unmarked(STATE_KEY, state) !== state
    this.#isNeeded ||= isMarked || changes.some(writesPaddedRow)
    if (!this.#isNeeded) return changes
    // If the checksum is wrong, only the read may have failed. The next checkpoint then writes the row with its mark.
    const isIntact = state !== undefined && verifyChecksum('state', STATE_KEY, state) !== null
    const first: FileChange[] = isMarked || !isIntact ? [] : [{ table: 'state', key: STATE_KEY, value: state }]
    return [...first, ...changes].map((change) => {
      const { table, key, value } = change
      return table === 'state' && value !== null ? { ...change, value: marked({ key, value }) } : change
    })
  }
}

function writesPaddedRow({ table, key, value }: FileChange): boolean {
  return value !== null && table !== 'manifest' && table !== 'journal' && unpaddedKey(key).length < KEY_BYTES_MIN
}

function marked({ key, value }: Row): Uint8Array {
  // A new checksum must not make a damaged row look intact.
  if (!STATE_KEY.equals(key) || verifyChecksum('state', key, value) === null) return value
  return appendChecksum('state', key, Buffer.concat([unmarked(key, value), FORMAT_FIELD]))
}
