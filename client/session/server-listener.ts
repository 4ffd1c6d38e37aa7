import { nextTick } from '../../proto/util/timers.ts'
import { invalid } from '../arguments.ts'
import type { DecreeError } from '../errors.ts'

/** Reports that a server has become reachable, for the first time or again, or that the connection to it has failed. */
export type ServerEvent =
  | { readonly status: 'found'; readonly address: string }
  | { readonly status: 'lost'; readonly address: string; readonly error: DecreeError }

export type ServerListener = (event: ServerEvent) => void

/**
 * Returns a callback that notifies the application once each time a server is found or lost, or undefined if `onServer`
 * is not set. Throws `invalid_argument`.
 */
export function createServerListener({
  onServer,
}: {
  readonly onServer?: ServerListener | undefined
}): ServerListener | undefined {
  if (onServer === undefined) return undefined
  if (typeof onServer !== 'function') throw invalid('onServer must be a function')
  const last = new Map<string, ServerEvent['status']>()
  return (event) => {
    if (last.get(event.address) === event.status) return
    last.set(event.address, event.status)
    // An exception in the application's callback must not interrupt call processing.
    nextTick(() => onServer(event))
  }
}
