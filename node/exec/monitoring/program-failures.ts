import { AD_HOC_PROGRAM, programName } from '../../../lang/module/names.ts'
import type { ProgramFailure } from '../../../proto/gen/decree/v1/store.ts'
import { MIGRATION_PROGRAM } from '../../../proto/wire/modules.ts'
import type { Execution } from '../programs/run-program.ts'
import type { Failure, NamedCall, ProgramCall, Respond } from '../requests.ts'
import type { Work } from '../scheduling/work-queue.ts'

/** Where and how a program failed. It has no message, because a message can quote keys and values. */
export type FailureSite = Pick<ProgramFailure, 'program' | 'code' | 'file' | 'line'>

/** Writes a warning to the node's log. */
export type LogFailure = (fields: FailureSite & { readonly count: number }, message: string) => void

/**
 * Wraps `respond` so that it counts a failure of a module's program. Counting runs would be wrong: a call runs again if
 * its batch is full or its leader is deposed. A retry is answered without this wrapper. `ran` is null if the request
 * was rejected before its execution.
 */
export function withFailureCount(
  respond: Respond,
  { request: { kind }, program: sent }: Work,
  ran: Execution | null,
  { failures }: { readonly failures: Pick<ProgramFailures, 'add'> },
): Respond {
  if (!('parameters' in kind) || kind.isDryRun) return respond
  const program = kind.type === 'call' ? kind.name : sent === null ? programName(kind.text) : sent.name
  if (program === undefined || program.endsWith(AD_HOC_PROGRAM)) return respond
  const isByName = kind.type === 'call'
  // A migration exceeds limits on purpose, to find the size of its batches.
  if (!isByName && program.endsWith(`.${MIGRATION_PROGRAM}`)) return respond
  // The wrapper lives until the batch is chosen, and must not keep the whole execution in memory.
  const hasRun = ran !== null
  const redactedPosition = ran?.redactedPosition
  return (response, encoded) => {
    if (response.type === 'failed' && !ORDINARY_CODES.has(response.code) && !isWrongGuess(kind, response)) {
      const { code, position = redactedPosition } = response
      const isDeployed = isByName && hasRun && code !== 'unknown_program' && code !== 'not_allowed'
      failures.add({ program, code, file: position?.file, line: position?.line }, isDeployed)
    }
    respond(response, encoded)
  }
}

/** The command line sends `id=42` as a number first, and then as a string. Applications' calls have `warnsOfLimits`. */
function isWrongGuess(
  { type, warnsOfLimits, parameters }: NamedCall | ProgramCall,
  { code, subject }: Failure,
): boolean {
  if (type !== 'call' || warnsOfLimits !== undefined || code !== 'type_error' || subject === undefined) return false
  return typeof parameters.get(subject) !== 'string'
}

/** The application handles a duplicate like an abort. After the other errors, the client sends the call again. */
const ORDINARY_CODES: ReadonlySet<string> = new Set(['duplicate', 'overloaded', 'protocol_error'])

interface Tally {
  readonly site: FailureSite
  count: number
  failedAtMs: number
  loggedCount: number
  loggedAtMs: number
}

/** Counts the failed calls that this node has answered in any term, for the log, the status and the metrics. */
export class ProgramFailures {
  /** The failures of each deployed program since the node started. A counter must not restart, so none is evicted. */
  readonly totals = new Map([[OTHER_LABEL, 0]])
  /** The site with the latest failure comes last. */
  readonly #tallies = new Map<string, Tally>()
  /** The sites that wait for a log line, in order of arrival, so that busy sites cannot starve the others. */
  readonly #unlogged = new Set<Tally>()
  readonly #log: LogFailure | undefined
  readonly #nowMs: () => number
  #flushedAtMs = Number.NEGATIVE_INFINITY

  /** `nowMs` is a monotonic clock. */
  constructor(log: LogFailure | undefined, nowMs: () => number) {
    this.#log = log
    this.#nowMs = nowMs
  }

  /** Unless `isDeployed`, the caller has chosen the name, so it must not use up a label. */
  add(site: FailureSite, isDeployed: boolean): void {
    const { program, code, file, line } = site
    const label = isDeployed && (this.totals.has(program) || this.totals.size <= LABELS_MAX) ? program : OTHER_LABEL
    this.totals.set(label, (this.totals.get(label) ?? 0) + 1)

    const key = `${program} ${code} ${line} ${file}`
    const nowMs = this.#nowMs()
    let tally = this.#tallies.get(key)
    if (tally === undefined || nowMs - tally.failedAtMs >= KEPT_MS)
      tally = { site, count: 0, failedAtMs: nowMs, loggedCount: 0, loggedAtMs: Number.NEGATIVE_INFINITY }
    tally.count += 1
    tally.failedAtMs = nowMs
    this.#unlogged.add(tally)
    this.#tallies.delete(key)
    this.#tallies.set(key, tally)
    for (const [oldest, evicted] of this.#tallies) {
      if (this.#tallies.size <= SITES_MAX) break
      this.#tallies.delete(oldest)
      this.#unlogged.delete(evicted)
    }
  }

  /** Logs the counts that are due. Call this method on every tick, even if the node no longer leads. */
  flush(): void {
    const nowMs = this.#nowMs()
    if (this.#unlogged.size === 0 || nowMs - this.#flushedAtMs < 1_000) return
    this.#flushedAtMs = nowMs
    const due = [...this.#unlogged].filter(({ loggedAtMs }) => nowMs - loggedAtMs >= LOG_INTERVAL_MS)
    for (const tally of due.slice(0, LINES_PER_SECOND)) {
      this.#log?.({ ...tally.site, count: tally.count - tally.loggedCount }, 'calls of a program failed')
      tally.loggedCount = tally.count
      tally.loggedAtMs = nowMs
      this.#unlogged.delete(tally)
    }
  }

  /** Returns the sites that failed most recently. */
  list(): ProgramFailure[] {
    return [...this.#tallies.values()]
      .slice(-LISTED_MAX)
      .map(({ site, count, failedAtMs }) => ({ ...site, count, agoMs: this.#nowMs() - failedAtMs }))
      .filter(({ agoMs }) => agoMs < KEPT_MS)
  }
}

const KEPT_MS = 3_600_000
/** Each limit is about twice the number of programs in the largest module. */
const SITES_MAX = 2_000
const LABELS_MAX = 2_000
/** No program has this name, because it contains no dot. */
export const OTHER_LABEL = 'other'
/** Keeps the status small, because `top` fetches it every second. */
const LISTED_MAX = 100
/** The minimum time between two log lines about one site. */
const LOG_INTERVAL_MS = 10_000
const LINES_PER_SECOND = 10
