import { randomBytes } from 'node:crypto'
import { Readable } from 'node:stream'
import { TTL_MS_MAX } from '../../../lang/runtime/ttl.ts'
import type { LeaseDefinition } from '../../../proto/gen/etcd.ts'
import { isLease } from '../../../proto/wire/etcd-leases.ts'
import { KEEP_ALIVE } from '../../../proto/wire/upkeep.ts'
import { isTooLarge, withinLimits } from '../../program/batches.ts'
import type { Parameters } from '../../program/program.ts'
import { listOf } from '../../program/requests.ts'
import { isNull } from '../../wire/parts.ts'
import { type EtcdCall, headerAt, headerOf, run, type ServiceHandlers } from './call.ts'
import { intOf, textIn } from './entries.ts'
import { leaseExists, leaseNotFound, leaseTooLong } from './errors.ts'
import { fixed } from './fixed-programs.ts'
import { bytesOf, LEASE_KEY_PREFIX, leaseId, leaseKey } from './keys.ts'

/** Shorter TTLs are raised to this minimum. etcd does the same, so that a lease can outlast a leader election. */
const SECONDS_MIN = 2n
/** The longest TTL that etcd accepts. We accept it too, but internally cap the TTL at ten years (`TTL_MS_MAX`). */
const SECONDS_MAX = 9_000_000_000n

const GRANT = fixed(`if exists $lease { abort null; } put $lease $seconds ttl min($seconds * 1000, ${TTL_MS_MAX});`)
const REVOKE = fixed('if !exists $lease { abort null; } delete $lease;')
const RENEW = fixed(KEEP_ALIVE)
const LIST = fixed(`
found = [];
for lease, seconds in scan $leases after $after limit $limit { found = append(found, [lease, (expires (lease)) ?? 0]); }
return found;`)

const leaseQuery = (keys: string) =>
  fixed(`if !exists $lease { return null; } return [(expires $lease) - now(), get $lease, ${keys}];`)
const READ_LEASE = leaseQuery('[]')
const READ_LEASE_WITH_KEYS = leaseQuery('owned($lease)')
const READ_LEASE_PAGE = leaseQuery('owned($lease, $after, $limit)')

/**
 * The page size for listing leases. Pages are small enough for older Decree releases, which apply stricter limits to
 * etcd requests.
 */
const LEASES_PER_PAGE = 2_000
const KEYS_PER_PAGE = 16_384

/**
 * The maximum number of concurrent renewals on a stream. A client renews all its leases on one stream, and a busy
 * cluster commits only a few decrees per second, so renewals must be able to share a decree.
 */
const RENEWALS_MAX = 256

const LEASE_ACCESS = { managesLeases: true }

export const leases = {
  async leaseGrant(call, { ID, TTL }) {
    const seconds = TTL < SECONDS_MIN ? SECONDS_MIN : TTL
    if (seconds > SECONDS_MAX) throw leaseTooLong()
    // Generated ids have only 49 bits, so they fit in a JavaScript or JSON number. Be careful when changing the format,
    // because not all clients treat lease ids as opaque. For example, CoreDNS derives DNS TTLs from the low 32 bits.
    const id = ID === 0n ? BigInt(randomBytes(6).readUIntBE(0, 6)) + (1n << 48n) : ID
    const response = await run(call, GRANT, { lease: leaseKey(id), seconds }, LEASE_ACCESS)
    if (response.$case === 'aborted') throw leaseExists()
    return { header: headerAt(response.value.revision), ID: id, TTL: seconds, error: '' }
  },

  async leaseRevoke(call, { ID }) {
    const response = await run(call, REVOKE, { lease: leaseKey(ID) }, LEASE_ACCESS)
    if (response.$case === 'aborted') throw leaseNotFound()
    return { header: headerAt(response.value.revision) }
  },

  async leaseKeepAlive(call, requests, send) {
    const renew = async ({ ID }: { readonly ID: bigint }) => {
      const response = await run(call, RENEW, { lease: leaseKey(ID) }, LEASE_ACCESS)
      return { header: headerOf(response), ID, TTL: intOf(response.value.value) }
    }
    for await (const response of Readable.from(requests).map(renew, { concurrency: RENEWALS_MAX })) await send(response)
  },

  async leaseTimeToLive(call, { ID, keys }) {
    const lease = leaseKey(ID)
    const { response, owned } = keys ? await readLeaseWithKeys(call, lease) : await readLease(call, lease)
    const header = headerOf(response)
    const { value } = response.value
    if (isNull(value)) return { header, ID, TTL: -1n, grantedTTL: 0n, keys: [] }
    const [leftMs, granted] = listOf(value)
    const grantedTTL = intOf(granted)
    return { header, ID, TTL: secondsLeft(intOf(leftMs), grantedTTL), grantedTTL, keys: owned.map(bytesOf) }
  },

  async leaseLeases(call) {
    const found: { readonly ID: bigint; readonly expiresMs: number }[] = []
    for (let after = ''; ; ) {
      const response = await run(call, LIST, { leases: LEASE_KEY_PREFIX, after, limit: LEASES_PER_PAGE }, LEASE_ACCESS)
      const page = listOf(response.value.value).map(listOf)
      for (const [key, expiresMs] of page) {
        after = textIn(key)
        if (isLease(after)) found.push({ ID: leaseId(after), expiresMs: Number(intOf(expiresMs)) })
      }
      if (page.length === LEASES_PER_PAGE) continue
      // etcd lists the leases in the order in which they expire.
      found.sort((a, b) => a.expiresMs - b.expiresMs)
      return { header: headerOf(response), leases: found.map(({ ID }) => ({ ID })) }
    }
  },
} satisfies ServiceHandlers<typeof LeaseDefinition>

/**
 * Returns a lease's remaining time as etcd would report it. `leftMs` is the time until the lease's key expires. The
 * key's TTL is capped at `TTL_MS_MAX`, so we add any time that was granted beyond the cap.
 */
function secondsLeft(leftMs: bigint, grantedSeconds: bigint): bigint {
  const cutOffMs = grantedSeconds * 1_000n - TTL_MS_MAX
  const ms = cutOffMs > 0n ? leftMs + cutOffMs : leftMs
  // Subtract 1 ms before rounding down, to match etcd, where even a freshly renewed lease reports less than its full
  // TTL.
  return ms > 0n ? (ms - 1n) / 1_000n : 0n
}

/** Runs one of the `READ_LEASE*` programs. Returns the response and any attached keys that the program listed. */
async function readLease(call: EtcdCall, lease: string, text = READ_LEASE, parameters: Parameters = {}) {
  const response = await run(call, text, { lease, ...parameters })
  const { value } = response.value
  return { response, owned: isNull(value) ? [] : listOf(listOf(value)[2]).map(textIn) }
}

/** Reads a lease and its attached keys. Falls back to paging if the keys do not fit in one transaction. */
async function readLeaseWithKeys(call: EtcdCall, lease: string): ReturnType<typeof readLease> {
  try {
    return await readLease(call, lease, READ_LEASE_WITH_KEYS)
  } catch (error) {
    if (!isTooLarge(error)) throw error
  }
  const all: string[] = []
  const readPage = (limit: number) => readLease(call, lease, READ_LEASE_PAGE, { after: all.at(-1) ?? '', limit })
  for (let most = KEYS_PER_PAGE; ; ) {
    const [{ response, owned }, limit] = await withinLimits(most, readPage)
    for (const key of owned) all.push(key)
    if (owned.length < limit) return { response, owned: all }
    most = limit
  }
}
