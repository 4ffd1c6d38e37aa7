import type { ObservedResult, ParameterValue, WorkloadCall } from './workload.ts'

/** Assigns sequence numbers to the start and end of each call, so that a workload can order its calls. */
export class CallSequencer {
  /** The sequence number of the latest call start or completion. */
  now = 0
  readonly #workload: string

  constructor(workload: string) {
    this.#workload = workload
  }

  /**
   * Creates a call. When the call completes, `check` receives the result and `begunAt`, the value of `this.now` when
   * the call began.
   */
  call(
    program: string,
    parameters: Readonly<Record<string, ParameterValue>>,
    check: (seen: ObservedResult, begunAt: number) => void = () => {},
  ): WorkloadCall {
    this.now += 1
    const begunAt = this.now
    const done = (seen: ObservedResult): null => {
      this.now += 1
      check(seen, begunAt)
      return null
    }
    return { workload: this.#workload, program, parameters, isByChance: true, ops: null, done }
  }
}
