import type { JudgeOptions } from '../check/judge.ts'
import { appendWorkload } from '../workload/append.ts'
import { clockWorkload } from '../workload/clock.ts'
import { counterWorkload } from '../workload/counter.ts'
import { bankWorkload, skewWorkload } from '../workload/invariants.ts'
import { leasesWorkload } from '../workload/leases.ts'
import { registerWorkload } from '../workload/register.ts'

/** Creates the workloads that a store in a database supports. */
export function databaseWorkloads() {
  return [
    appendWorkload(),
    registerWorkload(),
    bankWorkload(),
    counterWorkload(),
    skewWorkload(),
    clockWorkload(),
    leasesWorkload(false),
  ]
}

/**
 * Omits the replay checker, because it assumes that programs ran in revision order. In a database, that holds only for
 * programs that write the same key.
 */
export const CHECKERS: JudgeOptions = { checkers: ['append', 'register', 'end'] }
