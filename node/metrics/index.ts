import type { IncomingMessage } from 'node:http'
import { isLoopback } from '../../proto/transport/address.ts'
import { callerOf } from '../access/index.ts'
import { createExporter } from './exporter.ts'
import { Observer } from './observer.ts'
import { type Page, servePages } from './pages.ts'
import { describeNotReady, type RunningNode, readNode } from './reading.ts'

export type { Observer } from './observer.ts'

/** The server settings that the metrics endpoint needs. */
export interface MetricsOptions {
  /** `host:port` to listen on. */
  readonly address: string
  readonly dataDirectory: string | null
  readonly maxBytes: number
  readonly log: { error(fields: object, message: string): void }
}

/** The HTTP endpoint for a server's metrics and health checks. */
export type Metrics = Awaited<ReturnType<typeof serveMetrics>>

/**
 * Serves `/metrics`, `/healthz` and `/readyz` until `close` is called. Throws an Error if it cannot listen on the
 * address. The error message is phrased for use inside a longer sentence.
 */
export async function serveMetrics({ address, dataDirectory, maxBytes, log }: MetricsOptions) {
  const { measurements, contentType, text } = await createExporter()
  let running: RunningNode | null = null
  let phase: 'starting' | 'serving' | 'stopping' = 'starting'
  const whyUnready = async (): Promise<string | null> => {
    if (phase === 'stopping' || running?.node.stopping) return 'The node is stopping.'
    if (running === null) return 'The node is starting.'
    const { node } = running
    const why = describeNotReady(await node.status(false), node.awaited)
    if (why === null && node.isBehind) return 'The node has not caught up with a leader yet.'
    if (why === null && node.isCold) return 'The node is preparing the stored programs.'
    return why === null && phase === 'starting' ? 'The node is not serving HTTP yet.' : why
  }
  const pages = {
    '/metrics': async ({ headers, socket }: IncomingMessage): Promise<Page> => {
      if (headers.authorization !== undefined && !isLoopback(socket.remoteAddress ?? ''))
        return {
          status: 403,
          text: 'This port has no encryption, so it accepts a token only from loopback addresses.\n',
        }
      const caller = callerOf({ get: () => [headers.authorization ?? ''] })
      const reading = running === null ? null : await readNode(running, dataDirectory, maxBytes, caller)
      return { status: 200, type: contentType, text: await text(reading) }
    },
    '/healthz': (): Page => ({ status: 200, text: 'The process is up.\n' }),
    '/readyz': async (): Promise<Page> => {
      const why = await whyUnready()
      return why === null ? { status: 200, text: 'The node can serve.\n' } : { status: 503, text: `${why}\n` }
    },
  }
  const server = await servePages(address, pages, (error) => log.error({ err: error }, 'the metrics could not be read'))
  return {
    measurements,
    observer: new Observer(measurements),
    /** Called once the node is running and its state can be read. */
    began: (now: RunningNode): void => {
      running = now
    },
    /** Called once the node and its HTTP API (if enabled) are ready for requests. */
    serves: (): void => {
      if (phase === 'starting') phase = 'serving'
    },
    /** Called when the node starts rejecting requests. */
    stops: (): void => {
      phase = 'stopping'
    },
    close: (): void => {
      server.close()
      server.closeAllConnections()
    },
  }
}
