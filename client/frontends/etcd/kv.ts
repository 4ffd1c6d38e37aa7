import type { KVDefinition, RangeRequest, RangeResponse, RequestOp, ResponseOp } from '../../../proto/gen/etcd.ts'
import { DecreeError } from '../../errors.ts'
import { readsOf, unexpected } from '../../program/requests.ts'
import { entriesAtOnce } from '../../watch/moment.ts'
import { type Call, headerAt, headerOf, run, type Serving, withSession } from './call.ts'
import { foundEntry, keyValue } from './entries.ts'
import { compacted, futureRevision } from './errors.ts'
import { keyOf, storedValue } from './keys.ts'
import { chosen } from './order.ts'
import { isIn, prefixOf, rangeOf } from './ranges.ts'
import { transact } from './transactions.ts'

// The requests that clients send most have programs of their own. All others are transactions of one operation.

const GET = 'get $key; e = entry($key); if e != null { e.value = null; } return e;'
const PUT = 'put $key $value;'

export const keyValues = {
  range,

  async put(call, request) {
    const { key, value, lease, prevKv, ignoreValue, ignoreLease } = request
    if (lease !== 0n || prevKv || ignoreValue || ignoreLease) {
      const response = await only(call, { $case: 'requestPut', value: request })
      if (response?.$case !== 'responsePut') throw unexpected('a put')
      return response.value
    }
    const answer = await run(call, PUT, { key: keyOf(key), value: storedValue(value) })
    return { header: headerOf(answer), prevKv: undefined }
  },

  async deleteRange(call, request) {
    const response = await only(call, { $case: 'requestDeleteRange', value: request })
    if (response?.$case !== 'responseDeleteRange') throw unexpected('a delete')
    return response.value
  },

  txn: transact,

  /** There is nothing to compact. */
  async compact(call, { revision }) {
    const header = headerOf(await run(call, ''))
    if (revision > header.revision) throw futureRevision()
    return { header }
  },
} satisfies Serving<typeof KVDefinition>

async function range(call: Call, request: RangeRequest): Promise<RangeResponse> {
  if (request.revision > 0n) return rangeOfNow(call, request)
  if (request.rangeEnd.length === 0) {
    const key = keyOf(request.key)
    const answer = await run(call, GET, { key }, { reads: true })
    const entry = foundEntry(key, answer.value.value, readsOf(answer))
    const found = entry === undefined ? [] : [entry]
    return { header: headerOf(answer), ...chosen(request, found, BigInt(found.length)) }
  }
  try {
    const response = await only(call, { $case: 'requestRange', value: request })
    if (response?.$case !== 'responseRange') throw unexpected('a range')
    return response.value
  } catch (error) {
    if (!(error instanceof DecreeError) || error.code !== 'limit_exceeded') throw error
    return rangeAtOnce(call, request)
  }
}

/** A range that is too large for the result of a program. */
function rangeAtOnce(call: Call, request: RangeRequest): Promise<RangeResponse> {
  const keys = rangeOf(request.key, request.rangeEnd)
  const { timeoutMs, signal } = call
  return withSession(call, async ({ session }) => {
    const ask: Parameters<typeof entriesAtOnce>[1] = (program) => session.execute(program, false, { timeoutMs, signal })
    const { revision, entries } = await entriesAtOnce(session, ask, prefixOf(keys))
    const found = entries.filter(({ key }) => isIn(keys, key)).map((entry) => keyValue(entry.key, entry))
    return { header: headerAt(revision), ...chosen(request, found, BigInt(found.length)) }
  })
}

/** There is no history: the state of a revision can only be the present one. */
async function rangeOfNow(call: Call, request: RangeRequest): Promise<RangeResponse> {
  const response = await range({ ...call, needsExactState: true }, { ...request, revision: 0n })
  const now = response.header?.revision ?? 0n
  if (request.revision === now) return response
  throw request.revision > now ? futureRevision() : compacted()
}

/** Runs a transaction of one operation. */
async function only(call: Call, request: NonNullable<RequestOp['request']>): Promise<ResponseOp['response']> {
  const { responses } = await transact(call, { compare: [], success: [{ request }], failure: [] })
  return responses[0]?.response
}
