import type { FastifyInstance } from 'fastify'
import { nearestName } from '../../../lang/diagnostics/suggestion.ts'
import { listText } from '../../admin/words.ts'
import { invalid } from './problem.ts'

/**
 * Rejects malformed query strings and unknown query parameters. For example, if a client wrote `?ttl=` instead of
 * `?ttlMs=`, ignoring the parameter would create a key that never expires. Parameters that start with `_` are allowed
 * and ignored, because clients and proxies add them, mostly for cache busting.
 */
export function checkQueries(app: FastifyInstance): void {
  app.addHook('onRequest', (request, _reply, done) => {
    const at = request.url.indexOf('?')
    if (at < 0) return done()
    // Reject invalid percent escapes. The query parser would keep them as literal text, so the request would refer to
    // the wrong key.
    if (!isDecodable(request.url.slice(at))) {
      throw invalid('the query is not valid: a % must begin an escape such as %20, and the escapes must be UTF-8.')
    }
    const schema = request.routeOptions.schema?.querystring as { readonly properties: object } | undefined
    const known = Object.keys(schema?.properties ?? {})
    const unknown = Object.keys(request.query as object).find((name) => !known.includes(name) && !name.startsWith('_'))
    if (unknown !== undefined) throw invalid(describeUnknownParameter(unknown, known))
    done()
  })
}

function describeUnknownParameter(name: string, known: readonly string[]): string {
  const fault = `this request has no parameter ${JSON.stringify(name)}`
  if (known.length === 0) return `${fault}. It takes no parameters.`
  const meant = nearestName(name, known)
  return meant === undefined ? `${fault}. It accepts ${listText(known)}.` : `${fault}; did you mean ${meant}?`
}

function isDecodable(text: string): boolean {
  try {
    decodeURIComponent(text)
    return true
  } catch {
    return false
  }
}
