import type { TokensResponse } from '../../proto/gen/decree/v1/store.ts'
import { hasToken } from '../../proto/transport/channel.ts'
import { hashOfSecret, newSecret } from '../../proto/util/secret.ts'
import { checkObject, checkOptions, invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import type { ClusterAccess } from './fetch-status.ts'
import { ADMIN_RETRY_MS_MAX, AdminRejection, type AdminRpc, callLeader, newRequestId } from './leader-client.ts'
import type { ModuleSummary } from './modules/modules.ts'
import { sendToLeader } from './modules/transports.ts'

/** An access token. Only the token's holder knows its secret. */
export interface Token {
  readonly name: string
  /** The key prefixes that the holder may read. An empty string matches all keys. */
  readonly read: readonly string[]
  /** The key prefixes that the holder may write. An empty string matches all keys. */
  readonly write: readonly string[]
  /** The stored programs that the holder may call, such as `bank.transfer` or `bank.*`. */
  readonly call: readonly string[]
  /** The holder has full access, including the `decree/admin` operations. */
  readonly admin: boolean
  /** Null if the token never expires. */
  readonly expires: Date | null
  readonly created: Date
  /** A suspended token is rejected until it is resumed. */
  readonly suspended: boolean
  /** Identifies the token in the metrics. */
  readonly id: string
}

/** The settings for a new token. The token has only the permissions set in `read`, `write`, `call` and `admin`. */
export interface NewToken extends Partial<Omit<Token, 'name' | 'created' | 'suspended' | 'id'>> {
  /** The token's name: 1 to 64 characters, each a letter, a digit or one of `.@:+-_`. */
  readonly name: string
  /** Accepts a first token on a cluster that other machines can reach without TLS. Default false. */
  readonly withoutTls?: boolean | undefined
}

/** The rights of a token. An omitted right is not granted. */
export type TokenRights = Pick<NewToken, 'read' | 'write' | 'call' | 'admin'>

/** A token that was added. */
export interface AddedToken {
  readonly name: string
  /** Pass this as the `token` option of `connect`. It cannot be retrieved later. */
  readonly secret: string
  /** Whether this is the cluster's first token. Adding the first token turns on authentication for all requests. */
  readonly isFirst: boolean
  /** The grants in `call` that match no deployed program. They take effect once such a program is deployed. */
  readonly unmatchedGrants: readonly string[]
}

export async function listTokens(access: ClusterAccess, timeoutMs = ADMIN_RETRY_MS_MAX): Promise<readonly Token[]> {
  return tokensIn(await fetchTokens(access, timeoutMs))
}

function fetchTokens(access: ClusterAccess, timeoutMs: number): Promise<TokensResponse> {
  return callLeader<TokensResponse>(access, timeoutMs, (client, ...rest) => client.listTokens({}, ...rest))
}

export function tokensIn({ tokens }: TokensResponse): readonly Token[] {
  return tokens.map(({ expiresMs, createdMs, suspended = false, id = '', ...rights }) => ({
    ...rights,
    expires: expiresMs === 0 ? null : new Date(expiresMs),
    created: new Date(createdMs),
    suspended,
    id,
  }))
}

const RIGHTS = { read: true, write: true, call: true, admin: true } as const

/** Builds the request that adds a token. The secret is generated here, and the servers store only a hash of it. */
export function additionOf(given: NewToken) {
  checkOptions(given, { name: true, ...RIGHTS, expires: true, withoutTls: true })
  const { name, expires = null, withoutTls, ...rights } = given
  const secret = newSecret()
  const token = { name, ...encodeRights(rights), expiresMs: encodeExpiry(expires), createdMs: 0 }
  return { secret, request: { token, hash: hashOfSecret(secret), requestId: newRequestId(), withoutTls } }
}

function encodeExpiry(expires: Date | null): number {
  if (expires === null) return 0
  if (expires instanceof Date && expires.getTime() > 0) return expires.getTime()
  throw invalid(`expires is ${String(expires)}; it must be a Date`)
}

/** A change of a token's validity. */
export type Validity = Pick<Token, 'suspended'> | Pick<Token, 'expires'>

/** Builds the request that suspends, resumes or extends a token. */
export function validityChangeOf(name: string, validity: Validity) {
  const change = 'suspended' in validity ? validity : { expiresMs: encodeExpiry(validity.expires) }
  return { name, ...change, requestId: newRequestId() }
}

export async function setTokenValidity(
  access: ClusterAccess,
  name: string,
  validity: Validity,
  patienceMs = ADMIN_RETRY_MS_MAX,
): Promise<void> {
  const request = validityChangeOf(name, validity)
  await callLeader(access, patienceMs, (client, ...rest) => client.setTokenValidity(request, ...rest))
}

/** Builds the request that replaces the rights of one of the listed tokens. */
export function updateOf({ tokens }: TokensResponse, name: string, rights: TokenRights) {
  checkOptions<object>(checkObject(rights, 'the rights'), RIGHTS)
  const expected = tokens.find((token) => token.name === name)
  if (expected === undefined) throw invalid(`there is no token ${JSON.stringify(name)}.`)
  return { token: { ...expected, ...encodeRights(rights) }, expected, requestId: newRequestId() }
}

function encodeRights({ read = [], write = [], call = [], admin = false }: TokenRights) {
  // A string would be spread into its characters, each of which is a much wider prefix.
  if ([read, write, call].some((list) => list.length > 1 && typeof list === 'string'))
    throw invalid('read, write and call must be lists')
  return { read: [...read], write: [...write], call: [...call], admin }
}

export async function updateToken(
  access: ClusterAccess,
  name: string,
  rights: TokenRights,
  patienceMs = ADMIN_RETRY_MS_MAX,
): Promise<Pick<AddedToken, 'unmatchedGrants'>> {
  const request = updateOf(await fetchTokens(access, patienceMs), name, rights)
  const unmatchedGrants = await findUnmatchedGrants(access, request.token.call, patienceMs)
  await callLeader(access, patienceMs, (client, ...rest) => client.updateToken(request, ...rest))
  return { unmatchedGrants }
}

export async function addToken(
  access: ClusterAccess,
  token: NewToken,
  patienceMs = ADMIN_RETRY_MS_MAX,
): Promise<AddedToken> {
  const { secret, request } = additionOf(token)
  const { name, call } = request.token
  // Check the grants first, because a failure after the token was added would lose its secret.
  const unmatchedGrants = await findUnmatchedGrants(access, call, patienceMs)
  const add: AdminRpc<TokensResponse> = (client, ...rest) => client.addToken(request, ...rest)
  const { tokens } = await callLeader(access, patienceMs, add).catch((error: unknown) => {
    const isLockedOut = error instanceof DecreeError && error.code === 'not_allowed' && !hasToken(access.credentials)
    if (!isLockedOut) throw error
    // Adding the cluster's first token turns authentication on. If that response is lost, the automatic retry is
    // rejected because it carries no token. The request is idempotent, so we can safely send it again, authenticated
    // with the new token.
    return callLeader<TokensResponse>(access, patienceMs, (client, metadata, ...rest) => {
      metadata.set('authorization', `Bearer ${secret}`)
      return add(client, metadata, ...rest)
    }).catch(() => {
      throw error
    })
  })
  return { name, secret, isFirst: tokens.every((each) => each.name === name), unmatchedGrants }
}

async function findUnmatchedGrants(
  access: ClusterAccess,
  grants: readonly string[],
  patienceMs: number,
): Promise<readonly string[]> {
  if (grants.length === 0) return []
  try {
    return unmatchedIn((await sendToLeader(access, { type: 'list' }, patienceMs)).modules, grants)
  } catch (error) {
    // The cluster rejects the listing if a module is damaged. That must not prevent adding a token.
    if (error instanceof AdminRejection) return []
    throw error
  }
}

/** Returns the grants that match none of the modules' programs. */
export function unmatchedIn(
  modules: readonly Pick<ModuleSummary, 'name' | 'programs'>[],
  grants: readonly string[],
): readonly string[] {
  const known = new Set(
    modules.flatMap(({ name, programs }) => [`${name}.*`, ...programs.map((program) => `${name}.${program.name}`)]),
  )
  return grants.filter((grant) => !known.has(grant))
}

export async function revokeToken(access: ClusterAccess, name: string, patienceMs = ADMIN_RETRY_MS_MAX): Promise<void> {
  const request = { name, requestId: newRequestId() }
  await callLeader(access, patienceMs, (client, ...rest) => client.revokeToken(request, ...rest))
}

const UNITS_MS: Readonly<Record<string, number>> = { m: 60_000, h: 3_600_000, d: 86_400_000 }

/** Parses a duration such as `12h` or `90d` into milliseconds. Returns undefined for invalid input. */
export function parseValidity(text: string): number | undefined {
  const [, count, unit = ''] = /^(\d{1,5})([mhd])$/.exec(text) ?? []
  const ms = Number(count) * (UNITS_MS[unit] ?? Number.NaN)
  return ms > 0 ? ms : undefined
}
