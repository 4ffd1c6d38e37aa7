// The programs from the "Lock" and "Leader election" recipes in docs/recipes.md. They use ordinary keys, so that
// clients written in other languages can share the same locks.

/**
 * Builds the program that joins a lock's queue. Each queue entry is a key, and the keys sort newest first. A caller
 * therefore finds its predecessor by reading the next key. The caller with no predecessor holds the lock.
 *
 * With `hasPrefix`, the keys begin with `$prefix`. With `onlyIfFree`, the program returns null if the queue already has
 * an entry.
 */
export function lockProgram({ hasPrefix = false, onlyIfFree = false }): string {
  const queue = `queue = ${hasPrefix ? '$prefix + ' : ''}"lock/" + text($name) + "/";\n`
  return queue + (onlyIfFree ? 'if len(scan queue limit 1) > 0 { return null; }\n' : '') + ENQUEUE
}

const ENQUEUE = `put queue true;
token = revision queue;
delete queue;
place = queue + str(9223372036854775807 - token);
put place $owner ttl $ms;
return {token: token, place: place, ahead: scan queue after place limit 1};`

export const LOCK = lockProgram({})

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
