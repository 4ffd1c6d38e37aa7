import { nodeAddress } from '../../admin/administer.ts'
import type { RequestedChange } from '../../admin/member-plan.ts'
import { changeMembers } from '../../admin/members.ts'
import { DecreeError } from '../../errors.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { type TimedRequest, tokenOf } from './calls.ts'
import { HttpError } from './problem.ts'
import type { Api } from './schema-types.ts'
import { INTEGER, jsonResponse, object, optionalFields, responses, text } from './schemas.ts'

const ADDRESS = text('The address of the node, as `host:port` or `host`. The default port is 50051.')

const BODY = {
  ...object(
    { address: ADDRESS },
    {
      replaces: text('The member to replace. Use the same address to replace a member that has lost its data.'),
    },
  ),
  additionalProperties: false,
} as const

const TIMEOUT = {
  timeoutMs: {
    ...INTEGER,
    minimum: 1,
    maximum: 600_000,
    default: 5_000,
    description: 'How long to wait for the change. The change continues after the timeout.',
  },
} as const

const OUTCOME = object(
  {
    status: {
      enum: ['done', 'waiting'],
      description: '`waiting` means that the change is in progress. Repeat the request to keep waiting.',
    },
    why: { type: ['string', 'null'], description: 'The progress of the change.' },
  },
  {
    members: { type: 'array', items: ADDRESS },
    tolerates: { ...INTEGER, description: 'How many members can fail.' },
  },
)

/** Adds the routes for membership changes. */
export function addMemberRoutes(app: Api, sessions: SessionPool): void {
  const change = async (request: TimedRequest, requested: RequestedChange, isConfirmed: boolean) => {
    let progress = ''
    const options = {
      // The client's deadline applies even if the change is making progress.
      signal: AbortSignal.timeout(request.query.timeoutMs),
      onProgress: (text: string) => {
        progress = text
      },
      confirm: (warning: string) => {
        if (isConfirmed) return true
        throw new HttpError('needs_confirmation', 409, warning)
      },
    }
    const token = tokenOf(request)
    // Check for admin rights first. Otherwise any client could make this node connect to an arbitrary address.
    await sessions.admission.checkAdministrator(token)
    try {
      const { members, tolerates } = await changeMembers(await sessions.accessOf(token), requested, options)
      return { status: 'done', why: null, members, tolerates }
    } catch (error) {
      if (error instanceof DecreeError && error.code === 'cancelled') return { status: 'waiting', why: progress }
      throw error
    }
  }
  const response = responses({ 200: jsonResponse('The change is complete or in progress.', OUTCOME) })

  const adding = {
    operationId: 'addMember',
    summary: 'Add a running node as a member, optionally replacing another member',
    querystring: optionalFields(TIMEOUT),
    body: BODY,
    response,
  }
  app.post('/v1/members', { schema: adding }, (request) => {
    const { address, replaces } = request.body
    const node = nodeAddress(address)
    const requested: RequestedChange =
      replaces === undefined
        ? { type: 'add', address: node }
        : { type: 'replace', old: nodeAddress(replaces), address: node }
    return change(request, requested, false)
  })

  const confirmed = {
    type: 'boolean',
    default: false,
    description:
      'Proceed even if the resulting cluster tolerates no failure. Otherwise such a request fails with `needs_confirmation`.',
  } as const
  const removing = {
    operationId: 'removeMember',
    summary: 'Remove a member, or cancel its addition',
    params: object({ address: ADDRESS }),
    querystring: optionalFields({ ...TIMEOUT, confirmed }),
    response,
  }
  app.delete('/v1/members/:address', { schema: removing }, (request) =>
    change(request, { type: 'remove', address: nodeAddress(request.params.address) }, request.query.confirmed),
  )
}
