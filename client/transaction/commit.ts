import { DecreeError } from '../errors.ts'
import { LIMITS } from '../limits.ts'
import { isTooLarge } from '../program/batches.ts'
import { type Row, type Statements, withRows } from '../program/deep-rows.ts'
import { programOf, type Request, unexpectedResponse } from '../program/requests.ts'
import { expiryPreservingPuts, writePreservingExpiry } from '../program/ttl.ts'
import { requireTtlSupport } from '../released/probes.ts'
import type { ProgramResult } from '../session/call.ts'
import { decodeValue, encodeValue } from '../value.ts'
import { isNull } from '../wire/parts.ts'
import type { ReadSet } from './read-set.ts'
import type { Write, WriteSet } from './write-set.ts'

type Writes = readonly Write[]

const PUT_WITHOUT_EXPIRY = (rows: string) => `for key, value in ${rows} { put key value; }\n`
const PUT_PRESERVING_EXPIRY = expiryPreservingPuts('key', 'value')
const PUT_WITH_TTL = (rows: string) => `for write in ${rows} { put (write[0]) write[1] ttl write[2]; }\n`

const FIND_EXPIRING_KEYS = `
expiring = [];
for key in $keys { if expires key != null { expiring = append(expiring, key); } }
return expiring;
`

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

async function commitWith(request: Request, reads: ReadSet['check'], writes: Writes, build: typeof putsInOrder) {
  let latest = ''
  const send = (preservingPut: string, isKept = (_key: string) => preservingPut !== '') => {
    latest = preservingPut
    const parts = [reads, ...build(writes, preservingPut, isKept)]
    const parameters = Object.fromEntries(parts.flatMap((part) => Object.entries(part.parameters)))
    return request(programOf(parts.map(({ text }) => text).join(''), parameters))
  }
  try {
    return await requireTtlSupport(writePreservingExpiry(PUT_PRESERVING_EXPIRY, '', send))
  } catch (error) {
    const isOlder = latest !== PUT_PRESERVING_EXPIRY[0]
    if (!isOlder || !isTooLarge(error)) throw error
    // This server is too old to support `ttl keep`, so the commit program had to read each key's expiry time. Those
    // extra reads may have caused the `limit_exceeded` error. Retry with plain puts for the keys that never expire.
    const expiring = await findExpiringKeys(request, writes)
    return send(PUT_PRESERVING_EXPIRY.at(-1) ?? '', (key) => expiring.has(key))
  }
}

/**
 * Builds the statements that apply the writes in order.
 *
 * @param preservingPut the variant of `PUT_PRESERVING_EXPIRY` to use, or an empty string to use plain puts instead
 */
function putsInOrder(writes: Writes, preservingPut: string, isKept: (key: string) => boolean): Statements[] {
  // A TTL of 0 stands for the key's current expiry.
  const ttls = writes.map(({ key, ttlMs = isKept(key) ? 0 : null }) => ttlMs)
  const rows = writes.map(
    ({ key, value }, at): Row => [encodeValue(key, 'key'), value, encodeValue(ttls[at] ?? null, 'ttlMs')],
  )
  const put = ttls.some(Boolean) ? 'put key value ttl write[2];' : 'put key value;'
  const body = `key = write[0]; value = write[1]; if write[2] == 0 { ${preservingPut} } else { ${put} }`
  return [withRows((all) => `for write in ${all} { ${body} }\n`, 'writes', rows)]
}

/** Like `putsInOrder`, but groups the writes by their kind of expiry, which costs less for each write. */
function putsByExpiry(writes: Writes, preservingPut: string, isKept: (key: string) => boolean): Statements[] {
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
    else if ((ttlMs === undefined || staysInOrder) && isKept(name)) kept.push([key, value])
    else lasting.push([key, value])
  }
  // Older servers cannot compile `ttl` or `expires`, so include the loops that use these keywords only when needed.
  return [
    withRows(PUT_WITHOUT_EXPIRY, 'lasting', lasting),
    ...(kept.length > 0 ? [withRows((rows) => `for key, value in ${rows} { ${preservingPut} }\n`, 'kept', kept)] : []),
    ...(timed.length > 0 ? [withRows(PUT_WITH_TTL, 'timed', timed)] : []),
  ]
}

/**
 * Returns the keys whose expiry the commit must preserve: those that are already set to expire and are being written
 * without `ttlMs`.
 */
async function findExpiringKeys(request: Request, writes: Writes): Promise<ReadonlySet<string>> {
  const names = writes.flatMap(({ key, ttlMs }) => (ttlMs === undefined ? [key] : []))
  const expiring = new Set<string>()
  for (let from = 0; from < names.length; from += LIMITS.pageEntriesMax) {
    const keys = encodeValue(names.slice(from, from + LIMITS.pageEntriesMax), 'keys')
    const response = await request(programOf(FIND_EXPIRING_KEYS, { keys }))
    const found = response.value.value && decodeValue(response.value.value)
    if (!Array.isArray(found)) throw unexpectedResponse('a read')
    for (const key of found) expiring.add(String(key))
  }
  return expiring
}
