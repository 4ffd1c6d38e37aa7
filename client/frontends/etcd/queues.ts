import { status } from '@grpc/grpc-js'
import type { ElectionDefinition, LeaderKey } from '../../../proto/gen/etcd-election.ts'
import type { LockDefinition } from '../../../proto/gen/etcd-lock.ts'
import { listOf, readsOf } from '../../program/requests.ts'
import { isNull } from '../../wire/parts.ts'
import { type Call, headerOf, run, type Serving, withSession } from './call.ts'
import { foundEntry, intOf, textIn } from './entries.ts'
import { leaseNotFound, noLeader, noLeaderKey, notLeader } from './errors.ts'
import { bytesOf, keyOf, leaseKey, storedValue, textOf } from './keys.ts'
import { leases } from './leases.ts'

// Locks and elections are queues: each client has a key below the name, and the key that was created first is at the head. Go
// clients make the same keys themselves.

const SECONDS = 60n

const ENTER = `
if !exists $lease { abort null; }
if !exists $key { put $key $value ttl $lease; }
else if get $key != $value { put $key $value ttl keep; }
return entry($key).created;`

const FIRST = `
first = null;
for key, value in scan $queue {
  e = entry(key);
  if first == null || e.created < first[1].created { first = [key, e]; }
}
if first != null { get (first[0]); first[1].value = null; }
return first;`

const LEAVE = 'e = entry($key) ?? {}; if e.created == $created { delete $key; }'
const PROCLAIM = 'e = entry($key) ?? {}; if e.created != $created { abort null; } put $key $value ttl keep;'

export const locks = {
  async lock(call, { name, lease }) {
    const { header, key } = await lead(call, name, lease, Buffer.alloc(0))
    return { header, key }
  },

  async unlock(call, { key }) {
    return { header: headerOf(await run(call, 'delete $key;', { key: keyOf(key) })) }
  },
} satisfies Serving<typeof LockDefinition>

export const election = {
  async campaign(call, { name, lease, value }) {
    const { header, ...leader } = await lead(call, name, lease, value)
    return { header, leader: { name, ...leader } }
  },

  async proclaim(call, { leader, value }) {
    const answer = await run(call, PROCLAIM, { ...placeOf(leader), value: storedValue(value) })
    if (answer.$case === 'aborted') throw notLeader()
    return { header: headerOf(answer) }
  },

  async resign(call, { leader }) {
    return { header: headerOf(await run(call, LEAVE, placeOf(leader))) }
  },

  async leader(call, { name }) {
    const { header, first } = await firstIn(call, queueOf(name))
    if (first === undefined) throw noLeader()
    return { header, kv: first }
  },

  /** Tells of each leader, and of each value that one proclaims. */
  async observe(call, requests, send) {
    for await (const { name } of requests) {
      let told = 0n
      await follow(call, queueOf(name), async ({ header, first }) => {
        if (first !== undefined && first.modRevision !== told) await send({ header, kv: first })
        told = first?.modRevision ?? 0n
        return false
      })
    }
  },
} satisfies Serving<typeof ElectionDefinition>

/** Takes a place in a queue, and resolves when it is at the head. */
async function lead(call: Call, name: Buffer, given: bigint, value: Buffer) {
  const lease = given || (await leases.leaseGrant(call, { ID: 0n, TTL: SECONDS })).ID
  const queue = queueOf(name)
  const key = `${queue}${lease.toString(16)}`
  const entered = await run(call, ENTER, { key, lease: leaseKey(lease), value: storedValue(value) })
  if (entered.$case === 'aborted') throw leaseNotFound(status.UNKNOWN)
  const rev = intOf(entered.value.value)
  try {
    const header = await follow(call, queue, async ({ header, first }) => first?.createRevision === rev && header)
    return { header, key: bytesOf(key), rev, lease }
  } catch (error) {
    // Nobody would use the place.
    await run({ ...call, signal: new AbortController().signal }, LEAVE, { key, created: rev })
    throw error
  }
}

type Head = Awaited<ReturnType<typeof firstIn>>

/** The head of a queue. `first` is undefined if the queue is empty. */
async function firstIn(call: Call, queue: string) {
  const answer = await run(call, FIRST, { queue }, { reads: true })
  const { value } = answer.value
  const header = headerOf(answer)
  if (isNull(value)) return { header, first: undefined }
  const [key, entry] = listOf(value)
  return { header, first: foundEntry(textIn(key), entry, readsOf(answer)) }
}

/** Looks at the head of a queue whenever it may have changed, until `look` returns something. */
function follow<T>(call: Call, queue: string, look: (head: Head) => Promise<T | false>): Promise<T> {
  const patient = { ...call, timeoutMs: Number.POSITIVE_INFINITY }
  return withSession(patient, async ({ watches }) => {
    const { signal } = call
    // What changes after the first look must be told.
    const after = Promise.resolve(await watches.now(signal))
    const watching = watches.begin(queue, { after, showsFirst: false, signal })
    try {
      for (;;) {
        const found = await look(await firstIn(call, queue))
        if (found !== false) return found
        await watching.next()
        signal.throwIfAborted()
      }
    } finally {
      watching.end()
    }
  })
}

function queueOf(name: Buffer): string {
  return `${textOf(name)}/`
}

function placeOf(leader: LeaderKey | undefined) {
  if (leader === undefined) throw noLeaderKey()
  return { key: keyOf(leader.key), created: leader.rev }
}
