import type { FastifyInstance } from 'fastify'
import { nearestName } from '../../../lang/diagnostics/suggestion.ts'
import { listText } from '../../admin/words.ts'
import { invalid } from './problem.ts'

/**
 * Rejects queries that would otherwise be misinterpreted. For example, if a client wrote `?ttl=` for `?ttlMs=` and it
 * were ignored, the key would never expire. Parameters that start with `_` are ignored, because clients and proxies add
 * them, mostly for cache busting.
 */
export function checkQueries(app: FastifyInstance): void {
  app.addHook('onRequest', (request, _reply, done) => {
    const at = request.url.indexOf('?')
    if (at < 0) return done()
    // The parser would treat an invalid escape as literal text, which would address a different key.
    if (!isDecodable(request.url.slice(at))) {
      throw invalid('The query is not valid: a % must begin an escape such as %20, and the escapes must be UTF-8.')
    }
    const schema = request.routeOptions.schema?.querystring as { readonly properties: object } | undefined
    const known = Object.keys(schema?.properties ?? {})
    const unknown = Object.keys(request.query as object).find((name) => !known.includes(name) && !name.startsWith('_'))
    if (unknown !== undefined) throw invalid(sentenceFor(unknown, known))
    done()
  })
}

function sentenceFor(name: string, known: readonly string[]): string {
  const fault = `This request has no parameter ${JSON.stringify(name)}`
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
