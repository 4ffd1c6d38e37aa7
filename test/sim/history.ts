import type { Response } from '../../node/exec/index.ts'
import type { Event } from '../check/event.ts'
import { toJson } from '../check/replay/values.ts'
import type { ObservedResult, WorkloadCall } from '../workload/workload.ts'
import type { Decrees } from './decrees.ts'
import type { EventLog } from './event-log.ts'
import { Failure } from './failure.ts'
import type { Schedule } from './schedule.ts'

/** Records client calls and their results in chronological order. */
export class History {
  readonly events: Event[] = []
  readonly #schedule: Schedule
  readonly #log: EventLog
  readonly #unknown = new Map<string, { readonly session: string; readonly number: number }>()
  committed = 0

  constructor(schedule: Schedule, log: EventLog) {
    this.#schedule = schedule
    this.#log = log
  }

  invoke(process: string, { workload, program, parameters, ops, isByChance = false }: WorkloadCall): void {
    const attempted = ops === null ? {} : { ops }
    const asked = isByChance ? {} : { program, parameters }
    this.#add({ process, type: 'invoke', workload, ...asked, ...attempted })
  }

  ok(process: string, call: WorkloadCall, response: Extract<Response, { type: 'committed' }>): void {
    this.committed += 1
    const { revision, complete } = response
    // An incomplete response means that the result was too large for the cluster to keep for retries. The client learns
    // only that the transaction committed.
    if (!complete) return this.#add({ process, type: 'ok', status: 'committed', revision })
    const reads = new Map([...response.reads].map(([key, value]) => [key, toJson(value)]))
    const value = toJson(response.value)
    const ops = completedOps(call, { reads, value })
    this.#add({
      process,
      type: 'ok',
      status: 'committed',
      revision,
      value,
      reads: Object.fromEntries(reads),
      ...(ops === null ? {} : { ops }),
    })
  }

  aborted(process: string, response: Extract<Response, { type: 'aborted' }>): void {
    const reads = Object.fromEntries([...response.reads].map(([key, value]) => [key, toJson(value)]))
    this.#add({ process, type: 'ok', status: 'aborted', value: toJson(response.value), reads })
  }

  fail(process: string, code: string): void {
    this.#add({ process, type: 'fail', code })
  }

  /** Records that the client has abandoned an operation without learning its outcome. */
  abandon(process: string, session: string, number: number): void {
    this.#unknown.set(process, { session, number })
  }

  /**
   * Fills in the outcomes that clients never learned, by looking them up in the chosen decrees. Call this at the end of
   * a run. If a request has no recorded result, either it was read-only or it never ran.
   */
  resolveOutcomes(decrees: Decrees): void {
    for (const [process, { session, number }] of this.#unknown) {
      const result = decrees.resultOf(session, number)
      if (result === undefined) continue
      if (result?.type === 'committed') {
        this.#add({ process, type: 'ok', status: 'committed', revision: result.revision })
      } else this.#add({ process, type: 'fail', code: result?.type ?? 'never executed' })
    }
  }

  /** Whether the process's last operation has a known outcome. */
  isKnown(process: string): boolean {
    return !this.#unknown.has(process)
  }

  #add(event: Event): void {
    this.events.push({ time: this.#schedule.now, ...event })
    this.#log.add(this.#schedule.now, `line ${this.events.length}: ${JSON.stringify(event)}`)
  }
}

function completedOps(call: WorkloadCall, seen: ObservedResult): ReturnType<WorkloadCall['done']> {
  try {
    return call.done(seen)
  } catch (thrown) {
    throw new Failure('client', `${call.workload}: ${thrown instanceof Error ? thrown.message : String(thrown)}`)
  }
}
