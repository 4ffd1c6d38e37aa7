import { isLease } from './etcd-leases.ts'

// The programs that renew and release locks, elections and etcd leases. Clients and nodes recognize these programs by
// their exact text, and keep them from waiting behind other work. The texts are therefore part of the protocol: after a
// change, other releases would treat the programs as ordinary work.

/**
 * Renews the caller's queue entry, `$place`, and looks up the entry ahead of it. If there is no such entry, the caller
 * holds the lock. The program returns null if `$place` has already expired.
 */
export const RENEW = `if !exists $place { return null; }
put $place get $place ttl $ms;
return scan (slice($place, 0, -19)) after $place limit 1;`

export const UNLOCK = `held = exists $place;
delete $place;
return held;`

/** Like `RENEW`, but also publishes a value under the key `$leader` if the caller is first in the queue. */
export const LEAD = `if !exists $place { return null; }
put $place get $place ttl $ms;
ahead = scan (slice($place, 0, -19)) after $place limit 1;
if len(ahead) == 0 {
  token = 9223372036854775807 - int(slice($place, -19));
  put $leader {value: $value, token: token} ttl $ms;
}
return ahead;`

export const RESIGN = `token = 9223372036854775807 - int(slice($place, -19));
leader = get $leader;
if leader != null && leader.token == token { delete $leader; }
delete $place;`

/** Renews an etcd lease for up to ten years, and returns the lease's TTL in seconds. Returns 0 if it has expired. */
export const KEEP_ALIVE = `
seconds = get $lease ?? 0;
if seconds > 0 { put $lease seconds ttl min(seconds * 1000, 315576000000); }
return seconds;`

/**
 * Returns whether a call renews or releases a lock, an election or a lease. Returns undefined for any other call,
 * including one that applies the programs above to other keys. `parameter` returns the value of a parameter.
 */
export function upkeepOf(text: string, parameter: (name: string) => unknown): 'renewal' | 'release' | undefined {
  if (text === KEEP_ALIVE) return isLease(keyIn(parameter('lease'))) ? 'renewal' : undefined
  const isRenewal = text === RENEW || text === LEAD
  if (!isRenewal && text !== UNLOCK && text !== RESIGN) return undefined
  const place = keyIn(parameter('place'))
  if (!place.includes('lock/"') || !/"\/\d{19}$/.test(place)) return undefined
  if ((text === LEAD || text === RESIGN) && !keyIn(parameter('leader')).includes('leader/')) return undefined
  return isRenewal ? 'renewal' : 'release'
}

function keyIn(value: unknown): string {
  return typeof value === 'string' ? value : ''
}
