import { type Value, valueBytes } from '../../../lang/index.ts'

/** The maximum overhead of a length-delimited field: one byte for the tag and up to five for the length. */
export const FIELD_BYTES = 6

/**
 * An upper bound on the size of a number field: one byte for the tag and nine for the value, which is enough for any
 * safe integer.
 */
export const NUMBER_BYTES = 10

/** Upper bound for the size of an entry without its key, owner and value. */
export const ENTRY_FIELDS_BYTES = 3 * FIELD_BYTES + 4 * NUMBER_BYTES

/** Returns an upper bound on an entry's size in an encoded patch, or Infinity if the value cannot be encoded. */
export function entryBytes(key: string, value: Value, owner = ''): number {
  const names = Buffer.byteLength(key) + (owner === '' ? 0 : FIELD_BYTES + Buffer.byteLength(owner))
  return ENTRY_FIELDS_BYTES + names + valueBytes(value)
}
