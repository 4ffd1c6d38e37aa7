import type { FastifyInstance } from 'fastify'
import { createApp } from '../../client/frontends/http/app.ts'
import { type HttpLimits, LIMITS } from '../../client/frontends/http/limits.ts'
import type { ServingOptions } from '../../proto/wire/frontend-options.ts'
import { startFreshNode } from '../conformance/fresh-node.ts'
import { checkResponses } from './openapi.ts'

/** The HTTP server of an in-process node. */
export interface HttpNode {
  readonly app: FastifyInstance
  /** Errors that the server has logged. */
  readonly logged: readonly string[]
  stop(): Promise<void>
}

export async function startHttpNode(
  options: Partial<ServingOptions> = {},
  limits: Partial<HttpLimits> = {},
): Promise<HttpNode> {
  const node = await startFreshNode()
  const logged: string[] = []
  const log = (fields: object, message: string) => void logged.push(`${message} ${Object.values(fields).join()}`)
  const app = await createApp(
    {
      address: '127.0.0.1:0',
      servers: [node.address],
      tls: null,
      origins: [],
      connectionsMax: 1_000,
      version: '1.2.3',
      ...options,
    },
    { info: () => {}, warn: log, error: log },
    node.accept,
    { ...LIMITS, ...limits },
  )
  await checkResponses(app)
  return {
    app,
    logged,
    stop: async () => {
      await app.close()
      await node.stop()
    },
  }
}
