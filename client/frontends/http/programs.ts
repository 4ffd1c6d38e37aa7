import { responseJson } from '../../json/response.ts'
import { requestText } from '../../program/dry-run.ts'
import { callText } from '../../program/named.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { runCall } from './calls.ts'
import type { Api } from './schema-types.ts'
import {
  DRY_RUN_RESULT,
  IDEMPOTENCY,
  jsonResponse,
  object,
  optionalFields,
  responses,
  TIMEOUT,
  text,
} from './schemas.ts'

const PROGRAM = text('See docs/reference/language.md.')
const PARAMETERS = {
  type: 'object',
  additionalProperties: true,
  description: 'Values by name: `name` for `$name`.',
} as const
const READS = {
  type: 'boolean',
  description: 'With false, `reads` is empty in the result, and does not count toward its size limit. Default: true.',
} as const
const WARNINGS = {
  type: 'boolean',
  description: 'With false, a run near a limit is not reported in `warning`, by `doctor` or in metrics. Default: true.',
} as const
const PROFILE = { type: 'boolean', description: 'Adds the cost of each line and helper. Default: false.' } as const
export const BODY = {
  ...object({ program: PROGRAM }, { parameters: PARAMETERS, reads: READS }),
  additionalProperties: false,
} as const
export const CALL = {
  params: object({ name: text('The module and the program, separated by a dot.') }),
  body: { ...PARAMETERS, type: ['object', 'null'], description: 'The arguments by name.' },
} as const

/** Adds the routes that run programs. */
export function addProgramRoutes(app: Api, sessions: SessionPool): void {
  const result = jsonResponse('The result, including that of an `abort`.', { $ref: 'Result#' })
  const schema = {
    operationId: 'run',
    summary: 'Run a program as one transaction',
    querystring: optionalFields({ ...TIMEOUT, warnings: WARNINGS }),
    headers: optionalFields(IDEMPOTENCY),
    body: BODY,
    response: responses({ 200: result }, ['409', '422']),
  }
  app.post('/v1/run', { schema, config: { valueDepth: 2 } }, async (request, reply) => {
    const { program: text, parameters = {}, reads = true } = request.body
    // `name` is used to check that a retry matches the original request. Make it depend on the `reads` option, so that
    // changing the option counts as a mismatch.
    const name = reads ? text : `without reads: ${text}`
    const response = await runCall(sessions, request, reply, { name, text, parameters, reads, isOfClient: true })
    return reply.type('application/json').send(responseJson(response))
  })

  const calling = {
    ...schema,
    operationId: 'call',
    summary: 'Call a stored program as one transaction',
    ...CALL,
  } as const
  app.post('/v1/call/:name', { schema: calling, config: { valueDepth: 1 } }, async (request, reply) => {
    const program = { text: callText(request.params.name), parameters: request.body ?? {}, isOfClient: true }
    return reply.type('application/json').send(responseJson(await runCall(sessions, request, reply, program)))
  })

  // Dry runs have separate routes, so that a misplaced option cannot commit.
  const trying = {
    querystring: optionalFields({ ...TIMEOUT, warnings: WARNINGS, profile: PROFILE }),
    response: responses({ 200: jsonResponse('The result, and the writes unless it aborted.', DRY_RUN_RESULT) }, [
      '409',
      '422',
    ]),
  }
  const dryRun = { ...trying, operationId: 'dryRun', summary: 'Run a program without committing', body: BODY }
  app.post('/v1/dry-run', { schema: dryRun, config: { valueDepth: 2 } }, async (request, reply) => {
    const { parameters = {}, reads = true } = request.body
    const program = {
      text: requestText(request.body.program, true, request.query.profile),
      parameters,
      reads,
      isOfClient: true,
    }
    return reply.type('application/json').send(responseJson(await runCall(sessions, request, reply, program)))
  })

  const dryCall = {
    ...trying,
    operationId: 'dryRunCall',
    summary: 'Call a stored program without committing',
    ...CALL,
  }
  app.post('/v1/dry-run/:name', { schema: dryCall, config: { valueDepth: 1 } }, async (request, reply) => {
    const program = {
      text: requestText(callText(request.params.name), true, request.query.profile),
      parameters: request.body ?? {},
      isOfClient: true,
    }
    return reply.type('application/json').send(responseJson(await runCall(sessions, request, reply, program)))
  })
}
