import { nextTick } from '../../proto/util/timers.ts'
import { invalid } from '../arguments.ts'
import type { DecreeError } from '../errors.ts'

/** Reports that the client has connected or reconnected to a server, or that its connection to a server has failed. */
export type ServerEvent =
  | { readonly status: 'found'; readonly address: string }
  | { readonly status: 'lost'; readonly address: string; readonly error: DecreeError }

export type ServerListener = (event: ServerEvent) => void

/**
 * Returns a listener that calls the application's `onServer` callback only when a server's status changes. Returns
 * undefined if there is no callback. Throws `invalid_argument` if `onServer` is not a function.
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
    // Defer the application's callback, so that an exception in it cannot interrupt call processing.
    nextTick(() => onServer(event))
  }
}
