import type { KeyChange } from '../../proto/gen/decree/v1/store.ts'
import { unshared } from '../../proto/wire/encode.ts'

/** A watch packs a batch's changes beyond this number. A full backlog of small batches has fewer changes. */
export const UNPACKED_CHANGES_MAX = 50_000
/** Larger values stay outside the heap. */
const VALUE_BYTES_MAX = 256

/** Halves the memory of a small change, at the cost of slower access. Spreading the result loses its `value`. */
export function packChange(change: KeyChange): KeyChange {
  const { value, previous } = change
  return value === undefined || value.length > VALUE_BYTES_MAX || previous ? change : new PackedChange(change, value)
}

/** Keeps the value in a string, because even an empty `Uint8Array` takes about 200 bytes. */
class PackedChange implements KeyChange {
  readonly key: string
  readonly revision: number
  readonly version: number
  readonly expiresMs: number
  readonly created: number
  readonly owner: string
  readonly #value: string

  constructor(change: KeyChange, value: Uint8Array) {
    this.key = change.key
    this.revision = change.revision
    this.version = change.version
    this.expiresMs = change.expiresMs
    this.created = change.created
    this.owner = change.owner
    this.#value = Buffer.from(value).toString('latin1')
  }

  get value(): Uint8Array {
    return unshared(Buffer.from(this.#value, 'latin1'))
  }
}
