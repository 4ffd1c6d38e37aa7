import { parentPort, workerData } from 'node:worker_threads'
import { describeListenError } from '../../../proto/util/listen-error.ts'
import type { CallNode } from './node-channel.ts'
import type { FrontendMessage, ServingLog, ServingOptions } from './options.ts'

/**
 * Serves a node's clients in a dedicated thread, so that a large request or an error cannot delay or crash the node.
 * `serve` starts the server. Once the server is listening, `serve` must resolve with a function that stops the server.
 */
export async function serveInThread(
  serve: (options: ServingOptions, log: ServingLog, callNode: CallNode) => Promise<() => Promise<unknown>>,
): Promise<void> {
  const port = parentPort
  if (port === null) throw new Error('this script must run as a worker thread of a node')
  const tell = (news: FrontendMessage) => port.postMessage(news)
  const logAt = (level: keyof ServingLog) => (fields: object, message: string) =>
    tell({ type: 'log', level, fields: readable(fields), message })
  const options = workerData as ServingOptions
  try {
    const log = { info: logAt('info'), warn: logAt('warn'), error: logAt('error') }
    const close = await serve(options, log, (call) => port.postMessage({ type: 'call', call }, [call.port]))
    port.once('message', async () => {
      await close()
      port.close()
    })
    tell({ type: 'listening' })
  } catch (error) {
    tell({ type: 'refused', why: describeListenError(options.address, error) })
    port.close()
  }
}

/** Converts errors to their log format, because they lose their class when posted to the node's thread. */
function readable(fields: object): object {
  const told = (value: unknown) =>
    value instanceof Error ? { type: value.name, message: value.message, stack: value.stack } : value
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, told(value)]))
}
