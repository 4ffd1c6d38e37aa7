import { checkOptions } from '../arguments.ts'
import { withCallerStack } from '../caller-stack.ts'
import { DecreeError } from '../errors.ts'
import type { Input, Value } from '../value.ts'
import type { WatchOptions } from '../watch/options.ts'
import { hold, type Lock } from './lock.ts'
import { checkName, type LockOptions, prefixOf, resolveLockOptions } from './options.ts'
import { enqueueAndWait, type LockStore, valueIn } from './place.ts'

/** The leader of an election. */
export interface Leader<T = Value> {
  /** The value that the leader passed to `elect`. */
  readonly value: T
  /** The leader's fencing token, which is higher than that of every earlier leader. */
  readonly token: bigint
}

/** Options of `Database.leader`. `prefix` must match the one that the candidates use. */
export type LeaderOptions = Pick<WatchOptions, 'signal'> & Pick<LockOptions, 'prefix'>

/**
 * Waits until the caller becomes the leader. Candidates are elected in order of arrival. An election is implemented as
 * a lock named `leader/NAME`. The lock holder publishes its value under the key `<prefix>leader/NAME`.
 */
export async function elect(store: LockStore, name: string, value: Input, options?: LockOptions): Promise<Lock> {
  const terms = resolveLockOptions(name, options)
  const candidacy = { leader: terms.prefix + keyOf(name), value }
  const place = await enqueueAndWait(store, keyOf(name), terms, { candidacy })
  return hold(`the election ${JSON.stringify(name)}`, terms.ttlMs, place)
}

/** Yields the current leader, and yields again whenever the leader changes. Null means that there is no leader. */
export async function* leaders(
  store: LockStore,
  name: string,
  options: LeaderOptions = {},
): AsyncGenerator<Leader | null, void, undefined> {
  checkName(name)
  checkOptions(options, { signal: true, prefix: true })
  const leader = prefixOf(options) + keyOf(name)
  const { signal } = options
  const waiting = { timeoutMs: Number.POSITIVE_INFINITY, signal }
  const found = await withCallerStack(store.run('return get $leader;', { leader }, waiting))
  let current = leaderOf(leader, found.value)
  yield current
  const after = found.status === 'committed' ? found.revision : undefined
  for await (const batch of store.watch(leader, { after, signal })) {
    // Look only at this election's key. The watch matches by prefix, so the batch may include other elections' keys.
    const stored = valueIn(batch, leader)
    if (stored === undefined) continue
    const next = leaderOf(leader, stored)
    // Skip renewals, which rewrite the key without changing the leader.
    if (next?.token === current?.token) continue
    current = next
    yield current
  }
}

function keyOf(name: string): string {
  return `leader/${name}`
}

function leaderOf(key: string, stored: Value): Leader | null {
  if (stored === null) return null
  const { value, token } = stored as { readonly value?: Value; readonly token?: unknown }
  if (value !== undefined && typeof token === 'number') return { value, token: BigInt(token) }
  throw new DecreeError('type_error', `the key ${JSON.stringify(key)} has a value that was not written by an election`)
}
