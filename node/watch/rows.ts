import { EntryRowTag } from '../../proto/gen/decree/v1/record.tags.ts'
import { KeyChangeTag } from '../../proto/gen/decree/v1/store.tags.ts'
import { encodedBy } from '../../proto/wire/encode.ts'
import { WireReader } from '../../proto/wire/reader.ts'

/** Read access to the store's entries and tombstones, as encoded rows. Implemented by `MergedRows`. */
export interface WatchedRows {
  entries(prefix: string, from: string): Iterable<readonly [key: string, row: Uint8Array]>
  entry(key: string): Uint8Array | undefined
  readonly collectedRevision: number
  readonly hasOwners: boolean
  readonly hasMarkedOwner: boolean
}

/** When a watch scans the store, each row costs one unit of work, plus one more for every `ROW_BYTES` bytes. */
export const ROW_BYTES = 1_024

/**
 * Reads the `EntryRow` fields that a watch needs. The bytes from offset `restAt` onward can be copied straight into a
 * `KeyChange`, because the two messages share those fields.
 */
export function readRowHeader(row: Uint8Array) {
  const reader = new WireReader(row)
  if (reader.uint32() !== EntryRowTag.slot) throw new Error('a row does not begin with its slot')
  const slot = reader.count()
  const restAt = reader.pos
  let revision = 0
  let isDead = true
  while (reader.pos < row.length && isDead) {
    const tag = reader.uint32()
    if (tag === EntryRowTag.revision) revision = reader.count()
    else if (tag === EntryRowTag.value) isDead = false
    else reader.skipUnknownField(tag, row.length)
  }
  return { slot, revision, isDead, restAt }
}

/** Encodes a stored row as a `KeyChange` message for `key`. */
export function encodeRowChange(key: string, row: Uint8Array, { restAt }: { readonly restAt: number }): Uint8Array {
  return encodedBy((writer) => writer.uint32(KeyChangeTag.key).string(key).raw(row.subarray(restAt)))
}

/** Encodes the `KeyChange` for a deleted key whose tombstone has been dropped. */
export function encodeDeletion(key: string, revision: number): Uint8Array {
  return encodedBy((writer) =>
    writer.uint32(KeyChangeTag.key).string(key).uint32(KeyChangeTag.revision).uint64(revision),
  )
}
