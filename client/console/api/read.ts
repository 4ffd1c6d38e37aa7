import { outage } from '../cluster/feed.ts'
import { fetchApi } from './ask.ts'
import { membersOf } from './json-text.ts'

/**
 * The request timeout, in ms. It is generous because, on a busy cluster, an interactive user would rather wait than get
 * an error.
 */
export const TIMEOUT_MS = 20_000

/** The placeholder for data that cannot be read during an outage. */
export const OUTAGE_PLACEHOLDER = 'This will load once a majority of the nodes is available again.'

/**
 * Runs a read-only program and returns each field of the response as JSON text. During an outage, waits for the cluster
 * to recover. If an outage interrupts the request, retries after the recovery.
 */
export async function read(
  program: string,
  parameters: object,
  given: AbortSignal = new AbortController().signal,
): Promise<ReadonlyMap<string, string>> {
  const body = JSON.stringify({ program, parameters })
  for (;;) {
    await waitForOutageEnd()
    const outageBegin = new AbortController()
    const stop = outage.subscribe((now) => now && outageBegin.abort())
    try {
      const signal = AbortSignal.any([given, outageBegin.signal])
      const response = await fetchApi(`v1/run?timeoutMs=${TIMEOUT_MS}`, { method: 'POST', body, signal })
      return membersOf(await response.text())
    } catch (error) {
      if (given.aborted || !outageBegin.signal.aborted) throw error
    } finally {
      stop()
    }
  }
}

/**
 * Like `read`, but parses the program's return value with `JSON.parse`. Large ints lose precision that way, so the
 * program must convert stored values to strings before returning them.
 */
export async function readValue<T>(program: string, parameters: object, signal?: AbortSignal): Promise<T> {
  return JSON.parse((await read(program, parameters, signal)).get('value') ?? 'null')
}

async function waitForOutageEnd(): Promise<void> {
  let stop = () => {}
  await new Promise<void>((resolve) => {
    stop = outage.subscribe((now) => now ?? resolve())
  })
  stop()
}
