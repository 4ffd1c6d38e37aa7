import { once } from 'node:events'
import type { Program } from '../../../proto/gen/decree/v1/store.ts'
import { liveJson } from '../../json/response.ts'
import type { Session } from '../../session/session.ts'
import { LiveFeed } from '../../watch/live-query.ts'
import { formatCallResponse } from '../pretty.ts'
import type { Streams } from '../shared-options.ts'

/** Prints each result of the stored program `name`, until the user presses Ctrl-C. */
export async function printLiveResults(
  session: Session,
  program: Program,
  { name, json }: { readonly name: string; readonly json: boolean | undefined },
  { stdout, stderr }: Streams,
): Promise<0> {
  let wasStale = false
  const query = new LiveFeed(session).begin(program, {
    onStatus: (status, reason) => {
      if (status === 'stale') stderr.write(`The result may be out of date: ${reason?.message}\n`)
      else if (wasStale) stderr.write('The result is current again.\n')
      wasStale = status === 'stale'
    },
  })
  const stop = () => query.stop()
  process.once('SIGINT', stop)
  try {
    for (let result = await query.next(); result !== undefined; result = await query.next()) {
      const value = { value: result.value, reads: [], revision: 0, complete: true }
      const text = json ? liveJson(result) : formatCallResponse({ $case: result.status, value }, name, stdout)
      if (!stdout.write(`${text}\n`)) await once(stdout, 'drain')
    }
    return 0
  } finally {
    process.off('SIGINT', stop)
    stop()
  }
}
