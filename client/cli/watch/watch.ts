import { once } from 'node:events'
import { quoted } from '../../../lang/tools/visible.ts'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { accessOf, type ClusterConnection, DIAGNOSIS_TIMEOUT_MS } from '../../admin/diagnosis.ts'
import { fetchClusterStatus } from '../../admin/fetch-status.ts'
import { assessHealth, type Health } from '../../admin/health.ts'
import { countText } from '../../admin/words.ts'
import { batchJson, joinIntoChunks } from '../../json/response.ts'
import { formatValue } from '../../json/value.ts'
import { checkWatch } from '../../watch/options.ts'
import type { WholeBatch } from '../../watch/parts.ts'
import type { Position } from '../../watch/position.ts'
import { Watches } from '../../watch/watches.ts'
import { reportCommandFailure } from '../output.ts'
import type { Streams } from '../shared-options.ts'

export interface WatchCommand {
  readonly prefix: string
  /** Print the changes after this position. See `WatchOptions.after`. */
  readonly after: Position | undefined
  /** See `WatchOptions.parts`. */
  readonly parts?: boolean | undefined
  /** Whether to print each batch as one line of JSON. */
  readonly json: boolean
}

/** Prints changes to the keys under `prefix` until `signal` fires. Returns the exit status. */
export async function watchChanges(
  { prefix, after, parts, json }: WatchCommand,
  connect: () => Promise<ClusterConnection>,
  { stdout, stderr }: Streams,
  signal: AbortSignal,
): Promise<0 | 1> {
  const print = async (text: string) => {
    if (!stdout.write(text)) await once(stdout, 'drain', { signal })
  }
  let connection: ClusterConnection | undefined
  let outage: ReturnType<typeof createOutageReporter> | undefined
  try {
    checkWatch(prefix, {})
    const connected = await connect()
    connection = connected
    const { session } = connected
    const examine = async () =>
      assessHealth(await fetchClusterStatus(accessOf(connected), { timeoutMs: DIAGNOSIS_TIMEOUT_MS }))
    outage = createOutageReporter(examine, (sentence) => void stderr.write(`${sentence}\n`))
    const watches = new Watches(session, outage)
    const start = watches.startAt(after, signal)
    const watching = watches.begin(prefix, { ...start, parts, deliversEmptyFirstBatch: after !== undefined })
    let isBatchOpen = false
    for (let batch = await watching.next(); batch !== undefined; batch = await watching.next()) {
      if (isBatchOpen && batch.part?.first && !json) await print('interrupted; discard the incomplete batch above\n')
      isBatchOpen = batch.part?.last === false
      for (const chunk of joinIntoChunks(json ? batchLine(batch) : batchText(batch))) await print(chunk)
    }
    return 0
  } catch (thrown) {
    if (signal.aborted) return 0
    return reportCommandFailure(thrown, json, { stdout, stderr })
  } finally {
    outage?.end()
    connection?.session.close()
  }
}

/**
 * Yields one line per change. If the batch lists all entries (`reset`) or combines several revisions (`merged`), first
 * yields a heading that says how many lines follow. A batch in several parts has a heading and a closing line.
 */
function* batchText({ revision, changes, merged, reset, part }: WholeBatch): Generator<string> {
  const { first = true, last = true } = part ?? {}
  if (!first || !last) {
    if (first) yield reset ? 'all entries:\n' : `changes after revision ${revision}:\n`
  } else if (reset) yield `all entries at revision ${revision}: ${changes.length}\n`
  else if (merged) yield `${countText(changes.length, 'merged change')} up to revision ${revision}:\n`
  for (const change of changes) yield `${changeText(change)}\n`
  if (last && !first) yield `complete at revision ${revision}\n`
}

function* batchLine(batch: WholeBatch): Generator<string> {
  yield* batchJson(batch)
  yield '\n'
}

function changeText({ key, value, revision }: KeyChange): string {
  const name = quoted(key)
  return value === undefined ? `${revision} ${name} deleted` : `${revision} ${name}: ${formatValue(value, 'spaced')}`
}

/** How long an outage must last before it is reported, in ms. A normal failover completes sooner. */
const OUTAGE_REPORT_DELAY_MS = 1_000

/**
 * Warns the user when no node is serving the watch, including at startup, and reports when service resumes. `examine`
 * diagnoses the cause of the outage.
 */
export function createOutageReporter(examine: () => Promise<Health>, notify: (sentence: string) => void) {
  let timer: NodeJS.Timeout | undefined
  let isReported = false
  let hasEnded = false
  const forget = () => {
    clearTimeout(timer)
    timer = undefined
  }
  const report = async () => {
    const reported = timer
    const { isHealthy, summary } = await examine()
    // Stay silent if this outage ended while we were waiting for `examine`.
    if (timer !== reported) return
    isReported = true
    notify(`No node is sending changes${isHealthy ? '' : `: ${summary}`}. Waiting for one.`)
  }
  const lost = () => {
    if (!hasEnded) timer ??= setTimeout(report, OUTAGE_REPORT_DELAY_MS)
  }
  lost()
  return {
    lost,
    served() {
      forget()
      if (isReported) notify('The cluster is responding again. Resuming with the missed changes.')
      isReported = false
    },
    /** Stops reporting. */
    end() {
      hasEnded = true
      forget()
    },
  }
}
