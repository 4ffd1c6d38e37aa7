import { parentPort, workerData } from 'node:worker_threads'
import { whyDeaf } from '../../../proto/util/deaf.ts'
import type { CallNode } from './node-channel.ts'
import type { ServingLog, ServingNews, ServingOptions } from './options.ts'

/**
 * Serves clients for a node in a thread of its own: neither a large request nor an error there can delay or end the node. `serve`
 * resolves when it listens, with a function that ends it.
 */
export async function serveInThread(
  serve: (options: ServingOptions, log: ServingLog, callNode: CallNode) => Promise<() => Promise<unknown>>,
): Promise<void> {
  const port = parentPort
  if (port === null) throw new Error('this is started by a node, as a thread')
  const tell = (news: ServingNews) => port.postMessage(news)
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
    tell({ type: 'refused', why: whyDeaf(options.address, error) })
    port.close()
  }
}

/** Errors lose their class on the way to the node, so they travel as they are logged. */
function readable(fields: object): object {
  const told = (value: unknown) =>
    value instanceof Error ? { type: value.name, message: value.message, stack: value.stack } : value
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, told(value)]))
}
