import type { MicroOperation } from '../check/event.ts'
import type { Random } from '../support/random.ts'
import type { ObservedResult, Workload, WorkloadCall } from './workload.ts'

const KEYS = 5

/** Performs reads, writes and compare-and-set operations on a few registers. */
export function registerWorkload(): Workload {
  let last = 0
  // Recently written values. A compare-and-set picks its expected value from these, so that it sometimes succeeds.
  const recent: number[] = [0]
  return {
    name: 'register',
    setup: [],
    next(random: Random): WorkloadCall {
      const key = `register${random.below(KEYS)}`
      const kind = random.fraction()
      if (kind < 0.35) return readRegister('register', key)
      last += 1
      const value = last
      const expected = random.pick(recent)
      recent.push(value)
      if (recent.length > 6) recent.shift()
      return kind < 0.65 ? writeCall(key, value) : compareCall(key, expected, value)
    },
    final: Array.from({ length: KEYS }, (_, n) => readRegister('register', `register${n}`)),
  }
}

/** Reads one register. */
export function readRegister(workload: string, key: string): WorkloadCall {
  return {
    workload,
    program: 'get $key;',
    parameters: { key },
    ops: [['r', key, null]],
    done: ({ reads }: ObservedResult): readonly MicroOperation[] => [['r', key, reads.get(key) ?? null]],
  }
}

function writeCall(key: string, value: number): WorkloadCall {
  const ops: readonly MicroOperation[] = [['w', key, value]]
  return { workload: 'register', program: 'put $key $value;', parameters: { key, value }, ops, done: () => ops }
}

function compareCall(key: string, expected: number, value: number): WorkloadCall {
  return {
    workload: 'register',
    program: 'if get $key == $expected { put $key $value; }',
    parameters: { key, expected, value },
    ops: [['cas', key, [expected, value]]],
    done: ({ reads }: ObservedResult): readonly MicroOperation[] => [
      ['cas', key, [expected, value], (reads.get(key) ?? null) === expected],
    ],
  }
}
