import type { Random } from '../support/random.ts'
import { CallSequencer } from './call-sequencer.ts'
import type { ObservedResult, Workload, WorkloadCall } from './workload.ts'

/** No request may see a key more than this many ms after its expiry time. */
export const VISIBLE_MS_MAX = 1_000

/** The filler keys that make up the backlog are written in this many calls. */
const FILLS = 6
const KEYS_PER_FILL = 60

/** A key that owns the key `of KEY`. Neither is ever renewed. `expiresMs` is infinite until the write is confirmed. */
interface Code {
  readonly key: string
  expiresMs: number
}

/**
 * Lets many keys expire together, and checks that programs do not see the keys that expire after them. The leader must
 * delete expired keys slowly, and must never pause expiry.
 */
export function expiryBacklogWorkload(): Workload {
  const calls = new CallSequencer('expiry backlog')
  const codes: Code[] = []
  let fills = 0

  const inspect = (code: Code, program: string): WorkloadCall =>
    calls.call(program, { key: code.key }, ({ value }: ObservedResult) => {
      const [nowMs, isFound] = value as readonly [number, boolean]
      const lateMs = nowMs - code.expiresMs
      if (isFound && lateMs > VISIBLE_MS_MAX) throw new Error(`${code.key} was seen ${lateMs} ms after it had expired`)
    })

  return {
    name: 'expiry backlog',
    setup: [],
    next(random: Random): WorkloadCall {
      if (fills < FILLS) return calls.call(FILL, { prefix: `lease filler ${++fills}.` })
      if (codes.length > 0 && random.chance(0.6)) return inspect(random.pick(codes), random.pick(INSPECTIONS))
      const code = { key: `lease ${codes.length + 1}.`, expiresMs: Number.POSITIVE_INFINITY }
      codes.push(code)
      return calls.call(ISSUE, { key: code.key, ms: random.pick([50, 300]) }, ({ value }) => {
        code.expiresMs = Number(value)
      })
    },
    final: [calls.call('return len(scan "lease ");', {})],
  }
}

/** Writes expiring keys faster than a slow leader deletes them, for as long as the run lasts. */
export function expiryFloodWorkload(): Workload {
  const calls = new CallSequencer('expiry flood')
  let count = 0
  return {
    name: 'expiry flood',
    setup: [],
    next: () => calls.call(FLOOD, { prefix: `lease flood ${++count}.` }),
    final: [calls.call('return len(scan "lease ");', {})],
  }
}

const FLOOD = 'for n in range(10) { put ($prefix + str(n)) 1 ttl 100; }'
const FILL = `for n in range(${KEYS_PER_FILL}) { put ($prefix + str(n)) 1 ttl 100; }`
const ISSUE = 'put $key 1 ttl $ms; put ("of " + $key) 1 ttl $key; return expires $key;'
const INSPECTIONS = [
  'return [now(), exists $key];',
  'return [now(), exists ("of " + $key)];',
  'return [now(), len(scan $key) > 0];',
  'return [now(), len(scan ("of " + $key) reverse) > 0];',
  'put "attempt" now(); return [now(), len(owned($key)) > 0];',
]
