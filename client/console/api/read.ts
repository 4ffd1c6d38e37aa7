import type { FolderPages } from '../../frontends/http/folders.ts'
import { outage } from '../cluster/feed.ts'
import { type FetchApiOptions, fetchApi } from './ask.ts'
import { membersOf } from './json-text.ts'

/**
 * The request timeout, in ms. It is generous because, on a busy cluster, an interactive user would rather wait than get
 * an error.
 */
export const TIMEOUT_MS = 20_000

/** The placeholder for data that cannot be read during an outage. */
export const OUTAGE_PLACEHOLDER = 'This will load once a majority of the nodes is available again.'

/** Runs a read-only program and returns each field of the response as JSON text. */
export async function read(program: string, parameters: object, signal?: AbortSignal) {
  const body = JSON.stringify({ program, parameters })
  return membersOf(await readText(`v1/run?warnings=false&timeoutMs=${TIMEOUT_MS}`, { method: 'POST', body }, signal))
}

/** Reads one page of a folder, either as table rows or as a key count. */
export async function readFolder<View extends keyof FolderPages>(view: View, query: object) {
  const search = new URLSearchParams({ ...query, timeoutMs: String(TIMEOUT_MS) })
  return JSON.parse(await readText(`v1/console/${view}?${search}`, {})) as FolderPages[View]
}

/** Sends a request once the cluster is available. If an outage interrupts the request, retries after the recovery. */
async function readText(path: string, options: FetchApiOptions, given = new AbortController().signal): Promise<string> {
  for (;;) {
    await waitForOutageEnd()
    const outageBegin = new AbortController()
    const stop = outage.subscribe((now) => now && outageBegin.abort())
    try {
      const signal = AbortSignal.any([given, outageBegin.signal])
      return await (await fetchApi(path, { ...options, signal })).text()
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
