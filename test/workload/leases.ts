import type { Random } from '../support/random.ts'
import { CallSequencer } from './call-sequencer.ts'
import type { ObservedResult, Workload, WorkloadCall } from './workload.ts'

/** The number of keys in use at a time. Calls operate only on the newest keys. */
const RECENT = 6

/** What callers have observed about an expiring key. `seenAt` and `goneAt` are logical times from `CallSequencer`. */
interface Lease {
  readonly key: string
  /** The lease's time to live. It is constant, so that a renewal never shortens the lease. */
  readonly ms: number
  /** The latest acknowledged expiry time. */
  expiresMs: number
  /** When a caller first observed that the key existed. */
  seenAt: number
  /** When a caller first observed that the key had expired. */
  goneAt: number
}

/**
 * Tests key expiry. Each lease is a key that is written once with a short TTL and then renewed for a while. A lease
 * must not expire early, and must not reappear after a caller has found it missing. If `hasOwned` is set, each lease
 * owns another key, and the two must disappear together.
 */
export function leasesWorkload(hasOwned = true): Workload {
  const recent: Lease[] = []
  const moments = new CallSequencer('leases')
  let last = 0

  const take = (ms: number): Lease => {
    last += 1
    // The key is also used as a scan prefix. Without the dot, `lease 1` would match `lease 10`.
    const lease = {
      key: `lease ${last}.`,
      ms,
      expiresMs: 0,
      seenAt: Number.POSITIVE_INFINITY,
      goneAt: Number.POSITIVE_INFINITY,
    }
    recent.push(lease)
    if (recent.length > RECENT) recent.shift()
    return lease
  }
  const observe = (lease: Lease, expiresMs: number, begunAt: number): void => {
    if (begunAt > lease.goneAt) throw new Error(`${lease.key} reappeared after it had expired`)
    lease.expiresMs = Math.max(lease.expiresMs, expiresMs)
    lease.seenAt = Math.min(lease.seenAt, moments.now)
  }
  const missed = (lease: Lease, nowMs: number, begunAt: number): void => {
    // If this call began before any caller saw the key, the key might not have existed yet.
    if (begunAt < lease.seenAt) return
    if (nowMs < lease.expiresMs) throw new Error(`${lease.key} was gone ${lease.expiresMs - nowMs} ms too early`)
    lease.goneAt = Math.min(lease.goneAt, moments.now)
  }

  return {
    name: 'leases',
    setup: [],
    next(random: Random): WorkloadCall {
      if (recent.length === 0 || random.chance(0.2)) {
        const lease = take(random.pick([50, 300, 1_500, 4_000]))
        const taken = ({ value }: ObservedResult, begunAt: number): void => observe(lease, Number(value), begunAt)
        return moments.call(hasOwned ? TAKE_BOTH : TAKE, { key: lease.key, ms: lease.ms }, taken)
      }
      const lease = random.pick(recent)
      const { key, ms } = lease
      const check = ({ value }: ObservedResult, begunAt: number): void => {
        const [expiresMs, nowMs, isFound, isOwned] = value as readonly [number | null, number, boolean, boolean]
        if (isFound !== (expiresMs !== null)) throw new Error(`a scan and expires do not agree on ${key}`)
        if (hasOwned && isOwned !== isFound) throw new Error(`only one of ${key} and its owned key exists`)
        if (expiresMs === null) missed(lease, nowMs, begunAt)
        else observe(lease, expiresMs, begunAt)
      }
      return random.chance(0.4) ? moments.call(RENEW, { key, ms }, check) : moments.call(INSPECT, { key }, check)
    },
    final: [moments.call(COUNT_LEASES, {}, () => undefined)],
  }
}

const TAKE = 'put $key now() ttl $ms; return expires $key;'
const TAKE_BOTH = 'put $key now() ttl $ms; put ("of " + $key) 1 ttl $key; return expires $key;'
const COUNT_LEASES = 'return len(scan "lease ");'
const INSPECT = 'return [expires $key, now(), len(scan $key limit 1) == 1 && exists $key, exists ("of " + $key)];'
const RENEW = `if !exists $key { return [null, now(), len(scan $key limit 1) == 1, exists ("of " + $key)]; }
  put $key get $key ttl $ms; return [expires $key, now(), true, exists ("of " + $key)];`
