import { unescape as decoded } from 'node:querystring'
import { type ChannelCredentials, credentials } from '@grpc/grpc-js'
import type { AuthenticateRequest } from '../../../../proto/gen/etcd.ts'
import { isAddress } from '../../../../proto/transport/address.ts'
import { credentialsFor } from '../../../../proto/transport/channel.ts'
import { contextOf, readIdentity, TlsError } from '../../../../proto/transport/tls/credentials.ts'
import { UsageError } from '../../usage.ts'

/** A parsed etcd URL. */
export interface EtcdUrl {
  /** The URL without its credentials and query parameters. */
  readonly name: string
  /** The `host:port` address of each etcd member. */
  readonly addresses: readonly string[]
  readonly credentials: ChannelCredentials
  /** Null if etcd does not use authentication. */
  readonly user: AuthenticateRequest | null
}

const URL_PATTERN = /^(etcds?):\/\/(?:([^/?@:]*):([^/?]*)@)?([^/?@]+)\/?(?:\?(.*))?$/
const DEFAULT_PORT = 2379
/** The URL parameters that specify TLS files. Their names match the `etcdctl` options. */
const TLS_NAMES = { ca: 'cacert', cert: 'cert', key: 'key' } as const

/**
 * Parses an `etcd://` or `etcds://` URL. Throws a `UsageError` if the URL is invalid. The error message never includes
 * the password.
 */
export function parseEtcdUrl(text: string): EtcdUrl {
  const [, protocol, name, password, hosts = '', parameters = ''] = URL_PATTERN.exec(text) ?? []
  const addresses = hosts.split(',').map((host) => (/:\d+$/.test(host) ? host : `${host}:${DEFAULT_PORT}`))
  if (!addresses.every(isAddress)) {
    throw new UsageError(
      'copy expects an etcd URL of the form etcd://HOST:PORT,HOST:PORT or etcd://USER:PASSWORD@HOST:PORT.',
    )
  }
  return {
    name: `${protocol}://${hosts}`,
    addresses,
    credentials: credentialsOf(protocol === 'etcds', new URLSearchParams(parameters)),
    user: name === undefined || password === undefined ? null : { name: decoded(name), password: decoded(password) },
  }
}

function credentialsOf(isSecure: boolean, parameters: URLSearchParams): ChannelCredentials {
  const { ca, cert, key } = TLS_NAMES
  const [caFile, certFile, keyFile] = [ca, cert, key].map((name) => parameters.get(name) ?? undefined)
  const isKnown = [...parameters.keys()].every((name) => [ca, cert, key].some((known) => known === name))
  if (!isKnown || isSecure !== (caFile !== undefined)) {
    throw new UsageError(
      'copy expects an etcd TLS URL of the form etcds://HOST:PORT?cacert=FILE, optionally with &cert=FILE&key=FILE.',
    )
  }
  if (caFile === undefined) return credentials.createInsecure()
  try {
    const context = contextOf(readIdentity({ ca: caFile, cert: certFile, key: keyFile }, TLS_NAMES))
    // Disable the idle timeout. We do not ping etcd, so a healthy connection can be silent for a long time.
    return credentialsFor({ tls: () => context, token: null, silentMsMax: Number.POSITIVE_INFINITY })
  } catch (error) {
    throw error instanceof TlsError ? new UsageError(`${error.message}.`) : error
  }
}
