import { type ChannelCredentials, status as codes, type ServiceError } from '@grpc/grpc-js'
import { type StatusResponse, StoreClient } from '../../proto/gen/decree/v1/store.ts'
import { describeTlsError } from '../../proto/transport/tls/errors.ts'
import { SUBJECT_TRAILER, TOKEN_SUBJECT } from '../../proto/wire/error-codes.ts'
import { OWN_CONNECTION_OPTIONS } from '../limits.ts'
import { describeConnectError } from '../session/connect-errors.ts'
import { unary } from '../session/unary.ts'

/** The addresses and credentials with which admin operations connect to a cluster. */
export interface ClusterAccess {
  /** The `host:port` addresses of the nodes to contact first. These seed nodes report the addresses of the others. */
  readonly servers: readonly string[]
  readonly credentials: ChannelCredentials
  /** When this signal fires, all requests fail immediately, as if no server were reachable. */
  readonly signal?: AbortSignal | undefined
}

export type ServerStatus =
  | {
      readonly address: string
      readonly reached: true
      readonly status: StatusResponse
      /** If a state hash was requested but the server did not return it, this is the reason. */
      readonly unhashed?: string
    }
  | NoStatus

/** A node that has not responded. */
export interface AbsentNode {
  readonly address: string
  readonly reached: false
  readonly why: string
}

/** A server that returned no status. */
export interface NoStatus extends AbsentNode {
  /** The server is reachable, but one side rejected the other's token or certificate. */
  readonly isRejection?: boolean
  /** The node has responded with UNAUTHENTICATED: it does not accept the caller's token or certificate. */
  readonly isUnauthenticated?: boolean
  /** The host refused the connection: nothing is listening at this address. */
  readonly isStopped?: boolean
  /** The request timed out. */
  readonly isTimeout?: boolean
}

export interface FetchStatusOptions {
  /**
   * Also requests a hash of each node's state. To compute the hash, a node must read all of its data. Default false.
   */
  readonly hash?: boolean | undefined
  /** The timeout for each server, in milliseconds. Default 2,000, or with `hash`, 60,000 plus 500 per MiB of data. */
  readonly timeoutMs?: number | undefined
}

interface RequestOptions extends FetchStatusOptions {
  /** Also request each node's current activity and recent events. */
  readonly load?: boolean
}

const STATUS_TIMEOUT_MS = 2_000
const HASH_TIMEOUT_MS = 60_000
const HASH_MS_PER_MIB = 500

/**
 * Fetches the status of the seed nodes, and of every member and joining node that they report. The result is sorted by
 * address.
 */
export async function fetchClusterStatus(
  access: ClusterAccess,
  { hash = false, load = false, timeoutMs }: RequestOptions = {},
): Promise<readonly ServerStatus[]> {
  const found = new Map<string, ServerStatus>()
  let next = new Set(access.servers)
  while (next.size > 0) {
    const asked = await Promise.all([...next].map((address) => fetchNodeStatus(access, address, { load, timeoutMs })))
    for (const server of asked) found.set(server.address, server)
    const named = asked.flatMap((server) => (server.reached ? reportedAddresses(server.status) : []))
    next = new Set(named.filter((address) => !found.has(address)))
  }
  const servers = deduplicateNodes([...found.values()]).sort((a, b) => (a.address < b.address ? -1 : 1))
  if (!hash) return servers
  // Request all hashes concurrently, so that the nodes are likely to be at the same slot. Hashes from different
  // slots cannot be compared.
  return Promise.all(
    servers.map(async (server) => {
      if (!server.reached) return server
      const hashMs = HASH_TIMEOUT_MS + HASH_MS_PER_MIB * Math.floor((server.status.held?.usedBytes ?? 0) / 2 ** 20)
      const hashed = await fetchNodeStatus(access, server.address, { hash, timeoutMs: timeoutMs ?? hashMs })
      return hashed.reached ? hashed : { ...server, unhashed: hashed.why }
    }),
  )
}

/**
 * Returns the addresses that a node reports in its status: the members, and any node that is joining. If the reporting
 * node does not belong to a cluster yet, the result also includes the peers that it is waiting for.
 */
export function reportedAddresses({ cluster, members, change, process }: StatusResponse): readonly string[] {
  const awaited = cluster === '' ? (process?.settings?.nodeIps ?? []) : []
  const added = change?.add === undefined ? [] : [change.add]
  return [...[...members, ...added].map(({ address }) => address), ...awaited]
}

/**
 * Keeps one status per node, since a node may be known by several addresses. Among the addresses that responded,
 * prefers the one that the node advertises.
 */
export function deduplicateNodes(servers: readonly ServerStatus[]): ServerStatus[] {
  const names = new Map<string, string>()
  for (const server of servers) {
    if (!server.reached) continue
    const { id, address } = server.status
    if (!names.has(id) || server.address === address) names.set(id, server.address)
  }
  const own = new Set(servers.flatMap((server) => (server.reached ? [server.status.address] : [])))
  return servers.filter((server) => {
    if (!server.reached) return !own.has(server.address)
    return server.status.id === '' || names.get(server.status.id) === server.address
  })
}

/** Requests the status of a single server, without contacting the rest of the cluster. */
export async function fetchNodeStatus(
  { credentials, signal }: Omit<ClusterAccess, 'servers'>,
  address: string,
  options: RequestOptions = {},
): Promise<ServerStatus> {
  const client = new StoreClient(address, credentials, OWN_CONNECTION_OPTIONS)
  return fetchStatusWithClient(client, address, options, signal).finally(() => client.close())
}

/** Like `fetchNodeStatus`, but reuses a connection. */
export async function fetchStatusWithClient(
  client: StoreClient,
  address: string,
  { hash = false, load = false, timeoutMs = STATUS_TIMEOUT_MS }: RequestOptions,
  signal?: AbortSignal,
): Promise<ServerStatus> {
  try {
    const asking = unary<StatusResponse>((...rest) => client.status({ hash, load }, ...rest), { timeoutMs, signal })
    return { address, reached: true, status: await asking }
  } catch (error) {
    const rpcError = error as ServiceError
    return { address, reached: false, why: describeRpcError(rpcError, timeoutMs), ...classifyStatusError(rpcError) }
  }
}

/**
 * Returns the `DecreeError.subject` for a failed admin RPC. The subject identifies what was rejected, such as the
 * token.
 */
export function subjectOfStatus({ code, metadata }: ServiceError): string | undefined {
  if (code === codes.UNAUTHENTICATED) return TOKEN_SUBJECT
  return metadata?.get(SUBJECT_TRAILER)[0]?.toString()
}

function classifyStatusError(error: ServiceError): Omit<NoStatus, keyof AbsentNode> {
  const { code, details } = error
  // Detect a rejected token by the error's subject. The status code is not enough: a node that is cut off from the
  // cluster rejects unknown tokens with UNAVAILABLE rather than UNAUTHENTICATED.
  const isAboutAccess = code === codes.PERMISSION_DENIED || subjectOfStatus(error) === TOKEN_SUBJECT
  return {
    isRejection: isAboutAccess || describeTlsError(details) !== undefined,
    isUnauthenticated: code === codes.UNAUTHENTICATED,
    isStopped: /ECONNREFUSED/.test(details),
    ...(code === codes.DEADLINE_EXCEEDED && { isTimeout: true }),
  }
}

/** Formats a table cell that explains why a server returned no status. */
export function formatAbsentNode({ why, isRejection = false }: NoStatus): string {
  return `${isRejection ? 'refused' : 'unreachable'}: ${why}`
}

/** Describes a server that returned no status, for use in machine-readable output. */
export function toAbsentNode({ address, reached, why }: NoStatus): AbsentNode {
  return { address, reached, why }
}

export function describeRpcError({ code, details }: ServiceError, timeoutMs: number): string {
  switch (code) {
    case codes.DEADLINE_EXCEEDED:
      return `no answer within ${timeoutMs} ms`
    case codes.UNIMPLEMENTED:
      return 'the server at this address is not a compatible Decree node'
    default:
      return describeConnectError(details)
  }
}
