import { DecreeError } from '../errors.ts'
import { isTooLarge } from '../program/batches.ts'
import { type Row, type Statements, withRows } from '../program/deep-rows.ts'
import { programOf, type Request } from '../program/requests.ts'
import { writePreservingExpiry } from '../program/ttl.ts'
import type { ProgramResult } from '../session/call.ts'
import { encodeValue } from '../value.ts'
import { isNull } from '../wire/parts.ts'
import type { ReadSet } from './read-set.ts'
import type { Write, WriteSet } from './write-set.ts'

type Writes = readonly Write[]

const PUT_WITHOUT_EXPIRY = (rows: string) => `for key, value in ${rows} { put key value; }\n`
const PUT_PRESERVING_EXPIRY = (rows: string) => `for key, value in ${rows} { put key value ttl keep; }\n`
const PUT_WITH_TTL = (rows: string) => `for write in ${rows} { put (write[0]) write[1] ttl write[2]; }\n`

/**
 * Validates a transaction's reads and applies its writes atomically. The request aborts if any read is stale.
 *
 * A unique index checks each write, so the writes are sent as the application made them. If they do not fit, they are
 * merged. Merging can cause a false duplicate, which a last attempt with placeholders rules out.
 */
export async function commit(request: Request, reads: ReadSet['check'], writes: WriteSet): Promise<ProgramResult> {
  const { all, merged } = writes
  const send = (some: Writes, build: typeof putsInOrder) => commitWith(request, reads, some, build)
  const isUniform = merged.every(({ ttlMs }) => typeof ttlMs === typeof merged[0]?.ttlMs)
  if (isUniform && merged.length === all?.length) return send(merged, putsByExpiry)
  try {
    if (all !== undefined) return await send(all, putsInOrder)
  } catch (error) {
    if (!isTooLarge(error)) throw error
  }
  return send(merged, putsByExpiry).catch((error: unknown) => {
    if (DecreeError.from(error).code !== 'duplicate') throw error
    return send(writes.mergedWithPlaceholders, putsInOrder)
  })
}

function commitWith(request: Request, reads: ReadSet['check'], writes: Writes, build: typeof putsInOrder) {
  return writePreservingExpiry((keepsExpiry) => {
    const parts = [reads, ...build(writes, keepsExpiry)]
    const parameters = Object.fromEntries(parts.flatMap((part) => Object.entries(part.parameters)))
    return request(programOf(parts.map(({ text }) => text).join(''), parameters))
  })
}

/** Builds the statements that apply the writes in order. `keepsExpiry` applies to the writes without `ttlMs`. */
function putsInOrder(writes: Writes, keepsExpiry: boolean): Statements[] {
  // A TTL of 0 stands for the key's current expiry.
  const ttls = writes.map(({ ttlMs = keepsExpiry ? 0 : null }) => ttlMs)
  const rows = writes.map(
    ({ key, value }, at): Row => [encodeValue(key, 'key'), value, encodeValue(ttls[at] ?? null, 'ttlMs')],
  )
  const put = ttls.some(Boolean) ? 'put key value ttl write[2];' : 'put key value;'
  const body = `key = write[0]; value = write[1]; if write[2] == 0 { put key value ttl keep; } else { ${put} }`
  return [withRows((all) => `for write in ${all} { ${body} }\n`, 'writes', rows)]
}

/** Like `putsInOrder`, but groups the writes by their kind of expiry, which costs less for each write. */
function putsByExpiry(writes: Writes, keepsExpiry: boolean): Statements[] {
  const lasting: Row[] = []
  const kept: Row[] = []
  const timed: Row[] = []
  const keeps = writes.some(({ ttlMs }) => ttlMs === undefined)
  const deleted = new Set<string>()
  for (const { key: name, value, ttlMs } of writes) {
    if (isNull(value)) deleted.add(name)
    // Keep deletions in order with the other writes. For example, deleting a lease also deletes the keys attached to
    // it. If an earlier update to one of those keys were moved after the deletion, the key would be recreated.
    const staysInOrder = keeps && deleted.has(name)
    const key = encodeValue(name, 'key')
    if (typeof ttlMs === 'number') timed.push([key, value, encodeValue(ttlMs, 'ttlMs')])
    else if ((ttlMs === undefined || staysInOrder) && keepsExpiry) kept.push([key, value])
    else lasting.push([key, value])
  }
  return [
    withRows(PUT_WITHOUT_EXPIRY, 'lasting', lasting),
    ...(kept.length > 0 ? [withRows(PUT_PRESERVING_EXPIRY, 'kept', kept)] : []),
    ...(timed.length > 0 ? [withRows(PUT_WITH_TTL, 'timed', timed)] : []),
  ]
}
