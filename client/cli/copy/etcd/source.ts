import { keyProblem } from '../../../../lang/keys.ts'
import { limits } from '../../../../lang/limits.ts'
import type { BackupEntry, BackupPiece, BackupState } from '../../../../proto/gen/decree/v1/store.ts'
import {
  type KeyValue,
  KVDefinition,
  LeaseDefinition,
  type LeaseTimeToLiveResponse,
  RangeRequest,
} from '../../../../proto/gen/etcd.ts'
import type { DataSource } from '../../../admin/backup/copy-target.ts'
import { invalid } from '../../../arguments.ts'
import { isPlain, LEASE_KEY_PREFIX, leaseKey, storedValue, textOf } from '../../../frontends/etcd/keys.ts'
import { encodeValue } from '../../../value.ts'
import { countedBytes } from '../../../wire/size.ts'
import { EtcdClient } from './client.ts'
import { inKeyOrder, type SortableEntry } from './key-order.ts'
import { parseEtcdUrl } from './url.ts'

/** Number of entries in the first page. */
const FIRST_PAGE_ENTRIES = 1_000
/**
 * Maximum number of entries per page. Pages must be large, because etcd 3.4 scans all remaining keys for every page.
 */
const PAGE_ENTRIES_MAX = 10_000
/** Target size of each page after the first. The number of entries to request is estimated from earlier entry sizes. */
const PAGE_BYTES = 4 * 1024 * 1024
/** Number of leases queried concurrently. */
const LEASES_PER_BATCH = 100

/**
 * A single zero byte. In etcd, this is the smallest possible key. When used as the end of a range, it means that the
 * range has no upper bound.
 */
const ZERO = Buffer.of(0)
const DEFAULTS = RangeRequest.fromJSON({})

/**
 * Opens an etcd cluster as a source for `copy`. Keys and leases are converted to the storage format of Decree's etcd
 * front end. Throws a `UsageError` if `text` is not a valid etcd URL.
 */
export function openEtcd(text: string, patienceMs: number): DataSource {
  const url = parseEtcdUrl(text)
  const client = new EtcdClient(url, patienceMs)
  /** The metadata and leases from the previous `read`, reused while etcd stays at the same revision. */
  let inspection: Awaited<ReturnType<typeof inspectRevision>> | undefined
  return {
    name: url.name,
    read: async function* (): AsyncGenerator<BackupPiece> {
      const { header } = await client.request(KVDefinition, KVDefinition.methods.range, { ...DEFAULTS, key: ZERO })
      const revision = header?.revision ?? 0n
      // The source is read a second time to verify the copy. By then, leases may have come and gone without changing
      // etcd's revision. Reuse the leases from the first read to avoid false mismatches.
      if (inspection?.state.revision !== Number(revision)) inspection = await inspectRevision(client, revision)
      yield { state: inspection.state, entries: [] }
      const pages = toSortableEntries(pagesOf(client, revision))
      for await (const entries of inKeyOrder(inspection.leases, pages)) yield { state: undefined, entries }
    },
    renewsSilently: true,
    close: async () => client.close(),
  }
}

/**
 * Validates every entry at `revision`, and returns the snapshot metadata and the leases. If etcd holds data that Decree
 * cannot store, this extra pass makes the copy fail before anything is written.
 */
async function inspectRevision(client: EtcdClient, revision: bigint) {
  const timeMs = Date.now()
  const { methods } = LeaseDefinition
  const { header, leases: granted } = await client.request(LeaseDefinition, methods.leaseLeases, {})
  const ids = new Set(granted.map(({ ID }) => ID))
  let count = 0
  for await (const page of pagesOf(client, revision)) {
    count += page.length
    for (const found of page) {
      entryOf(found)
      if (found.lease !== 0n) ids.add(found.lease)
    }
  }
  if (count === 0) throw invalid('this etcd has no API v3 keys; convert API v2 keys with `etcdctl migrate`')
  const leases: BackupEntry[] = []
  const left = [...ids].sort()
  while (left.length > 0) {
    const asked = left
      .splice(0, LEASES_PER_BATCH)
      .map((ID) => client.request(LeaseDefinition, methods.leaseTimeToLive, { ID, keys: false }))
    for (const lease of await Promise.all(asked)) leases.push(leaseEntry(lease, Date.now()))
  }
  const state: BackupState = {
    // An interrupted copy may resume only if the source is unchanged, but etcd's revision does not reflect changes to
    // leases. Include the leases in the cluster id, so that a different set of leases looks like a different source.
    cluster: [header?.clusterId, ...leases.map(({ key }) => key)].join(),
    slot: 0,
    revision: Number(revision),
    timeMs,
    entries: count + leases.length,
    expires: true,
    tokens: false,
    tracked: true,
  }
  return { state, leases }
}

async function* pagesOf(client: EtcdClient, revision: bigint): AsyncGenerator<readonly KeyValue[]> {
  let key = ZERO
  let limit = FIRST_PAGE_ENTRIES
  for (;;) {
    const request = { ...DEFAULTS, key, rangeEnd: ZERO, revision, limit: BigInt(limit) }
    const { kvs, more } = await client.request(KVDefinition, KVDefinition.methods.range, request)
    yield kvs
    const last = kvs.at(-1)
    if (!more || last === undefined) return
    key = Buffer.concat([last.key, ZERO])
    const bytes = kvs.reduce((sum, entry) => sum + entry.key.length + entry.value.length, 0)
    limit = Math.min(PAGE_ENTRIES_MAX, Math.ceil((kvs.length * PAGE_BYTES) / bytes))
  }
}

async function* toSortableEntries(pages: AsyncIterable<readonly KeyValue[]>): AsyncGenerator<readonly SortableEntry[]> {
  for await (const page of pages) yield page.map((found) => ({ entry: entryOf(found), isPlain: isPlain(found.key) }))
}

// The functions below convert etcd data to Decree entries. They use the same storage format as Decree's etcd front end.
// See client/frontends/etcd.

/** Maximum number of key characters shown in an error. */
const SHOWN_KEY_LENGTH_MAX = 200

/** Converts an etcd key-value pair to a Decree entry. Throws a DecreeError if Decree cannot store it. */
function entryOf({ key, value, version, createRevision, modRevision, lease }: KeyValue): BackupEntry {
  const entry = {
    key: textOf(key),
    value: encodeValue(storedValue(value), 'the value'),
    version: Number(version) - 1,
    revision: Number(modRevision),
    created: version === 1n ? 0 : Number(createRevision),
    owner: lease === 0n ? '' : leaseKey(lease),
    expiresMs: 0,
    slot: 0,
  }
  const problem = problemOf(entry)
  if (problem === undefined) return entry
  const name = entry.key.length > SHOWN_KEY_LENGTH_MAX ? `${entry.key.slice(0, SHOWN_KEY_LENGTH_MAX)}…` : entry.key
  throw invalid(`${JSON.stringify(name)} cannot be copied: ${problem}`)
}

function problemOf({ key, value }: BackupEntry): string | undefined {
  if (key.startsWith(LEASE_KEY_PREFIX)) return `the prefix ${LEASE_KEY_PREFIX} is reserved for leases in Decree`
  const ofKey = keyProblem(key)
  if (ofKey !== undefined) return `the key ${ofKey}`
  const bytes = countedBytes(value)
  return bytes > limits.valueBytesMax
    ? `the value must not exceed ${limits.valueBytesMax} bytes; it has ${bytes}`
    : undefined
}

/**
 * Converts an etcd lease to a Decree entry that expires `TTL` seconds after `nowMs`. A lease that no longer exists in
 * etcd becomes an expired entry.
 */
function leaseEntry({ ID, TTL, grantedTTL }: LeaseTimeToLiveResponse, nowMs: number): BackupEntry {
  return {
    key: leaseKey(ID),
    value: encodeValue(grantedTTL, 'the time to live'),
    version: 0,
    revision: 1,
    created: 0,
    owner: '',
    expiresMs: nowMs + Number(TTL) * 1_000,
    slot: 0,
  }
}
