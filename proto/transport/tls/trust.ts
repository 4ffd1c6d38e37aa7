import type { DetailedPeerCertificate, TLSSocket } from 'node:tls'
import type { TlsIdentity } from './credentials.ts'
import { tlsTrouble } from './trouble.ts'

/** On what a connection relies that was accepted because of the certificate at its other end. */
export interface Trust {
  /** When the first certificate of the chain expires, ms since 1970. */
  readonly expiresMs: number
  /** The fingerprint of the authority. */
  readonly authority: string
}

/** Why the other end of a connection has not proved who it is, as a part of a sentence. */
export function distrustOf(socket: TLSSocket): string {
  if (socket.getPeerCertificate().raw === undefined) return 'it has no certificate'
  const trouble = String(socket.authorizationError)
  return tlsTrouble(trouble) ?? trouble
}

/** To be called right after the handshake, which has verified the chain. */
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

/** Whether a connection would be accepted again. */
export function isTrusted({ expiresMs, authority }: Trust, { authorities }: TlsIdentity, nowMs: number): boolean {
  return nowMs < expiresMs && authorities.has(authority)
}
