import { parentPort, workerData } from 'node:worker_threads'
import { onFullCollection } from '../../../proto/util/full-collections.ts'
import { describeListenError } from '../../../proto/util/listen-error.ts'
import type { FrontendMessage, ServingLog, ServingOptions } from '../../../proto/wire/frontend-options.ts'
import type { CallNode } from './node-channel.ts'

/**
 * Runs the HTTP or etcd server in the current worker thread. Using a separate thread protects the node from large
 * requests and from server crashes.
 *
 * `serve` must start the server, wait until it is listening, and resolve with a shutdown function.
 */
export async function serveInThread(
  serve: (options: ServingOptions, log: ServingLog, callNode: CallNode) => Promise<() => Promise<unknown>>,
): Promise<void> {
  const port = parentPort
  if (port === null) throw new Error('this script must run as a worker thread of a node')
  const post = (message: FrontendMessage) => port.postMessage(message)
  const logAt = (level: keyof ServingLog) => (fields: object, message: string) =>
    post({ type: 'log', level, fields: serializeErrors(fields), message })
  const options = workerData as ServingOptions
  try {
    const log = { info: logAt('info'), warn: logAt('warn'), error: logAt('error') }
    const close = await serve(options, log, (call) => port.postMessage({ type: 'call', call }, [call.port]))
    port.once('message', async () => {
      await close()
      port.close()
    })
    post({ type: 'listening' })
    onFullCollection(() => post({ type: 'collected' }))
  } catch (error) {
    post({ type: 'refused', why: describeListenError(options.address, error) })
    port.close()
  }
}

/**
 * Converts any errors among the log fields to plain objects. An `Error` would lose its class when posted to the node's
 * thread.
 */
function serializeErrors(fields: object): object {
  const serialize = (value: unknown) =>
    value instanceof Error ? { type: value.name, message: value.message, stack: value.stack } : value
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, serialize(value)]))
}
