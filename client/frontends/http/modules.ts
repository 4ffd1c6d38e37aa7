import { modulesOf } from '../../admin/modules/transports.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { tokenOf } from './calls.ts'
import { HttpError } from './problem.ts'
import type { Api } from './schema-types.ts'
import { BOOLEAN, jsonResponse, object, optionalFields, responses, TEXT, TIMEOUT, text } from './schemas.ts'

const NAME = text('The name of the module.')
const VERSION = { name: NAME, hash: text('The SHA-256 of the source.'), deployed: { ...TEXT, format: 'date-time' } }
const PROGRAM = { name: TEXT, canWrite: BOOLEAN }
const SUMMARY = object({ ...VERSION, programs: { type: 'array', items: object(PROGRAM) } })
const MODULE = object({
  ...VERSION,
  programs: { type: 'array', items: object({ ...PROGRAM, signature: TEXT, doc: TEXT }) },
  source: TEXT,
})

/**
 * Adds the routes that let administrators read stored modules. There is no route for deploying a module, because
 * compiling it would block the HTTP thread.
 */
export function addModuleRoutes(app: Api, sessions: SessionPool): void {
  const querystring = optionalFields(TIMEOUT)

  const listing = {
    operationId: 'listModules',
    summary: 'List the stored modules',
    querystring,
    response: responses({
      200: jsonResponse('Sorted by name.', object({ modules: { type: 'array', items: SUMMARY } })),
    }),
  }
  app.get('/v1/modules', { schema: listing }, async (request) => {
    const { timeoutMs } = request.query
    return { modules: await modulesOf(await sessions.accessOf(tokenOf(request))).list({ timeoutMs }) }
  })

  const reading = {
    operationId: 'getModule',
    summary: 'Read the signatures and the source of a stored module',
    params: object({ name: NAME }),
    querystring,
    response: responses({ 200: jsonResponse('The module.', MODULE) }),
  }
  app.get('/v1/modules/:name', { schema: reading }, async (request) => {
    const { timeoutMs } = request.query
    const module = await modulesOf(await sessions.accessOf(tokenOf(request))).get(request.params.name, { timeoutMs })
    if (module === null) throw new HttpError('not_found', 404, 'the module is not deployed.')
    return module
  })
}
