import type { ChannelCredentials } from '@grpc/grpc-js'
import { hostOf, isLoopback } from '../../proto/transport/address.ts'
import { credentialsFor, PLAIN_CREDENTIALS, renewConnections } from '../../proto/transport/channel.ts'
import { TlsError, type TlsFiles } from '../../proto/transport/tls/credentials.ts'
import { describeTlsError } from '../../proto/transport/tls/errors.ts'
import { ThrottledReporter } from '../../proto/transport/tls/reports.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import type { ListenerTlsOptions } from '../connections/index.ts'
import type { Settings } from '../settings/index.ts'
import { NodeIdentity } from '../tls/identity.ts'
import type { ServerLog } from './log.ts'

/**
 * Reads the certificates. Returns the TLS configuration for incoming connections, and the credentials for connecting to
 * other nodes. If a file is invalid, throws an Error that names it.
 */
export function configureTls(
  tls: Settings['tls'],
  log: ServerLog,
): { readonly protection: ListenerTlsOptions | null; readonly credentials: ChannelCredentials } {
  if (tls === null) return { protection: null, credentials: PLAIN_CREDENTIALS }
  const { files, isOptional, certifiesClients } = tls
  const identity = identityOf(files, log)
  const reports = new ThrottledReporter((address, why) => log.warn({ address, why }, 'TLS connection failed'))
  const credentials = credentialsFor({
    tls: () => identity.context,
    token: null,
    isTlsOptional: isOptional,
    onInsecure: (address, error) => {
      const why = describeTlsError(reasonOf(error))
      if (why !== undefined) reports.add(address, why)
    },
  })
  identity.onChanged = () => renewConnections(credentials)
  const onRejected = (address: string, why: string) => reports.add(address, why)
  return { protection: { identity, isOptional, certifiesClients, onRejected }, credentials }
}

function identityOf(files: TlsFiles, log: ServerLog): NodeIdentity {
  try {
    return new NodeIdentity(files, log)
  } catch (error) {
    throw error instanceof TlsError ? new Error(`${error.message}.`) : error
  }
}

/** Whether other machines can connect to `address` (`host:port`). */
export function isExposed(address: string): boolean {
  return !isLoopback(hostOf(address))
}

/** Whether other machines can reach one of the server's ports for clients without TLS. */
export function isUnprotected({ tls, listen, http, etcd }: Settings): boolean {
  const addresses = [listen, http?.address, etcd]
  return (tls === null || tls.isOptional) && addresses.some((address) => address && isExposed(address))
}
