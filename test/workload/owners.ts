import type { Random } from '../support/random.ts'
import { CallSequencer } from './call-sequencer.ts'
import type { ObservedResult, Workload, WorkloadCall } from './workload.ts'

/** How many of the newest owners the workload chooses from. */
const RECENT = 3
/**
 * The number of keys per owner. It is large enough that deleting an owner can take several decrees (see
 * `ExecutorOptions.ownedMax`), but small enough to create all the keys within the simulator's smallest batch.
 */
const KEYS_PER_OWNER = 4

/** What callers have observed about an owner and its keys. `seenAt` and `goneAt` are event sequence numbers. */
interface Group {
  readonly owner: string
  /** The prefix of the owned keys. */
  readonly seats: string
  /** When a call first found the owner or one of its keys. */
  seenAt: number
  /** When a call first found that the owner or one of its keys had been deleted. */
  goneAt: number
}

/**
 * Tests key ownership. When an owner key expires or is deleted, the keys attached to it must disappear atomically with
 * it. Once a call sees that one key in such a group was deleted, later calls must not find any key in the group.
 */
export function ownersWorkload(): Workload {
  const recent: Group[] = []
  const moments = new CallSequencer('owners')
  let last = 0

  const observe = (group: Group, exists: boolean, begunAt: number): void => {
    if (exists && begunAt > group.goneAt) throw new Error(`a part of ${group.owner} exists after another was deleted`)
    if (exists) group.seenAt = Math.min(group.seenAt, moments.now)
    // A key can also be missing because it has not been created yet. So count it as deleted only if the group was seen
    // before this call began.
    else if (begunAt > group.seenAt) group.goneAt = Math.min(group.goneAt, moments.now)
  }

  const create = (ms: number): WorkloadCall => {
    last += 1
    const never = Number.POSITIVE_INFINITY
    const group = { owner: `owner ${last}`, seats: `seat ${last}.`, seenAt: never, goneAt: never }
    recent.push(group)
    if (recent.length > RECENT) recent.shift()
    return moments.call(CREATE, { owner: group.owner, seats: group.seats, ms }, (_, begunAt) =>
      observe(group, true, begunAt),
    )
  }

  return {
    name: 'owners',
    setup: [],
    next(random: Random): WorkloadCall {
      const ms = random.pick([50, 300, 4_000])
      if (recent.length === 0 || random.chance(0.12)) return create(ms)
      const group = random.pick(recent)
      const { owner, seats } = group
      const existed = ({ value }: ObservedResult, begunAt: number): void => observe(group, value === true, begunAt)
      const counted = ({ value }: ObservedResult, begunAt: number): void => {
        if (value !== 0 && value !== KEYS_PER_OWNER)
          throw new Error(`${owner} has ${String(value)} of its ${KEYS_PER_OWNER} keys`)
        observe(group, value === KEYS_PER_OWNER, begunAt)
      }
      const deleted = ({ value }: ObservedResult, begunAt: number): void => {
        const [hasExisted, left] = value as readonly [boolean, number]
        if (left !== 0) throw new Error(`the program that deleted ${owner} still saw ${left} of its keys`)
        observe(group, hasExisted, begunAt)
        if (hasExisted) group.goneAt = Math.min(group.goneAt, moments.now)
      }
      if (random.chance(0.1)) return moments.call(DELETE, { owner, seats }, deleted)
      if (random.chance(0.2)) return moments.call(RENEW, { owner, ms }, existed)
      if (random.chance(0.4)) return moments.call(COUNT, { seats }, counted)
      return moments.call(
        EXISTS,
        { key: random.chance(0.3) ? owner : `${seats}${random.below(KEYS_PER_OWNER)}` },
        existed,
      )
    },
    final: [moments.call('return len(scan "owner ");', {})],
  }
}

const CREATE = `put $owner 1 ttl $ms; for i in range(0, ${KEYS_PER_OWNER}) { put ($seats + str(i)) 1 ttl $owner; }`
const DELETE = 'existed = exists $owner; delete $owner; return [existed, len(scan $seats)];'
const RENEW = 'if !exists $owner { return false; } put $owner 1 ttl $ms; return true;'
const COUNT = 'return len(scan $seats);'
const EXISTS = 'return exists $key;'
