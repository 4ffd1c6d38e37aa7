import { ACCESS_KEY, type Caller, isValid, type Rights, type Token, Tokens } from '../../access/index.ts'
import { GRANTS_KEY } from '../../codec/modules.ts'
import { checkAdminAccess } from '../admission/access.ts'
import { overloadedFailure } from '../admission/rejections.ts'
import type { ChangeContext } from '../host.ts'
import type { LeaderState } from '../leader-state.ts'
import { entryBytes } from '../pending/patch-size.ts'
import { type Failure, failed, type Respond, type Response, type TokenRequest } from '../requests.ts'
import { removalsIn } from './manage-modules.ts'
import { checkNotRestoring } from './restore.ts'

type Context = Omit<ChangeContext, 'shortage'>

/**
 * The maximum total size of all tokens, in bytes. The list of tokens must stay small, because it is rewritten on every
 * change, and is read in full whenever a token is used for the first time.
 */
const TOKENS_BYTES_MAX = 256 * 1024
/** The number of changes whose retries are recognized. Clients retry for about ten seconds. */
const REQUEST_IDS_MAX = 256
/** The retry delay that we suggest to the client when the current batch has no room for the token list. */
const RETRY_DELAY_MS = 50

/**
 * Lists, adds, changes or revokes tokens, and responds with the resulting token list (see `Tokens.encode`). A change applies to
 * all requests executed afterwards.
 *
 * Repeating a `requestId`, or adding an existing token (same name and hash), is a no-op.
 */
export function changeTokens(
  leaderState: LeaderState,
  request: TokenRequest,
  caller: Caller | undefined,
  respond: Respond,
  context: Context,
): void {
  const { layers, tokens } = leaderState
  const respondWhenChosen = (response: Response): void =>
    leaderState.reads.add(respond, response, layers.newestUnchosen)
  const rejection = checkAdminAccess(tokens, caller, context)
  if (rejection !== null) return respondWhenChosen(rejection)
  const all: readonly Token[] = tokens?.all ?? []
  const { requestId } = request
  const applied = tokens?.requestIds ?? []
  const isRetry = requestId !== undefined && applied.includes(requestId)
  if (request.type === 'list' || isRetry) return respondWhenChosen(tokenListResponse(tokens, layers.revision))
  const restoring = checkNotRestoring(leaderState)
  if (restoring !== null) return respondWhenChosen(restoring)
  const changed =
    request.type === 'add' ? addToken(leaderState, request.token, context) : replaceToken(all, request, context)
  if ('code' in changed) return respondWhenChosen(changed)
  if (changed === all) return respondWhenChosen(tokenListResponse(tokens, layers.revision))
  const addsGrants = changed.some((token) => (token.call ?? []).length > 0 && !all.includes(token))
  const next = new Tokens(changed, applied.concat(requestId ?? []).slice(-REQUEST_IDS_MAX))
  const value = next.encode()
  const removals = addsGrants ? removalsIn(layers) : []
  const bytes = entryBytes(ACCESS_KEY, value) + (addsGrants ? entryBytes(GRANTS_KEY, removals) : 0)
  if (bytes > TOKENS_BYTES_MAX)
    return respondWhenChosen(failed('limit_exceeded', 'there are too many tokens; revoke some first.'))
  const { building } = layers
  if (building.bytes + bytes > context.batchBytesMax) {
    return respondWhenChosen(overloadedFailure('the tokens do not fit into the next decree', RETRY_DELAY_MS))
  }
  const version = tokens === null ? 0 : (layers.replacedEntry(ACCESS_KEY)?.version ?? -1) + 1
  building.revision += 1
  building.bytes += bytes
  building.count += 1
  layers.put(ACCESS_KEY, { revision: building.revision, version, value })
  if (addsGrants) layers.put(GRANTS_KEY, { revision: building.revision, version: 0, value: removals })
  leaderState.tokens = next
  building.responses.push({ respond, response: tokenListResponse(next, building.revision) })
}

function tokenListResponse(tokens: Tokens | null, revision: number): Response {
  return { type: 'committed', revision, reads: new Map(), value: tokens?.encode() ?? [], complete: true }
}

function addToken(
  { tokens }: LeaderState,
  token: Omit<Token, 'createdMs'>,
  context: Context,
): readonly Token[] | Failure {
  const all = tokens?.all ?? []
  const existing = all.find(({ name }) => name === token.name)
  if (existing?.hash === token.hash) return all
  if (existing !== undefined) {
    return failed(
      'invalid_argument',
      `a token ${JSON.stringify(token.name)} already exists; revoke it, or choose another name.`,
    )
  }
  const createdMs = context.timeMs()
  if (!isValid(token, () => createdMs)) {
    return failed('invalid_argument', 'the token would have expired already. Compare the clocks of the machines.')
  }
  if (all.length > 0) return [...all, { ...token, createdMs }]
  if (!token.isAdmin || token.expiresMs !== null) {
    const why = 'once a token exists, every request needs one'
    return failed(
      'invalid_argument',
      `${why}. So the first one must allow administration and never expire: use --admin without --expires.`,
    )
  }
  return [{ ...token, createdMs }]
}

function replaceToken(
  all: readonly Token[],
  request: Extract<TokenRequest, { name: string }>,
  { timeMs }: Context,
): readonly Token[] | Failure {
  const { name } = request
  const token = all.find((each) => each.name === name)
  if (token === undefined) return failed('invalid_argument', `there is no token ${JSON.stringify(name)}.`)
  const changed =
    request.type === 'revoke'
      ? null
      : request.type === 'update'
        ? withRights(token, request)
        : withValidity(token, request, timeMs())
  if (changed === token) return all
  if (changed !== null && 'code' in changed) return changed
  const left = all.flatMap((each) => (each === token ? (changed ?? []) : each))
  if (left.some((each) => each.isAdmin && isValid(each, timeMs))) return left
  return failed(
    'invalid_argument',
    `${JSON.stringify(name)} is the last token that allows administration; add another one first.`,
  )
}

function withRights(token: Token, { rights, expected }: Extract<TokenRequest, { type: 'update' }>): Token | Failure {
  if (haveSameRights(token, rights)) return token
  if (haveSameRights(token, expected)) return { ...token, call: [], ...rights }
  const name = JSON.stringify(token.name)
  return failed('invalid_argument', `another client has changed the rights of ${name} in the meantime.`)
}

function withValidity(
  token: Token,
  request: Extract<TokenRequest, { type: 'validity' }>,
  nowMs: number,
): Token | Failure {
  const name = JSON.stringify(token.name)
  const isSuspended = request.suspended ?? token.isSuspended === true
  const expiresMs = request.expiresMs === undefined ? token.expiresMs : request.expiresMs || null
  if (expiresMs !== null && expiresMs < (token.expiresMs ?? Number.POSITIVE_INFINITY))
    return failed('invalid_argument', `${name} is already valid for longer than that.`)
  if (!isSuspended && !isValid({ expiresMs }, () => nowMs))
    return failed('invalid_argument', `${name} would still be expired; extend it to a time in the future.`)
  return { ...token, isSuspended, expiresMs }
}

function haveSameRights(a: Rights, b: Rights): boolean {
  const textOf = ({ read, write, call = [], isAdmin }: Rights) => JSON.stringify([read, write, call, isAdmin])
  return textOf(a) === textOf(b)
}
