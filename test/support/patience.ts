// A busy machine can pause a process for seconds. Fixtures therefore wait much longer than the product's defaults.
import { type ConnectOptions, connect as connectDirectly, type Database } from '../../client/index.ts'
import { patience } from './rounds.ts'

export const PATIENCE_MS = 60_000

/** The options for a call that takes no default from a connection, such as an administrative one. */
export const PATIENT = { timeoutMs: PATIENCE_MS }

/** Like the library's `connect`, with longer default timeouts. It always waits for a cluster that is still starting. */
export function connect(given: ConnectOptions | ConnectOptions['servers']): Promise<Database> {
  const options = typeof given === 'object' && 'servers' in given ? given : { servers: given }
  return connectDirectly({ ...PATIENT, ...(patience.isOn && { callTimeoutMs: PATIENCE_MS }), ...options })
}
