import type { FastifyInstance, HTTPMethods } from 'fastify'
import { HttpError } from './problem.ts'

const METHODS: readonly HTTPMethods[] = ['GET', 'HEAD', 'PUT', 'POST', 'DELETE', 'PATCH', 'OPTIONS']

/**
 * Records routes as they are added. The returned function makes their paths reject other methods with a 405 that lists
 * the allowed ones, where Fastify would report an unknown path. OPTIONS also lists the allowed methods.
 */
export function refuseOtherMethods(app: FastifyInstance): () => void {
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
