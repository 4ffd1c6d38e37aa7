import { clusterOf, type Define, type SharedOptions, type Streams, timeoutOf } from '../shared-options.ts'
import { SIGNALS } from '../signals.ts'

export function addTopCommand(define: Define, streams: Streams): void {
  const description = 'shows live node activity and the most expensive programs; q or Ctrl-C exits'
  define<SharedOptions & { readonly once?: boolean }>('top', description, async (given) => {
    const { json = false, once = false } = given
    const wanted = { access: clusterOf(given), timeoutMs: timeoutOf(given), json, once }
    // Loaded lazily, so that other commands start faster.
    const { top } = await import('./top.ts')
    const stop = new AbortController()
    const onSignal = () => stop.abort()
    for (const name of SIGNALS) process.once(name, onSignal)
    const status = await top(wanted, streams, stop)
    for (const name of SIGNALS) process.off(name, onSignal)
    return status
  }).option('--once', 'print one sample and exit')
}
