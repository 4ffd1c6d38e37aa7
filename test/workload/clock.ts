import type { Random } from '../support/random.ts'
import type { ObservedResult, Workload, WorkloadCall } from './workload.ts'

/**
 * Tests that `now()` never goes backwards between transactions, even if the nodes' clocks are wrong. Also tests that
 * `uuid()` never returns a duplicate.
 */
export function clockWorkload(): Workload {
  return {
    name: 'clock',
    setup: [],
    next: (random: Random): WorkloadCall => call(random.chance(0.4) ? CHECK_TIME : SET),
    final: [call(READ_VIOLATIONS)],
    verify([marked]) {
      const back = marked?.reads.get('clock back')
      if (back !== undefined) throw new Error(`now() went back to ${String(back)}`)
      if (marked?.reads.has('uuid twice')) throw new Error('uuid() returned a duplicate')
    },
  }
}

const SET = `t = now(); if get "clock" != null && t < get "clock" { put "clock back" t; } put "clock" t;
  u = uuid(); if exists ("uuid " + u) || u == uuid() { put "uuid twice" u; } put ("uuid " + u) t;`
const CHECK_TIME = 'if get "clock" != null && now() < get "clock" { return "back"; }'
const READ_VIOLATIONS = 'get "clock back"; get "uuid twice";'

function call(program: string): WorkloadCall {
  const done = ({ value }: ObservedResult): null => {
    if (value === 'back') throw new Error('now() in a read returned a time earlier than one already stored')
    return null
  }
  return { workload: 'clock', program, parameters: {}, isByChance: program !== READ_VIOLATIONS, ops: null, done }
}
