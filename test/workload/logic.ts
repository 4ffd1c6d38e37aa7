import type { MicroOperation } from '../check/event.ts'
import type { Random } from '../support/random.ts'
import { readRegister } from './register.ts'
import type { Workload, WorkloadCall } from './workload.ts'

const KEYS = 3

/**
 * Performs conditional writes that use `||` and `&&`. Each call's effect is known in advance, so any other result
 * reveals an interpreter bug.
 */
export function logicWorkload(): Workload {
  let last = 0
  return {
    name: 'logic',
    setup: [],
    next(random: Random): WorkloadCall {
      const key = `logic${random.below(KEYS)}`
      if (random.chance(0.3)) return readRegister('logic', key)
      last += 1
      const left = random.chance(0.5)
      const right = random.chance(0.5)
      const isEither = random.chance(0.5)
      const writes = isEither ? left || right : left && right
      const program = isEither ? EITHER : BOTH
      const ops: readonly MicroOperation[] = writes ? [['w', key, last]] : []
      const parameters = { key, value: last, one: 1, left: left ? 1 : 2, right: right ? 1 : 2 }
      return { workload: 'logic', program, parameters, ops, done: () => ops }
    },
    final: Array.from({ length: KEYS }, (_, n) => readRegister('logic', `logic${n}`)),
  }
}

const EITHER = 'if $left == $one || $right == $one { put $key $value; }'
const BOTH = 'if $left == $one && $right == $one { put $key $value; }'
