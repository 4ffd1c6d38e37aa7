import type { DetailedPeerCertificate, TLSSocket } from 'node:tls'
import type { TlsIdentity } from './credentials.ts'
import { describeTlsError } from './errors.ts'

/** A summary of a peer's certificate chain, used to check later whether the peer is still trusted. */
export interface Trust {
  /** The earliest expiry time in the certificate chain, in ms since 1970. */
  readonly expiresMs: number
  /** The fingerprint of the root CA certificate. */
  readonly authority: string
}

/** Returns a phrase that explains why the peer failed authentication, such as "it has no certificate". */
export function describeAuthFailure(socket: TLSSocket): string {
  if (socket.getPeerCertificate().raw === undefined) return 'it has no certificate'
  const error = String(socket.authorizationError)
  return describeTlsError(error) ?? error
}

/**
 * Returns the expiry time and root CA of the peer's certificate chain. Call this right after the handshake has verified
 * the chain.
 */
export function trustOf(socket: TLSSocket): Trust {
  let certificate: DetailedPeerCertificate = socket.getPeerCertificate(true)
  let expiresMs = Date.parse(certificate.valid_to)
  // Walk up the chain to the root CA certificate, which is its own issuer.
  while (certificate.issuerCertificate !== undefined && certificate.issuerCertificate !== certificate) {
    certificate = certificate.issuerCertificate
    expiresMs = Math.min(expiresMs, Date.parse(certificate.valid_to))
  }
  return { expiresMs, authority: certificate.fingerprint256 }
}

/** Whether a previously accepted certificate chain is still valid: it has not expired, and its CA is still trusted. */
export function isTrusted({ expiresMs, authority }: Trust, { authorities }: TlsIdentity, nowMs: number): boolean {
  return nowMs < expiresMs && authorities.has(authority)
}
