import { status } from '@grpc/grpc-js'
import type { KeyValue } from '../../../proto/gen/etcd.ts'
import type { ElectionDefinition, LeaderKey } from '../../../proto/gen/etcd-election.ts'
import type { LockDefinition } from '../../../proto/gen/etcd-lock.ts'
import type { Parameters } from '../../program/program.ts'
import { listOf, readsOf } from '../../program/requests.ts'
import type { Watching } from '../../watch/watching.ts'
import { isNull } from '../../wire/parts.ts'
import {
  type EtcdCall,
  headerAt,
  headerNow,
  headerOf,
  run,
  type Send,
  type ServiceHandlers,
  withSession,
} from './call.ts'
import { foundEntry, intOf, keyValue, textIn } from './entries.ts'
import { type EtcdError, leaseNotFound, noLeader, noLeaderKey, notLeader, sessionExpired } from './errors.ts'
import { type FixedProgram, fixed } from './fixed-programs.ts'
import { bytesOf, keyOf, leaseKey, storedValue, textOf } from './keys.ts'
import { leases } from './leases.ts'

// etcd's lock and election services, both implemented as queues. A client joins a queue by creating a key whose prefix
// is the name of the lock or election. The client with the oldest key is the lock holder or the leader.
//
// etcd's Go client bypasses these services, and joins the same queues by creating its keys directly.

const DEFAULT_LEASE_SECONDS = 60n

const ENTER = fixed(`
if !exists $lease { abort null; }
if !exists $key { put $key $value ttl $lease; }
else if get $key != $value { put $key $value ttl keep; }
return entry($key).created;`)

/** The number of queue keys per page. A page must be small enough for one program to read within the cost limit. */
const PAGE_KEYS = 1_000

/**
 * Code shared by the two programs below, which each search one page of a queue. `FIRST` finds the oldest key on the
 * page. `PREDECESSOR` finds the newest key that is older than the caller's key.
 *
 * Both return `[last, best]`. `last` is the key to resume after, or null on the final page. `best` is the matching
 * `[key, entry]` pair, or null.
 */
const PAGE = `page = scan $queue after $after limit ${PAGE_KEYS};
last = null;
if len(page) == ${PAGE_KEYS} { last = page[${PAGE_KEYS - 1}][0]; }
best = null;`

const FIRST = fixed(`${PAGE}
for key, value in page {
  e = entry(key);
  if best == null || e.created < best[1].created { best = [key, e]; }
}
if best != null { get (best[0]); best[1].value = null; }
return [last, best];`)

const PREDECESSOR = fixed(`own = entry($key) ?? {};
if own.created != $created { abort null; }
${PAGE}
for key, value in page {
  e = entry(key);
  if e.created < $created && (best == null || e.created > best[1].created) { best = [key, e]; }
}
if best != null { best[1].value = ""; }
return [last, best];`)

const UNLOCK = fixed('delete $key;')
const CREATED = fixed('e = entry($key) ?? {}; return e.created ?? 0;')
const LEAVE = fixed('e = entry($key) ?? {}; if e.created == $created { delete $key; }')
const PROCLAIM = fixed(`
e = entry($key) ?? {};
if e.created != $created { abort null; }
lease = $lease;
if lease == null { put $key $value ttl keep; }
else if exists lease { put $key $value ttl lease; }
else { abort lease; }`)

export const locks = {
  async lock(call, { name, lease }) {
    const { header, key } = await enqueueAndWait(call, name, lease, Buffer.alloc(0), sessionExpired)
    return { header, key }
  },

  async unlock(call, { key }) {
    return { header: headerOf(await run(call, UNLOCK, { key: keyOf(key) })) }
  },
} satisfies ServiceHandlers<typeof LockDefinition>

export const election = {
  async campaign(call, { name, lease, value }) {
    const { header, ...leader } = await enqueueAndWait(call, name, lease, value, notLeader)
    return { header, leader: { name, ...leader } }
  },

  async proclaim(call, { leader, value }) {
    const lease = leader?.lease ? leaseKey(leader.lease) : null
    const response = await run(call, PROCLAIM, { ...leaderParameters(leader), lease, value: storedValue(value) })
    if (response.$case === 'aborted') throw isNull(response.value.value) ? notLeader() : leaseNotFound(status.UNKNOWN)
    return { header: headerOf(response) }
  },

  async resign(call, { leader }) {
    return { header: headerOf(await run(call, LEAVE, leaderParameters(leader))) }
  },

  async leader(call, { name }) {
    const { header, first } = await findHead(call, queueOf(name))
    if (first === undefined) throw noLeader()
    return { header, kv: first }
  },

  /** Streams the election's leader to the client, with an update whenever the leader or its value changes. */
  async observe(call, requests, send) {
    for await (const { name } of requests) {
      const queue = queueOf(name)
      let reported = 0n
      const report = async (kv: KeyValue, header = headerAt(Number(kv.modRevision))): Promise<void> => {
        if (kv.modRevision === reported) return
        reported = kv.modRevision
        await send({ header, kv })
      }
      for (;;) {
        const since = (await headerNow(call)).revision
        const { header, first } = await findHead(call, queue)
        if (first === undefined) await waitForChange(call, queue, since)
        else {
          await report(first, header)
          await followLeader(call, first, since, report)
        }
      }
    }
  },
} satisfies ServiceHandlers<typeof ElectionDefinition>

/**
 * Adds the caller's key to a queue, and waits until that key is at the head. Rejects with `lost()` if the key is
 * deleted in the meantime.
 */
async function enqueueAndWait(call: EtcdCall, name: Buffer, given: bigint, value: Buffer, lost: () => EtcdError) {
  const lease = given || (await leases.leaseGrant(call, { ID: 0n, TTL: DEFAULT_LEASE_SECONDS })).ID
  const queue = queueOf(name)
  const key = `${queue}${lease.toString(16)}`
  const entered = await run(call, ENTER, { key, lease: leaseKey(lease), value: storedValue(value) })
  if (entered.$case === 'aborted') throw leaseNotFound(status.UNKNOWN)
  const rev = intOf(entered.value.value)
  try {
    // Each client watches only its predecessor in the queue, so releasing a lock wakes only one waiter.
    for (;;) {
      const { header, found, since } = await search(call, PREDECESSOR, { queue, key, created: rev }, lost)
      const predecessor = found.at(-1)
      if (predecessor === undefined) return { header, key: bytesOf(key), rev, lease }
      await waitForChange(call, textOf(predecessor.key), since)
    }
  } catch (error) {
    // Leave the queue, because the caller is no longer waiting.
    await run({ ...call, signal: new AbortController().signal }, LEAVE, { key, created: rev })
    throw error
  }
}

/** Finds the head of a queue and returns it as `first`, which is undefined if the queue is empty. */
async function findHead(call: EtcdCall, queue: string) {
  for (;;) {
    const { header, found, since } = await search(call, FIRST, { queue }, noLeader)
    const [first] = found
    if (first === undefined || header.revision === since) return { header, first }
    // The store changed while we were paging, so we may have missed new keys. But new keys join the back of the queue.
    // If `first` existed before the search and still exists, it must be the head.
    const { value } = await run(call, CREATED, { key: textOf(first.key) })
    if (first.createRevision <= since && intOf(value.value) === first.createRevision) return { header, first }
  }
}

/**
 * Searches a whole queue by running `program` (`FIRST` or `PREDECESSOR`) on each page. Rejects with `aborted()` if the
 * program aborts. The result contains:
 *
 * - `found`: the best match from each page, oldest first.
 * - `since`: the revision at which the first page was read.
 * - `header`: an etcd response header with the revision at which the last page was read.
 */
async function search(call: EtcdCall, program: FixedProgram, parameters: Parameters, aborted: () => EtcdError) {
  const found: KeyValue[] = []
  let since: bigint | undefined
  for (let after: string | null = null; ; ) {
    const response = await run(call, program, { ...parameters, after }, { reads: true })
    if (response.$case === 'aborted') throw aborted()
    const header = headerOf(response)
    since ??= header.revision
    const [last, best] = listOf(response.value.value)
    const [key, entry] = isNull(best) ? [] : listOf(best)
    const kv = key === undefined ? undefined : foundEntry(textIn(key), entry, readsOf(response))
    if (kv !== undefined) found.push(kv)
    if (isNull(last)) return { header, since, found: found.sort((a, b) => Number(a.createRevision - b.createRevision)) }
    after = textIn(last)
  }
}

/** Waits until any key under `prefix` changes at a revision later than `revision`. */
function waitForChange(call: EtcdCall, prefix: string, revision: bigint): Promise<void> {
  return withWatch(call, prefix, revision, (watching) => watching.next())
}

/**
 * Reports each update to the election leader's key until that key is deleted. Also returns if the watch ends or is
 * reset, because we might have missed the deletion. The caller must then look up the leader again.
 */
function followLeader(call: EtcdCall, leader: KeyValue, since: bigint, report: Send<KeyValue>): Promise<void> {
  const key = textOf(leader.key)
  return withWatch(call, key, since, async (watching) => {
    for (let batch = await watching.next(); batch?.reset === false; batch = await watching.next()) {
      const change = batch.changes.find((each) => each.key === key && each.revision > leader.modRevision)
      if (change === undefined) continue
      const kv = change.value && keyValue(key, change)
      if (kv?.createRevision !== leader.createRevision) return
      await report(kv)
    }
  })
}

function withWatch(
  call: EtcdCall,
  prefix: string,
  revision: bigint,
  use: (watching: Watching) => Promise<unknown>,
): Promise<void> {
  const { signal } = call
  return withSession({ ...call, timeoutMs: Number.POSITIVE_INFINITY }, async ({ watches }) => {
    // We need every change, but by default a watch may merge changes to the same key. Asking for previous values makes
    // the node replay each change from its history.
    const start = { after: Promise.resolve(Number(revision)), deliversEmptyFirstBatch: false, previous: true, signal }
    const watching = watches.begin(prefix, start)
    await use(watching).finally(() => watching.end())
    signal.throwIfAborted()
  })
}

function queueOf(name: Buffer): string {
  return keyOf(Buffer.concat([name, Buffer.from('/')]))
}

function leaderParameters(leader: LeaderKey | undefined) {
  if (leader === undefined) throw noLeaderKey()
  return { key: keyOf(leader.key), created: leader.rev }
}
