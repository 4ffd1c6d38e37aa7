import compress from '@fastify/compress'
import swagger from '@fastify/swagger'
import { Ajv } from 'ajv'
import Fastify, {
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
  type FastifySchema,
  type FastifySchemaCompiler,
} from 'fastify'
import type { ServingLog, ServingOptions } from '../../../proto/wire/frontend-options.ts'
import { limitLogger } from '../shared/limit-log.ts'
import type { CallNode } from '../shared/node-channel.ts'
import { streamsMaxOf } from '../shared/rejection.ts'
import { SessionPool } from '../shared/session-pool.ts'
import { addBackupRoute } from './backup.ts'
import { tokenOf } from './calls.ts'
import { certificateOptions, setUpTls } from './certificates.ts'
import { addConnectionCleanup } from './connections.ts'
import { addConsole } from './console.ts'
import { addCountRoute } from './count.ts'
import { addDkvRoutes } from './dkv.ts'
import { addEntryRoutes } from './entries.ts'
import { addFolderRoutes } from './folders.ts'
import { addHandOffRoute } from './hand-off.ts'
import { bodyType, mayBeJson, parseBody } from './json-body.ts'
import { type HttpLimits, LIMITS } from './limits.ts'
import { addListRoute } from './list.ts'
import { addLiveRoutes } from './live.ts'
import { addMemberRoutes } from './members.ts'
import { rejectUnsupportedMethods } from './methods.ts'
import { addModuleRoutes } from './modules.ts'
import { addOgorodRoutes } from './ogorod.ts'
import { guardOrigins } from './origins.ts'
import { HttpError, invalid, type Problem, problemOf, problemOfRetry } from './problem.ts'
import { addProgramRoutes } from './programs.ts'
import { checkQueries } from './queries.ts'
import { fromFastifyError, JSON_REQUIRED_MESSAGE, rejectConnection, violationError } from './rejections.ts'
import type { AddRoutes } from './schema-types.ts'
import { CHANGES, ENTRY, LIST, PROBLEM, RESULT } from './schemas.ts'
import { addStatusRoute, STATUS, TOP } from './status.ts'
import { EventStreams } from './streams.ts'
import { addTokenRoutes } from './tokens.ts'
import { addTopRoute } from './top.ts'
import { addWatchRoute } from './watch.ts'

/** The routes under `/v1`, in the order in which the API description lists them. */
const ROUTES: readonly AddRoutes[] = [
  addEntryRoutes,
  addListRoute,
  addCountRoute,
  addFolderRoutes,
  addProgramRoutes,
  addWatchRoute,
  addLiveRoutes,
  addStatusRoute,
  addTopRoute,
  addTokenRoutes,
  addModuleRoutes,
  addMemberRoutes,
  addHandOffRoute,
  addBackupRoute,
]

/** The routes that emulate other key-value stores. */
const EMULATED_ROUTES: readonly AddRoutes[] = [addOgorodRoutes, addDkvRoutes]

/** The minimum size at which a response body is compressed. */
const COMPRESSED_BYTES_MIN = 1_024

/**
 * Builds a node's HTTP server. Start the server with `listen` and stop it with `close`. If the node runs in the same
 * process, pass `callNode`, so that requests reach the node directly.
 */
export async function createApp(
  options: ServingOptions,
  log: ServingLog,
  callNode: CallNode | null = null,
  limits: HttpLimits = LIMITS,
): Promise<FastifyInstance> {
  const sessions = new SessionPool(options, callNode)
  const tls = options.tls === null || options.tls.isOptional ? null : options.tls
  const serverOptions = { maxHeaderSize: limits.headerBytesMax, connectionsCheckingInterval: limits.checkMs }
  const tlsOptions = tls && { ...certificateOptions(tls), handshakeTimeout: limits.headersMs }
  const describe = (error: unknown): Problem => {
    const problem = problemOf(fromFastifyError(error) ?? error)
    if (problem.status === 500) log.error({ err: error }, 'an HTTP request failed')
    return problem
  }
  const app = Fastify({
    ...(tlsOptions === null ? { http: serverOptions } : { https: { ...serverOptions, ...tlsOptions } }),
    bodyLimit: limits.bodyBytesMax,
    requestTimeout: limits.requestMs,
    keepAliveTimeout: limits.idleMs,
    connectionTimeout: limits.unreadMs,
    forceCloseConnections: true,
    routerOptions: { maxParamLength: limits.pathLengthMax },
    schemaErrorFormatter: violationError,
    frameworkErrors: (error, _request, reply: FastifyReply) => sendProblem(reply, describe(error)),
    clientErrorHandler: rejectConnection,
  }) as unknown as FastifyInstance
  app.server.maxConnections = options.connectionsMax
  const onLimit = limitLogger(log, 'rejected an HTTP connection')
  app.server.on('drop', () => onLimit(`${options.connectionsMax} connections are open`))
  app.server.headersTimeout = limits.headersMs
  if (tls !== null) setUpTls(app, tls, log)
  addConnectionCleanup(app)
  app.addHook('onClose', async () => sessions.close())
  // The node's own log line for these requests shows this frontend's address instead of the client's.
  app.addHook('onRoute', (route) => {
    const isChange =
      /^\/v1\/(tokens|members|handoff)/.test(route.url) && !['GET', 'HEAD'].includes(String(route.method))
    if (!isChange && route.url !== '/v1/backup') return
    route.onSend = async ({ ip: from, method, url }, { statusCode: status }) =>
      void log.info({ from, method, path: url.split('?')[0], status }, 'administrative HTTP request')
  })

  app.setValidatorCompiler(schemaCompiler)
  // Do not use the response schemas for serialization. They only document what the handlers send.
  app.setSerializerCompiler(() => (data) => JSON.stringify(data))
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', { parseAs: 'buffer' }, async (request: FastifyRequest, body: string | Buffer) => {
    if (!mayBeJson(bodyType(request))) throw new HttpError('invalid_argument', 415, JSON_REQUIRED_MESSAGE)
    return parseBody(Buffer.from(body), request.routeOptions.config.valueDepth)
  })
  app.setErrorHandler((error, { method, headers }, reply) => {
    const problem = describe(error)
    const mayRepeat = method !== 'GET' && headers['idempotency-key'] !== undefined
    return sendProblem(reply, mayRepeat ? problemOfRetry(problem) : problem)
  })
  await app.register(compress, { threshold: COMPRESSED_BYTES_MIN, onUnsupportedRequestEncoding: unknownEncoding })
  app.setNotFoundHandler((request) => {
    throw notFound(request)
  })
  // Hooks that run on every request use callbacks, because the overhead of an async function would exceed the hook's
  // own work.
  app.addHook('onRequest', (_request, reply, done) => {
    // Prevent browsers from rendering a stored value as HTML, and from embedding the console in a frame.
    reply.header('x-content-type-options', 'nosniff').header('x-frame-options', 'DENY')
    done()
  })
  guardOrigins(app, options)
  // Reject unknown paths and invalid tokens before parsing the body, so that an unauthorized client cannot keep the
  // thread busy with a large body.
  app.addHook('onRequest', (request, _reply, done) => {
    if (request.is404) throw notFound(request)
    done()
  })
  app.addHook('preParsing', (request, _reply, _body, done) => {
    const { headers } = request
    // Reject partial uploads, because the fragment would overwrite the whole value (RFC 9110, section 14.5).
    if (request.method === 'PUT' && headers['content-range'] !== undefined) {
      throw invalid('the Content-Range header is not supported. Send the whole value in one request.')
    }
    const hasBody = headers['content-length'] !== undefined || headers['transfer-encoding'] !== undefined
    if (hasBody) sessions.admit(tokenOf(request), done)
    else done()
  })

  for (const schema of [ENTRY, LIST, RESULT, CHANGES, PROBLEM, STATUS, TOP]) app.addSchema(schema)
  await app.register(swagger, {
    openapi: {
      openapi: '3.1.0',
      info: {
        title: 'Decree',
        version: options.version,
        description: 'See docs/reference/http.md.',
        license: { name: 'MIT', identifier: 'MIT' },
      },
      servers: [{ url: '/', description: 'This node.' }],
      components: { securitySchemes: { token: { type: 'http', scheme: 'bearer' } } },
      security: [{}, { token: [] }],
    },
    transform: ({ schema, url, route }) => ({ url, schema: route.method === 'GET' ? describedRead(schema) : schema }),
    refResolver: { buildLocalReference: ({ $id }, _base, _fragment, index) => String($id ?? `schema${index}`) },
  })
  await app.register(async (api) => {
    api.addHook('onRequest', (_request, reply, done) => {
      reply.header('cache-control', 'no-store')
      done()
    })
    const reject = rejectUnsupportedMethods(api)
    const onStreamLimit = limitLogger(log, 'rejected or closed an event stream')
    const streams = new EventStreams(limits, streamsMaxOf(options.connectionsMax), onStreamLimit)
    const context = { limits, log, streams }
    await api.register(async (own) => {
      checkQueries(own)
      for (const add of ROUTES) add(own.withTypeProvider(), sessions, context)
      own.get('/v1/openapi.json', { schema: { hide: true } }, () => app.swagger())
    })
    // These routes skip `checkQueries`, because the stores they emulate (Ogorod and DKV) ignore unknown query
    // parameters.
    for (const add of EMULATED_ROUTES) add(api.withTypeProvider(), sessions, context)
    reject()
  })
  await app.register(addConsole)
  return app
}

/**
 * Omits the query parameters that replace a read's response with a different one. OpenAPI cannot make a response depend
 * on a parameter, and a union with a bare value would leave generated clients without any type.
 */
function describedRead(schema: FastifySchema): FastifySchema {
  const query = schema?.querystring as { readonly properties?: Readonly<Record<string, object>> } | undefined
  const { raw, key: _, ...properties } = query?.properties ?? {}
  return raw === undefined ? schema : { ...schema, querystring: { ...query, properties } }
}

function sendProblem(reply: FastifyReply, problem: Problem): FastifyReply {
  if (problem.status === 401) reply.header('www-authenticate', 'Bearer')
  if (problem.retryAfterMs !== undefined) reply.header('retry-after', Math.ceil(problem.retryAfterMs / 1_000))
  return reply.code(problem.status).type('application/problem+json').send(JSON.stringify(problem))
}

function notFound({ url, method }: FastifyRequest): HttpError {
  const path = url.replace(/\?.*/, '')
  return new HttpError('invalid_argument', 404, `there is no ${method} ${path}; see /v1/openapi.json.`)
}

function unknownEncoding(encoding: string): HttpError {
  return new HttpError(
    'invalid_argument',
    415,
    `the body has the encoding ${encoding}; gzip, br and deflate are supported.`,
  )
}

/**
 * Options shared by both validators. The `int64` format is not checked, because it is only a hint for tools that
 * generate API clients. To speed up startup, we also skip validating the schemas themselves.
 */
const AJV_OPTIONS = { strict: false, formats: { int64: true }, meta: false, validateSchema: false } as const

/** Bodies are validated without coercion. */
const exact = new Ajv(AJV_OPTIONS)
/** Paths, queries and headers need type coercion, because all their values arrive as strings. */
const coercing = new Ajv({ ...AJV_OPTIONS, coerceTypes: 'array', useDefaults: true })

/** Compiles the schemas that validate requests. */
const schemaCompiler: FastifySchemaCompiler<object> = ({ schema, httpPart }) =>
  (httpPart === 'body' ? exact : coercing).compile(schema)
