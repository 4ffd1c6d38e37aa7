import { decodeTokenRequest, decodeTokenUpdate, type LocalNode, type TokenRequest } from '../../node/runtime/local.ts'
import type { AdminTokens } from '../admin/administer.ts'
import { cancellable } from '../admin/cancellable.ts'
import { ADMIN_RETRY_MS_MAX, checkAdminResponse, newRequestId, retryTemporaryFailures } from '../admin/leader-client.ts'
import type { AdminModules } from '../admin/modules/modules.ts'
import { additionOf, tokensIn, unmatchedIn, updateOf, type Validity, validityChangeOf } from '../admin/tokens.ts'
import { CALL_OPTIONS, checkOptions, invalid } from '../arguments.ts'
import type { CallOptions } from '../session/call.ts'

/** Manages the access tokens of an in-process cluster. No token is needed for that. */
export function tokensInProcess(leader: (timeoutMs: number) => Promise<LocalNode>, modules: AdminModules): AdminTokens {
  const send = (request: TokenRequest, options: CallOptions = {}) =>
    cancellable(options, (signal) => {
      checkOptions(options, CALL_OPTIONS)
      const { timeoutMs = ADMIN_RETRY_MS_MAX } = options
      const attempt = async () => {
        const { address, running } = await leader(timeoutMs)
        const stopped = { leader: '', why: `${address} has stopped`, temporary: true, tokens: [] }
        const response = (await running?.administration.changeTokens(request)) ?? stopped
        return checkAdminResponse(response, request.type === 'list' ? 'none' : 'unknown')
      }
      return retryTemporaryFailures(timeoutMs, attempt, signal)
    })
  const setValidity = async (name: string, validity: Validity, options?: CallOptions) =>
    void (await send({ type: 'validity', ...validityChangeOf(name, validity) }, options))
  return {
    list: async (options) => tokensIn(await send({ type: 'list' }, options)),
    async add(token, options) {
      const { secret, request } = additionOf(token)
      const unmatchedGrants = unmatchedIn(await modules.list(options), request.token.call)
      const { tokens } = await send(
        checked(() => decodeTokenRequest(request)),
        options,
      )
      return { name: token.name, secret, isFirst: tokens.every(({ name }) => name === token.name), unmatchedGrants }
    },
    async update(name, rights, options) {
      const request = updateOf(await send({ type: 'list' }, options), name, rights)
      const unmatchedGrants = unmatchedIn(await modules.list(options), request.token.call)
      await send(
        checked(() => decodeTokenUpdate(request)),
        options,
      )
      return { unmatchedGrants }
    },
    suspend: (name, options) => setValidity(name, { suspended: true }, options),
    resume: (name, options) => setValidity(name, { suspended: false }, options),
    extend: (name, expires, options) => setValidity(name, { expires }, options),
    revoke: async (name, options) => void (await send({ type: 'revoke', name, requestId: newRequestId() }, options)),
  }
}

function checked(decode: () => TokenRequest): TokenRequest {
  try {
    return decode()
  } catch (error) {
    throw error instanceof Error ? invalid(error.message) : error
  }
}
