import { closeSync, mkdirSync, openSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import { type Database, DecreeError, type ErrorCode, type Result, type Value } from '../../../client/index.ts'
import type { EndEvent, Event, Replica } from '../../check/event.ts'
import { isObject, type Json } from '../../check/json.ts'
import { clockMs } from '../../support/clock.ts'
import type { ObservedResult, WorkloadCall } from '../../workload/index.ts'

/** The outcome of a call, as observed by the client. */
export type CallOutcome =
  | { readonly type: 'committed'; readonly seen: ObservedResult | null }
  /** The call had no effect. */
  | { readonly type: 'refused' }
  | { readonly type: 'unknown' }

/** How far a call may overrun its deadline, in ms. Some slack is needed because this process may be busy. */
const LATE_MS_MAX = 10_000

/** Error codes that injected faults should never cause. They indicate a bug in the cluster or in the client. */
const UNEXPECTED_CODES: readonly ErrorCode[] = [
  'internal',
  'protocol_error',
  'version_mismatch',
  'settled',
  'session_expired',
]

/**
 * A statement that writes a unique marker key. The recorder prepends it to every program that contains a `put`. At the
 * end of the run, the markers on disk show which calls took effect, and at which revisions.
 */
const MARK = 'put $mark true; '

/** Returns the program without the `MARK` prefix. */
export function unmarked(program: string): string {
  return program.startsWith(MARK) ? program.slice(MARK.length) : program
}

/**
 * Makes calls, and records their requests and responses in chronological order. The history is kept in memory and also
 * written to a file.
 */
export class Recorder {
  readonly events: (Event | EndEvent)[] = []
  /** Descriptions of responses that should never occur. */
  readonly problems: string[] = []
  /** The `clockMs` timestamp of each response that reported a commit. */
  readonly commitsMs: number[] = []
  readonly counts = { calls: 0, committed: 0, refused: 0, unknown: 0 }
  readonly #file: number
  /** The calls whose outcome is unknown, indexed by process. `mark` is the call's unique marker key (see `MARK`). */
  readonly #unknown = new Map<string, { readonly mark: string | null; readonly code: string }>()
  #marks = 0
  readonly #beganMs = performance.now()

  /** Opens `file` for the history, replacing any existing contents. Creates the parent directory if it is missing. */
  constructor(file: string) {
    mkdirSync(dirname(file), { recursive: true })
    this.#file = openSync(file, 'w')
  }

  /** Runs a call on behalf of `process`, and records its invocation and outcome in the history. Never throws. */
  async run(db: Database, process: string, call: WorkloadCall, timeoutMs: number): Promise<CallOutcome> {
    const { workload, ops } = call
    const mark = /\bput\b/.test(call.program) ? `mark ${++this.#marks}` : null
    const program = mark === null ? call.program : `${MARK}${call.program}`
    const parameters = mark === null ? call.parameters : { ...call.parameters, mark }
    this.counts.calls += 1
    const asked = call.isByChance ? {} : { program, parameters }
    this.#add({ process, type: 'invoke', workload, ...asked, ...(ops === null ? {} : { ops }) })
    let overdue: NodeJS.Timeout | undefined
    const late = new Promise<'late'>((resolve) => {
      overdue = setTimeout(() => resolve('late'), timeoutMs + LATE_MS_MAX)
    })
    try {
      const result = await Promise.race([db.run(program, parameters, { timeoutMs }), late])
      if (result !== 'late') return this.#answered(process, call, result)
      this.problems.push(`a call with a deadline of ${timeoutMs} ms neither returned nor failed: ${program}`)
      return this.#recordUnknown(process, mark, 'unanswered')
    } catch (thrown) {
      return this.#failed(process, call, mark, DecreeError.from(thrown))
    } finally {
      clearTimeout(overdue)
    }
  }

  /**
   * Resolves the unknown outcomes at the end of a run. A write took effect if its marker key (see `MARK`) exists.
   * `revisionOf` must look up a key on a node's disk and return the key's revision, or undefined if the key was never
   * written.
   */
  resolveOutcomes(revisionOf: (key: string) => number | undefined): void {
    for (const [process, { mark, code }] of this.#unknown) {
      if (mark === null) continue
      this.#unknown.delete(process)
      const revision = revisionOf(mark)
      if (revision === undefined) this.#add({ process, type: 'fail', code })
      else this.#add({ process, type: 'ok', status: 'committed', revision })
    }
  }

  /** Records the operations whose outcome is still unknown, and then records the final state as the last event. */
  end(replicas: readonly Replica[], reads: { readonly [key: string]: Json }): void {
    this.#flushUnknown()
    this.#add({ type: 'end', replicas, reads })
  }

  /** Closes the history file. The history is valid even if `end` was never called to record the final state. */
  close(): void {
    this.#flushUnknown()
    closeSync(this.#file)
  }

  #answered(process: string, call: WorkloadCall, result: Result): CallOutcome {
    const value = toJson(result.value)
    const reads = new Map([...result.reads].map(([key, read]) => [key, toJson(read)]))
    if (result.status === 'aborted') {
      if (!/\babort\b/.test(call.program)) {
        this.problems.push(`a program without abort was reported as aborted: ${call.program}`)
      }
      this.counts.refused += 1
      this.#add({ process, type: 'ok', status: 'aborted', value, reads: Object.fromEntries(reads) })
      return { type: 'refused' }
    }
    this.counts.committed += 1
    this.commitsMs.push(clockMs())
    const revision = Number(result.revision)
    if (!result.complete) {
      // The call was retried, and its original result was too large for the cluster to keep. Record the commit without
      // a result.
      this.#add({ process, type: 'ok', status: 'committed', revision })
      return { type: 'committed', seen: null }
    }
    const seen: ObservedResult = { reads, value }
    const ops = call.done(seen)
    this.#add({
      process,
      type: 'ok',
      status: 'committed',
      revision,
      value,
      reads: Object.fromEntries(reads),
      ...(ops === null ? {} : { ops }),
    })
    return { type: 'committed', seen }
  }

  #failed(
    process: string,
    { program }: WorkloadCall,
    mark: string | null,
    { code, outcome, message }: DecreeError,
  ): CallOutcome {
    if (UNEXPECTED_CODES.includes(code)) this.problems.push(`a call failed with ${code}: ${message} (${program})`)
    if (outcome === 'unknown') return this.#recordUnknown(process, mark, code)
    this.#add({ process, type: 'fail', code })
    this.counts.refused += 1
    return { type: 'refused' }
  }

  #recordUnknown(process: string, mark: string | null, code: string): CallOutcome {
    this.#unknown.set(process, { mark, code })
    this.counts.unknown += 1
    return { type: 'unknown' }
  }

  #flushUnknown(): void {
    for (const [process, { code }] of this.#unknown) this.#add({ process, type: 'info', code })
    this.#unknown.clear()
  }

  #add(event: Event | EndEvent): void {
    const timed = { ...event, time: Math.round(performance.now() - this.#beganMs) }
    this.events.push(timed)
    writeSync(this.#file, `${JSON.stringify(timed)}\n`)
  }
}

/** Converts a value to JSON. The workloads use only values that JSON can represent. */
function toJson(value: Value): Json {
  if (isList(value)) return value.map(toJson)
  if (value === null || typeof value === 'boolean' || typeof value === 'number' || typeof value === 'string')
    return value
  if (isObject(value) && !(value instanceof Uint8Array)) {
    return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, toJson(item as Value)]))
  }
  throw new Error(`no workload produces the value ${String(value)}`)
}

function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value)
}
