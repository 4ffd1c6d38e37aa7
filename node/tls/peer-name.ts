import { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import type { PeerCertificate } from 'node:tls'
import type { ServerDuplexStream } from '@grpc/grpc-js'
import { hostOf } from '../../proto/transport/address.ts'

/** Whether the peer of a gRPC call presented a certificate for the host in `address`. */
export function peerMatchesHost(
  call: Pick<ServerDuplexStream<unknown, unknown>, 'getAuthContext'>,
  address: string,
): boolean {
  const { sslPeerCertificate } = call.getAuthContext()
  return sslPeerCertificate !== undefined && certificateMatchesHost(sslPeerCertificate, address)
}

/** Whether the certificate was issued for the host of `address` (`host:port`). */
export function certificateMatchesHost({ raw }: PeerCertificate, address: string): boolean {
  const host = hostOf(address)
  const certificate = new X509Certificate(raw)
  // Ignore the certificate's common name. A client can choose its own common name, and could use it to pose as a node.
  return (
    (isIP(host) === 0 ? certificate.checkHost(host, { subject: 'never' }) : certificate.checkIP(host)) !== undefined
  )
}
