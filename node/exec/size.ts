import { type Value, valueBytes } from '../../lang/index.ts'

/** Maximum size of a field's tag and length; the length takes up to five bytes. */
export const FIELD_BYTES = 6

/** Maximum size of a number field: the tag and up to nine bytes, since numbers are safe integers. */
export const NUMBER_BYTES = 10

/** Upper bound for the size of an entry without its key, owner and value. */
export const ENTRY_FIELDS_BYTES = 3 * FIELD_BYTES + 4 * NUMBER_BYTES

/** Upper bound for the size of an entry in an encoded patch; Infinity for a value that cannot be encoded. */
export function entryBytes(key: string, value: Value, owner = ''): number {
  const names = Buffer.byteLength(key) + (owner === '' ? 0 : FIELD_BYTES + Buffer.byteLength(owner))
  return ENTRY_FIELDS_BYTES + names + valueBytes(value)
}
