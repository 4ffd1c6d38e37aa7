import { Ajv2020 } from 'ajv/dist/2020.js'
import type { FastifyInstance } from 'fastify'
import { prefersRaw } from '../../client/frontends/http/accept.ts'
import { createApp } from '../../client/frontends/http/app.ts'

interface Described {
  readonly content?: Readonly<Record<string, { readonly schema?: object }>>
}

interface Document {
  readonly paths: Readonly<Record<string, Record<string, { readonly responses: Record<string, Described> }>>>
}

export interface Exchange {
  readonly method: string
  readonly url: string
  readonly accept?: string | undefined
  readonly status: number
  readonly contentType: string
  /** Undefined if the body is a stream. */
  readonly body: string | undefined
}

/** Returns a function that describes how a response contradicts an OpenAPI document, or returns null if it does not. */
export function responseChecker(document: object): (exchange: Exchange) => string | null {
  const ajv = new Ajv2020({ strict: false, validateFormats: false }).addSchema(document, 'api')
  const { paths } = document as Document
  const patternOf = (path: string) => new RegExp(`^${path.replace('{key}', '.+').replace(/\{\w+\}/g, '[^/]+')}$`)
  return ({ method, url, status, contentType, body }) => {
    const verb = method.toLowerCase()
    const path = Object.keys(paths).find((one) => paths[one]?.[verb] && patternOf(one).test(url.replace(/\?.*/s, '')))
    const responses = paths[path ?? '']?.[verb]?.responses
    if (path === undefined || responses === undefined) return null
    const what = `${method} ${path} responded with ${status}`
    const listed = status in responses || status < 400 ? String(status) : 'default'
    if (responses[listed] === undefined) return `${what}, which is not described`
    if (body === '') return null
    const type = contentType.replace(/;.*/, '')
    if (responses[listed].content?.[type] === undefined) return `${what} and ${type}, which is not described`
    if (body === undefined || !type.endsWith('json')) return null
    const steps = ['paths', path, verb, 'responses', listed, 'content', type, 'schema']
    const pointer = steps.map((step) => encodeURIComponent(step.replaceAll('/', '~1'))).join('/')
    if (ajv.validate(`api#/${pointer}`, JSON.parse(body))) return null
    return `${what}: ${ajv.errorsText()} ${JSON.stringify(ajv.errors?.[0]?.params)}`
  }
}

let checker: Promise<ReturnType<typeof responseChecker>> | undefined

/** The checker for a node's own document. It also reports fields that the document does not mention. */
function nodeResponseChecker(): NonNullable<typeof checker> {
  checker ??= nodeDocument()
    .then(responseChecker)
    .then((check) => (exchange) => {
      const { method, url, accept = '', status } = exchange
      if (method !== 'GET' || !url.startsWith('/v1/kv')) return check(exchange)
      // The document does not offer bare values. A read with `?key=` responds like one with the key in the path.
      if (status === 200 && (/[?&]raw\b/.test(url) || prefersRaw(accept))) return null
      return check(/[?&]key=/.test(url) ? { ...exchange, url: '/v1/kv/key' } : exchange)
    })
  return checker
}

async function nodeDocument(): Promise<object> {
  const options = {
    address: '127.0.0.1:0',
    servers: ['127.0.0.1:0'],
    tls: null,
    origins: [],
    connectionsMax: 1,
    version: '',
  }
  const app = await createApp(options, console)
  await app.ready()
  const text = JSON.stringify(app.swagger())
  await app.close()
  return JSON.parse(text, (_, value) => (value?.properties ? { additionalProperties: false, ...value } : value))
}

/** Like the global `fetch`, but rejects if the response contradicts the node's OpenAPI document. */
export async function fetch(url: string | URL, init: RequestInit = {}): Promise<Response> {
  const check = await nodeResponseChecker()
  const response = await globalThis.fetch(url, init)
  const { status, headers } = response
  const contentType = headers.get('content-type') ?? ''
  const body = response.body === null || contentType.includes('json') ? await response.clone().text() : undefined
  const { pathname, search } = new URL(url)
  const accept = new Headers(init.headers).get('accept') ?? ''
  const problem = check({ method: init.method ?? 'GET', url: pathname + search, accept, status, contentType, body })
  if (problem !== null) throw new Error(problem)
  return response
}

/** Checks every response of `app`. Closing `app` rejects if any response has contradicted the document. */
export async function checkResponses(app: FastifyInstance): Promise<void> {
  const check = await nodeResponseChecker()
  const contradictions = new Set<string>()
  app.addHook('onSend', ({ method, url, headers: { accept } }, reply, payload, done) => {
    const body = typeof payload === 'string' || Buffer.isBuffer(payload) || !payload ? String(payload ?? '') : undefined
    const problem = check({
      method,
      url,
      accept,
      status: reply.statusCode,
      contentType: `${reply.getHeader('content-type')}`,
      body,
    })
    if (problem !== null) contradictions.add(problem)
    done()
  })
  app.addHook('onClose', async () => {
    if (contradictions.size > 0) throw new Error([...contradictions].join('\n'))
  })
}
