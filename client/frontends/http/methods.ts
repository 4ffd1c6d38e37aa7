import type { FastifyInstance, HTTPMethods } from 'fastify'
import { HttpError } from './problem.ts'

const METHODS: readonly HTTPMethods[] = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE', 'PATCH', 'OPTIONS']

/**
 * Rejects unsupported methods with a 405 instead of Fastify's default 404, and responds to OPTIONS requests with the
 * allowed methods. Call this function before adding any routes. Call the returned function once all routes are added.
 */
export function rejectUnsupportedMethods(app: FastifyInstance): () => void {
  const known = new Map<string, Set<string>>()
  app.addHook('onRoute', ({ url, method }) => {
    const methods = known.get(url) ?? new Set()
    known.set(url, methods)
    for (const each of [method].flat()) methods.add(each)
  })
  return () => {
    for (const [url, methods] of [...known]) {
      const allow = [...methods].join(', ')
      app.route({
        url,
        method: METHODS.filter((method) => !methods.has(method)),
        schema: { hide: true },
        // Respond before the body is read.
        onRequest: async (request, reply) => {
          reply.header('allow', allow)
          if (request.method === 'OPTIONS') return reply.code(204).send()
          throw new HttpError('invalid_argument', 405, `${request.method} is not allowed here; use ${allow}.`)
        },
        handler: () => undefined,
      })
    }
  }
}
