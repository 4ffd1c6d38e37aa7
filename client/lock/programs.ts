// The programs of locks and elections. They use ordinary keys, so that clients written in other languages can share
// the same locks; see docs/other-languages.md#take-a-lock.

export { LEAD, RENEW, RESIGN, UNLOCK } from '../../proto/wire/upkeep.ts'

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
