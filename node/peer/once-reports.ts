import { loggable } from '../../proto/util/log-text.ts'

/** Maximum number of distinct reports about misbehaving peers. Further reports are dropped until the node restarts. */
const REPORTS_MAX = 100

/**
 * Deduplicates reports of misbehaving peers, by peer and message. Otherwise a rejected peer that reconnects every
 * second would be reported each time.
 */
export function deduplicateReports(
  report: (address: string, why: string) => void,
): (address: string, why: string) => void {
  const reported = new Set<string>()
  return (address, why) => {
    // Sanitize both strings, because they may contain input from the peer.
    const shownAddress = loggable(address)
    const shownWhy = loggable(why)
    const sentence = `${shownAddress} ${shownWhy}`
    if (reported.has(sentence) || reported.size >= REPORTS_MAX) return
    reported.add(sentence)
    report(shownAddress, shownWhy)
  }
}
