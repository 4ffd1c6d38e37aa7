import type { ClusterConnection } from '../admin/diagnosis.ts'
import { connectSession } from '../connect.ts'
import { LIMITS } from '../limits.ts'
import { dialGrpc } from '../session/grpc.ts'
import { clusterOf, type SharedOptions, type Streams, timeoutOf } from './shared-options.ts'

/**
 * How long to wait after the first connection failure before notifying the user. The delay gives the other servers a
 * chance to respond.
 */
const FAILURE_NOTICE_DELAY_MS = 100
/** How long to wait for any response before notifying the user. */
const NO_RESPONSE_NOTICE_DELAY_MS = 1_000

/** Connects to the cluster. Writes need a session; set `willWrite` to open it now rather than at the first write. */
export type Connect = (willWrite: boolean) => Promise<ClusterConnection>

/**
 * Returns a function that connects to the cluster. If connecting is slow, the reason is printed to standard error.
 * Throws `UsageError` if an option in `given` is invalid.
 */
export function createConnector(given: SharedOptions, { stderr }: Streams): Connect {
  const print = (what: string) => void stderr.write(`${what}\n`)
  const note = given.verbose ? throttleRepeats(print) : undefined
  // Suppress the slow-connection notice in two modes: `--verbose` already prints every failure, and `--json` must print
  // only a single line.
  const isQuiet = given.verbose || given.json
  const { servers, credentials } = clusterOf(given)
  const timeoutMs = timeoutOf(given) ?? LIMITS.timeoutMs
  return async (willWrite) => {
    const failures = new Set<string>()
    const reportDelay = () => {
      // Skip the notice if the timeout is short, because the user will see the timeout error soon anyway.
      if (isQuiet || timeoutMs <= NO_RESPONSE_NOTICE_DELAY_MS) return
      const why = failures.size === 0 ? `no answer yet from ${servers.join(', ')}` : [...failures].join('; ')
      print(`${why}; trying for ${timeoutMs / 1_000} s`)
    }
    let isTrying = true
    let timer = setTimeout(reportDelay, NO_RESPONSE_NOTICE_DELAY_MS)
    const onNotice = (what: string) => {
      note?.(what)
      if (!isTrying) return
      if (failures.size === 0) {
        clearTimeout(timer)
        timer = setTimeout(reportDelay, FAILURE_NOTICE_DELAY_MS)
      }
      failures.add(what)
    }
    try {
      const session = await connectSession({ servers, timeoutMs }, onNotice, dialGrpc(credentials), willWrite)
      return { session, credentials }
    } finally {
      isTrying = false
      clearTimeout(timer)
    }
  }
}

/** Limits each distinct message to once per second, because repeated connection attempts fail in the same way. */
function throttleRepeats(print: (what: string) => void): (what: string) => void {
  const printedAtMs = new Map<string, number>()
  return (what) => {
    const nowMs = performance.now()
    if (nowMs - (printedAtMs.get(what) ?? Number.NEGATIVE_INFINITY) < REPEAT_INTERVAL_MS) return
    printedAtMs.set(what, nowMs)
    print(what)
  }
}

const REPEAT_INTERVAL_MS = 1_000
