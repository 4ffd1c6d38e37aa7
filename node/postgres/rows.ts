import type { BinaryWriter } from '@bufbuild/protobuf/wire'
import type { Value } from '../../lang/index.ts'
import { KeyChangeTag } from '../../proto/gen/decree/v1/store.tags.ts'
import { encodedBy } from '../../proto/wire/encode.ts'
import { trustedValue } from '../codec/encoded-value.ts'
import { writeValue } from '../codec/value-writer.ts'
import type { Entry } from '../store/index.ts'
import type { Connection, Row } from './connection.ts'
import { RANGE_BYTES, type Statement } from './statements.ts'

/**
 * The maximum total size of a statement's array parameters. Arrays are sent as text, which doubles their size, and by
 * default CockroachDB rejects messages above 16 MiB.
 */
const ARRAYS_BYTES_MAX = 4 * 1024 * 1024
/** The estimated overhead of each array element, which counts towards `ARRAYS_BYTES_MAX`. */
const ELEMENT_OVERHEAD_BYTES = 10

/**
 * Encodes a key or session id as UTF-8 bytes. Unlike text, bytes sort in Decree's key order on every database engine,
 * regardless of the database's encoding and collation.
 */
export function toBytes(name: string): Buffer {
  return Buffer.from(name, 'utf8')
}

export function toName(bytes: unknown): string {
  if (!Buffer.isBuffer(bytes)) throw new Error('a name in the database is not a bytea')
  return bytes.toString('utf8')
}

/** Encodes a value for the `value` column. Returns null for a deleted key. */
export function encodeValue(value: Value): Uint8Array | null {
  return value === null ? null : encodedBy((writer) => writeValue(writer, value))
}

export function entryOf({ value, version, revision, expires }: Row): Entry {
  const entry = {
    slot: 1,
    revision: Number(revision),
    version: Number(version),
    value: Buffer.isBuffer(value) ? trustedValue(value) : null,
  }
  return expires === null || value === null ? entry : { ...entry, expiresMs: Number(expires) }
}

/**
 * Whether a `Statements.range` query reached the end of its range, rather than being cut short by `rowsMax` or the size
 * limit.
 */
export function endsRange(rows: readonly Row[], rowsMax: number): boolean {
  const bytes = rows.reduce((sum, { value }) => sum + (Buffer.isBuffer(value) ? value.length : 0), 0)
  return rows.length < rowsMax && bytes < RANGE_BYTES
}

/** Writes the fields that `KeyChange` and `BackupEntry` share. For a deleted key, only the revision is written. */
export function writeState(writer: BinaryWriter, { value, version, revision, expires }: Row): void {
  writer.uint32(KeyChangeTag.revision).uint64(Number(revision))
  if (!Buffer.isBuffer(value)) return
  if (Number(version) > 0) writer.uint32(KeyChangeTag.version).uint64(Number(version))
  writer.uint32(KeyChangeTag.value).bytes(value)
  if (expires !== null) writer.uint32(KeyChangeTag.expiresMs).uint64(Number(expires))
}

/**
 * Splits parallel arrays into chunks, one per statement, preserving row order. A chunk exceeds `ARRAYS_BYTES_MAX` only
 * if it consists of a single row.
 */
function splitArrays(arrays: readonly (readonly unknown[])[]): readonly (readonly unknown[])[][] {
  const starts = [0]
  let bytes = 0
  for (const row of arrays[0]?.keys() ?? []) {
    let rowBytes = 0
    for (const { [row]: cell } of arrays)
      rowBytes += ELEMENT_OVERHEAD_BYTES + (cell instanceof Uint8Array ? cell.length : 0)
    if (bytes > 0 && bytes + rowBytes > ARRAYS_BYTES_MAX) {
      starts.push(row)
      bytes = 0
    }
    bytes += rowBytes
  }
  return starts.map((start, part) => arrays.map((array) => array.slice(start, starts[part + 1])))
}

/**
 * Runs a statement whose leading parameters are parallel arrays. Large arrays are split into chunks, and the
 * statement runs once per chunk. All chunks are sent without waiting for results.
 */
export async function runInChunks(
  connection: Connection,
  statement: Statement,
  arrays: readonly (readonly unknown[])[],
  ...others: readonly unknown[]
): Promise<readonly Row[]> {
  const results = splitArrays(arrays).map((part) => connection.run(statement, [...part, ...others]))
  return (await Promise.all(results)).flat()
}
