import { LOCK, RENEW, UNLOCK } from '../../client/lock/programs.ts'
import type { Random } from '../support/random.ts'
import { CallSequencer } from './call-sequencer.ts'
import type { Workload, WorkloadCall } from './workload.ts'

/** The maximum number of active callers. When one more joins, the oldest stops making calls. */
const RECENT = 6

/** A caller that has joined the lock's wait queue. */
interface Caller {
  readonly place: string
  readonly token: number
  isFirst: boolean
}

/** A caller that was seen to hold the lock. */
interface Holder {
  readonly token: number
  /** The logical time (`CallSequencer.now`) at which a response showed that the caller held the lock. */
  readonly seenAt: number
}

/**
 * A workload in which callers compete for one lock and write to the store while holding it. A caller that loses the
 * lock keeps trying to write, like a process that resumes after a long pause.
 *
 * The workload checks that fencing tokens never decrease from one lock holder to the next, or from one write to the
 * next.
 */
export function locksWorkload(): Workload {
  const recent: Caller[] = []
  const holders: Holder[] = []
  const moments = new CallSequencer('locks')

  const observe = (caller: Caller, ahead: unknown, begunAt: number): void => {
    if (!Array.isArray(ahead) || ahead.length > 0) return
    const { token } = caller
    const later = holders.find((holder) => holder.token > token && holder.seenAt < begunAt)
    if (later !== undefined) throw new Error(`the lock had token ${later.token}, and then ${token} again`)
    caller.isFirst = true
    holders.push({ token, seenAt: moments.now })
  }

  return {
    name: 'locks',
    setup: [],
    next(random: Random): WorkloadCall {
      const ms = random.pick([50, 300, 1_500])
      if (recent.length === 0 || random.chance(0.2)) {
        return moments.call(LOCK, { name: 'report', owner: 'somebody', ms }, ({ value }, begunAt) => {
          const { place, token, ahead } = value as { readonly place: string; readonly token: number; ahead: unknown }
          const caller = { place, token, isFirst: false }
          recent.push(caller)
          if (recent.length > RECENT) recent.shift()
          observe(caller, ahead, begunAt)
        })
      }
      const caller = random.pick(recent)
      const { place, token, isFirst } = caller
      if (isFirst && random.chance(0.4)) return moments.call(WRITE, { place, token })
      if (random.chance(0.1)) return moments.call(UNLOCK, { place })
      return moments.call(RENEW, { place, ms }, ({ value }, begunAt) => observe(caller, value, begunAt))
    },
    final: [moments.call(READ_VIOLATIONS, {})],
    verify([marked]) {
      const late = marked?.reads.get('written late')
      if (late !== undefined) throw new Error(`the holder ${String(late)} of a lock wrote after a later one`)
    },
  }
}

const WRITE = `if !exists $place { abort "the lock was lost"; }
if (get "last writer" ?? 0) > $token { put "written late" $token; }
put "last writer" $token;`
const READ_VIOLATIONS = 'get "written late";'
