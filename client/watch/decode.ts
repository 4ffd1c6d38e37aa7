import { BEING_DELETED_EXPIRY } from '../../lang/keys.ts'
import type { KeyChange } from '../../proto/gen/decree/v1/store.ts'
import { withJson } from '../program/result.ts'
import { decodeValue, type Value } from '../value.ts'
import type { WatchBatch, WatchChange } from './options.ts'
import type { WholeBatch } from './parts.ts'
import { formatPosition } from './position.ts'

/**
 * Caches decoded batches, since several watches can receive the same batch. Each watch gets its own copy, which the
 * application is free to modify.
 */
const DECODED = new WeakMap<WholeBatch, readonly WatchChange[]>()
/**
 * Caches large decoded changes individually. Caching whole batches is not enough, because a lagging watch merges its
 * pending batches into a new batch that is not in `DECODED`.
 */
const DECODED_LARGE = new WeakMap<KeyChange, WatchChange>()
const LARGE_BYTES = 512

/**
 * Decodes a batch for the application. The result shares no mutable objects with other decoded batches. `isShared` is
 * true if other watches also receive this batch.
 */
export function decodeBatch(batch: WholeBatch, isShared: boolean): WatchBatch {
  const { revision, merged, reset } = batch
  const changes = isShared
    ? decodeOnce(batch).map(copyChange)
    : batch.changes.map((change) => withJson(decodeChange(change)))
  return withJson({
    revision: BigInt(revision),
    changes,
    merged,
    reset,
    position: formatPosition(batch),
    ...batch.part,
  })
}

function decodeOnce(batch: WholeBatch): readonly WatchChange[] {
  let changes = DECODED.get(batch)
  if (changes === undefined) {
    changes = batch.changes.map(decodeSharedChange)
    DECODED.set(batch, changes)
  }
  return changes
}

function decodeSharedChange(change: KeyChange): WatchChange {
  if ((change.value?.length ?? 0) < LARGE_BYTES) return decodeChange(change)
  const decoded = DECODED_LARGE.get(change) ?? decodeChange(change)
  DECODED_LARGE.set(change, decoded)
  return decoded
}

function decodeChange({ key, value, version, revision, previous, expiresMs }: KeyChange): WatchChange {
  return {
    key,
    value: value === undefined ? null : decodeValue(value),
    version: BigInt(version),
    revision: BigInt(revision),
    ...(previous && { previous: previous.value === undefined ? null : decodeValue(previous.value) }),
    ...(expiresMs === BEING_DELETED_EXPIRY && { beingDeleted: true }),
  }
}

function copyChange({ key, value, version, revision, previous, beingDeleted }: WatchChange): WatchChange {
  const copy = { key, value: copyValue(value), version, revision, ...(beingDeleted && { beingDeleted }) }
  return withJson(previous === undefined ? copy : { ...copy, previous: copyValue(previous) })
}

/** Deep-copies a value. This is several times faster than decoding it again or using `structuredClone`. */
function copyValue(value: Value): Value {
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(copyValue)
  if (value instanceof Uint8Array) return value.slice()
  // A `__proto__` key is safe here. The spread copies it as an own property, so the assignment below updates that
  // property rather than the prototype.
  const copy: Record<string, Value> = { ...(value as Record<string, Value>) }
  for (const key in copy) {
    const field = copy[key]
    if (typeof field === 'object' && field !== null && Object.hasOwn(copy, key)) copy[key] = copyValue(field)
  }
  return copy
}
