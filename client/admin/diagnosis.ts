import type { ChannelCredentials } from '@grpc/grpc-js'
import { connectSession } from '../connect.ts'
import { DecreeError } from '../errors.ts'
import { dialGrpc } from '../session/grpc.ts'
import type { Session } from '../session/session.ts'
import { type ClusterAccess, fetchClusterStatus } from './fetch-status.ts'
import { assessHealth } from './health.ts'

/** A session and the credentials that it uses to connect to the cluster. */
export interface ClusterConnection {
  readonly session: Session
  readonly credentials: ChannelCredentials
}

/** The timeout for the status requests that the client sends to diagnose an outage or a timed-out call. */
export const DIAGNOSIS_TIMEOUT_MS = 500

/** Returns a `ClusterAccess` for all servers known to the session. */
export function accessOf({ session, credentials }: ClusterConnection): ClusterAccess {
  return { servers: session.routes.all.map(({ address }) => address), credentials }
}

/**
 * Adds the likely cause to a timeout error if the cluster is unhealthy, for example if it has no majority. Returns
 * other errors unchanged.
 */
export async function diagnose(thrown: unknown, connection: ClusterConnection): Promise<DecreeError> {
  const error = DecreeError.from(thrown)
  if (error.code !== 'timeout') return error
  const servers = await fetchClusterStatus(accessOf(connection), { timeoutMs: DIAGNOSIS_TIMEOUT_MS })
  const { isHealthy, summary } = assessHealth(servers)
  if (isHealthy || !servers.some(({ reached }) => reached)) return error
  const { outcome, requestId } = error
  const request = requestId === undefined ? '' : ` (request ${requestId})`
  const effect = outcome === 'none' ? 'it had no effect' : `it may have taken effect${request}`
  return new DecreeError(error.code, `${summary}; ${effect}`, { outcome, requestId, cause: error })
}

/** Calls `act` and then closes the connection. Any error from `act` is rethrown as a DecreeError. */
export async function withConnection<T>(
  connection: ClusterConnection,
  act: (session: Session) => Promise<T>,
): Promise<T> {
  try {
    return await act(connection.session)
  } catch (thrown) {
    throw await diagnose(thrown, connection)
  } finally {
    connection.session.close()
  }
}

/** Like `withConnection`, but opens a new connection. `act` also receives a `ClusterAccess` for all known servers. */
export async function withCluster<T>(
  { servers, credentials, signal }: ClusterAccess,
  timeoutMs: number | undefined,
  act: (session: Session, all: ClusterAccess) => Promise<T>,
): Promise<T> {
  const session = await connectSession({ servers, timeoutMs, signal }, undefined, dialGrpc(credentials))
  const connection = { session, credentials }
  return withConnection(connection, (session) => act(session, { ...accessOf(connection), signal }))
}
