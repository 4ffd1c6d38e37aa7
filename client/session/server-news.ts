import { nextTick } from '../../proto/util/timers.ts'
import { invalid } from '../arguments.ts'
import type { DecreeError } from '../errors.ts'

/** A server has responded, for the first time or again; or the connection to it has failed. */
export type ServerEvent =
  | { readonly status: 'found'; readonly address: string }
  | { readonly status: 'lost'; readonly address: string; readonly error: DecreeError }

export type ServerNews = (event: ServerEvent) => void

/**
 * Tells the application when a server is found or lost, once for each change. Undefined if it does not want to know. Throws
 * `invalid_argument`.
 */
export function newsFor({ onServer }: { readonly onServer?: ServerNews | undefined }): ServerNews | undefined {
  if (onServer === undefined) return undefined
  if (typeof onServer !== 'function') throw invalid('onServer must be a function')
  const last = new Map<string, ServerEvent['status']>()
  return (event) => {
    if (last.get(event.address) === event.status) return
    last.set(event.address, event.status)
    // An error of the application's function must not interrupt the work on the calls.
    nextTick(() => onServer(event))
  }
}
