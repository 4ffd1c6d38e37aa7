import { status } from '@grpc/grpc-js'
import type {
  KVDefinition,
  RangeRequest,
  RangeResponse,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from '../../../proto/gen/etcd.ts'
import { scanPages } from '../../history/entries.ts'
import type { Request } from '../../program/requests.ts'
import { readsOf, unexpectedResponse } from '../../program/requests.ts'
import { snapshotEntries } from '../../watch/snapshot-entries.ts'
import { type EtcdCall, headerAt, headerNow, headerOf, run, type ServiceHandlers, withSession } from './call.ts'
import { compareAndSwap } from './compare-and-swap.ts'
import { foundEntry, keyValue, revisionCovering } from './entries.ts'
import { compacted, EtcdError, futureRevision } from './errors.ts'
import { fixed } from './fixed-programs.ts'
import { History, lacksHistory, readWholePage, revisionOf } from './history.ts'
import { keyOf, storedValue } from './keys.ts'
import { buildRangeResponse } from './order.ts'
import { isIn, prefixOf, rangeOf, spansOf } from './ranges.ts'
import { transact } from './transactions.ts'
import { isSerializable, readSerializably } from './txn-history.ts'
import type { Operation } from './txn-plan.ts'
import type { Found } from './txn-responses.ts'
import { checkKey, checkPut, checkRange, checkTransaction } from './validation.ts'

// Fast paths for a simple get and a simple put, the two most common requests.

const GET = fixed('get $key; e = entry($key); if e != null { e.value = null; } return e;')
const PUT = fixed('put $key $value;')

export const keyValues = {
  async range(call, request) {
    checkRange(request)
    const revision = revisionOf(request)
    if (request.rangeEnd.length === 0 && revision === 0 && !request.serializable) return readKey(call, request)
    try {
      const history = new History(call, request.serializable)
      // The response header must report the current revision. A read at an old revision never contacts the leader, so
      // fetch the current revision separately.
      const latest = revision > 0 && !request.serializable ? history.currentRevision() : 0
      const [{ entries, count, current }, confirmed] = await Promise.all([
        history.read(request, revision, [], true),
        latest,
      ])
      return { header: headerAt(Math.max(current, confirmed)), ...buildRangeResponse(request, entries, count, true) }
    } catch (error) {
      // Fall back to reading the current state if the server keeps no history. Also fall back if the client asked for
      // the latest data and a compaction interrupted the read.
      const isCompacted = revision === 0 && error instanceof EtcdError && error.code === status.OUT_OF_RANGE
      if (!isCompacted && !lacksHistory(error)) throw error
      return rangeWithoutHistory(call, request)
    }
  },

  async put(call, request) {
    checkPut(request)
    const { key, value, lease, prevKv, ignoreValue, ignoreLease } = request
    if (lease !== 0n || prevKv || ignoreValue || ignoreLease) {
      const { header, response } = await runSingleOperation(call, { $case: 'requestPut', value: request })
      if (response?.$case !== 'responsePut') throw unexpectedResponse('a put')
      return { ...response.value, header }
    }
    const result = await run(call, PUT, { key: keyOf(key), value: storedValue(value) })
    return { header: headerOf(result), prevKv: undefined }
  },

  async deleteRange(call, request) {
    checkKey(request)
    const { header, response } = await runSingleOperation(call, { $case: 'requestDeleteRange', value: request })
    if (response?.$case !== 'responseDeleteRange') throw unexpectedResponse('a delete')
    return { ...response.value, header }
  },

  async txn(call, request) {
    checkTransaction(request)
    if (isSerializable(request)) {
      try {
        return await readSerializably(new History(call, true), request)
      } catch (error) {
        if (!lacksHistory(error)) throw error
      }
    }
    return (await compareAndSwap(call, request)) ?? runTransaction(call, request)
  },

  /** Validates the revision but compacts nothing, because Decree trims its history automatically by age and size. */
  async compact(call, { revision }) {
    const header = await headerNow(call)
    if (revision < 0n) throw compacted()
    if (revision > header.revision) throw futureRevision()
    return { header }
  },
} satisfies ServiceHandlers<typeof KVDefinition>

function runTransaction(call: EtcdCall, request: TxnRequest): Promise<TxnResponse> {
  const history = new History(call)
  return transact(call, request, history, async (range): Promise<Found> => {
    try {
      return await history.read(range, revisionOf(range))
    } catch (error) {
      if (!lacksHistory(error)) throw error
      const response = await rangeWithoutHistory(call, range)
      return { entries: response.kvs, count: response.count, response }
    }
  })
}

/** Runs a single operation as a transaction. */
async function runSingleOperation(
  call: EtcdCall,
  request: Operation,
): Promise<Pick<TxnResponse, 'header'> & ResponseOp> {
  const { header, responses } = await runTransaction(call, { compare: [], success: [{ request }], failure: [] })
  return { header, response: responses[0]?.response }
}

async function readKey(call: EtcdCall, request: RangeRequest): Promise<RangeResponse> {
  const key = keyOf(request.key)
  const response = await run(call, GET, { key }, { reads: true })
  const entry = foundEntry(key, response.value.value, readsOf(response))
  const found = entry === undefined ? [] : [entry]
  const header = headerAt(revisionCovering(Number(headerOf(response).revision), found))
  return { header, ...buildRangeResponse(request, found, BigInt(found.length)) }
}

async function rangeWithoutHistory(call: EtcdCall, request: RangeRequest): Promise<RangeResponse> {
  if (request.revision > 0n) return rangeIfCurrent(call, request)
  if (request.rangeEnd.length === 0) return readKey(call, request)
  const keys = rangeOf(request.key, request.rangeEnd)
  const { revision, entries } = (await readWholePage(call, spansOf(keys))) ?? (await readSnapshot(call, prefixOf(keys)))
  const found = entries.filter(({ key }) => isIn(keys, key)).map((entry) => keyValue(entry.key, entry))
  return {
    header: headerAt(revisionCovering(revision, found)),
    ...buildRangeResponse(request, found, BigInt(found.length)),
  }
}

/** Reads a prefix from a watch's snapshot. Without a history, several pages would not show a single revision. */
function readSnapshot(call: EtcdCall, prefix: string): ReturnType<typeof snapshotEntries> {
  const { timeoutMs, signal } = call
  return withSession(call, async ({ session }) => {
    const request: Request = (operation) => session.execute(operation, false, { timeoutMs, signal })
    const snapshot = await snapshotEntries(session, request, prefix)
    if (snapshot.entries.every(({ expiresMs }) => expiresMs === 0)) return snapshot
    // A snapshot contains the expired keys that have not been deleted yet. Scanning the prefix deletes them.
    for await (const _ of scanPages(request, prefix, { keysOnly: true }));
    return snapshotEntries(session, request, prefix)
  })
}

/** Reads a range from a server that keeps no history. Fails unless the requested revision is the current one. */
async function rangeIfCurrent(call: EtcdCall, request: RangeRequest): Promise<RangeResponse> {
  const response = await rangeWithoutHistory({ ...call, needsExactState: true }, { ...request, revision: 0n })
  const now = response.header?.revision ?? 0n
  if (request.revision === now) return response
  throw request.revision > now ? futureRevision() : compacted()
}
