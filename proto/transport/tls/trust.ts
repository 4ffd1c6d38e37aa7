import type { DetailedPeerCertificate, TLSSocket } from 'node:tls'
import type { TlsIdentity } from './credentials.ts'
import { describeTlsError } from './errors.ts'

/** The conditions under which a peer's certificate was accepted. */
export interface Trust {
  /** The earliest expiry time in the certificate chain, in ms since 1970. */
  readonly expiresMs: number
  /** The fingerprint of the authority. */
  readonly authority: string
}

/** Explains why the peer is not authenticated, as a sentence fragment. */
export function distrustOf(socket: TLSSocket): string {
  if (socket.getPeerCertificate().raw === undefined) return 'it has no certificate'
  const trouble = String(socket.authorizationError)
  return describeTlsError(trouble) ?? trouble
}

/** Call this right after the handshake has verified the chain. */
export function trustOf(socket: TLSSocket): Trust {
  let certificate: DetailedPeerCertificate = socket.getPeerCertificate(true)
  let expiresMs = Date.parse(certificate.valid_to)
  // The authority's own certificate names itself as its issuer.
  while (certificate.issuerCertificate !== undefined && certificate.issuerCertificate !== certificate) {
    certificate = certificate.issuerCertificate
    expiresMs = Math.min(expiresMs, Date.parse(certificate.valid_to))
  }
  return { expiresMs, authority: certificate.fingerprint256 }
}

/** Whether the connection would still be accepted now. */
export function isTrusted({ expiresMs, authority }: Trust, { authorities }: TlsIdentity, nowMs: number): boolean {
  return nowMs < expiresMs && authorities.has(authority)
}
