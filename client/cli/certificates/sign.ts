// Must be imported first, or the certificate library fails to load.
import 'reflect-metadata'

import { KeyObject, webcrypto, type X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import * as x509 from '@peculiar/x509'

/** A certificate and its private key, as PEM. */
export interface CertificateWithKey {
  readonly certificate: string
  readonly key: string
  readonly expires: Date
}

export interface Authority {
  readonly certificate: x509.X509Certificate
  readonly key: webcrypto.CryptoKey
}

/**
 * The client or node that a certificate identifies. For a node, `hosts` lists its host names and IP addresses, and the
 * first of these serves as its name.
 */
export type CertificateSubject =
  | { readonly type: 'node'; readonly hosts: readonly string[] }
  | { readonly type: 'client'; readonly name: string }

/** All TLS libraries support this key type. */
const KEY_ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const AUTHORITY_DAYS = 3_650
/**
 * The longest validity period that macOS and iOS, including Safari, accept for a server certificate
 * (support.apple.com/103769).
 */
export const APPLE_DAYS_MAX = 825
/** Maximum length of a common name (RFC 5280, appendix A). */
const COMMON_NAME_MAX = 64

const { KeyUsageFlags } = x509

/** Creates a CA that is valid for ten years from `nowMs`. */
export async function createAuthority(nowMs: number): Promise<CertificateWithKey> {
  const keys = await createKeys()
  const { keyId } = await x509.SubjectKeyIdentifierExtension.create(keys.publicKey)
  // Include the key id to make the name unique. During a CA rotation, the old and the new CA are both trusted, so their
  // names must differ.
  const name = [{ CN: [`Decree CA ${keyId.slice(0, 8)}`] }]
  const extensions = [
    new x509.BasicConstraintsExtension(true, 0, true),
    new x509.KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, true),
  ]
  const notAfter = new Date(nowMs + AUTHORITY_DAYS * DAY_MS)
  return sign({ subject: name, issuer: name, signingKey: keys.privateKey, notAfter, extensions }, keys, nowMs)
}

export async function authorityOf(certificate: X509Certificate, key: KeyObject): Promise<Authority> {
  const der = key.export({ type: 'pkcs8', format: 'der' })
  const signing = await webcrypto.subtle.importKey('pkcs8', der, KEY_ALGORITHM, false, ['sign'])
  return { certificate: new x509.X509Certificate(certificate.raw), key: signing }
}

/**
 * Creates a certificate and its private key. The certificate expires `days` days after `nowMs`, or when the CA expires
 * if that is sooner.
 */
export async function createCertificate(
  owner: CertificateSubject,
  authority: Authority,
  days: number,
  nowMs: number,
): Promise<CertificateWithKey> {
  const { certificate, key: signingKey } = authority
  const keyId = certificate.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId
  const extensions = [
    new x509.BasicConstraintsExtension(false, undefined, true),
    new x509.KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
    keyId === undefined
      ? await x509.AuthorityKeyIdentifierExtension.create(certificate.publicKey)
      : new x509.AuthorityKeyIdentifierExtension(keyId),
    ...extensionsOf(owner),
  ]
  const notAfter = new Date(Math.min(expiryOf(days, nowMs), certificate.notAfter.getTime()))
  const names = { subject: subjectOf(owner), issuer: certificate.subjectName }
  return sign({ ...names, signingKey, notAfter, extensions }, await createKeys(), nowMs)
}

/**
 * Returns the expiry time of a certificate that is valid for `days` days.
 *
 * Certificates are backdated, which lengthens their validity period. If `days` equals `APPLE_DAYS_MAX`, we compensate
 * with an earlier expiry time, so that Apple devices still accept the certificate.
 */
export function expiryOf(days: number, nowMs: number): number {
  return nowMs + days * DAY_MS - (days === APPLE_DAYS_MAX ? HOUR_MS + 1_000 : 0)
}

/** Returns a certificate's subject, or undefined if the text is not a certificate. */
export function parseSubject(pem: string): CertificateSubject | undefined {
  let certificate: x509.X509Certificate
  try {
    certificate = new x509.X509Certificate(pem)
  } catch {
    // The library has no dedicated class for parse errors, so treat any error as an invalid certificate.
    return undefined
  }
  const names = certificate.getExtension(x509.SubjectAlternativeNameExtension)?.names.items ?? []
  const hosts = names.filter(({ type }) => type === 'dns' || type === 'ip').map(({ value }) => value)
  if (hosts.length > 0) return { type: 'node', hosts }
  return { type: 'client', name: certificate.subjectName.getField('CN')[0] ?? '' }
}

function subjectOf(owner: CertificateSubject): x509.JsonName {
  const name = owner.type === 'client' ? owner.name : (owner.hosts[0] ?? '')
  return name.length <= COMMON_NAME_MAX ? [{ CN: [name] }] : []
}

function extensionsOf(owner: CertificateSubject): readonly x509.Extension[] {
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage
  if (owner.type === 'client') return [new x509.ExtendedKeyUsageExtension([clientAuth])]
  const names = [...new Set(owner.hosts)].map((value) => ({
    type: isIP(value) === 0 ? ('dns' as const) : ('ip' as const),
    value,
  }))
  return [
    // Nodes also act as clients when they connect to each other.
    new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
    // If the subject is empty, this extension must be marked critical (RFC 5280, section 4.2.1.6).
    new x509.SubjectAlternativeNameExtension(names, subjectOf(owner).length === 0),
  ]
}

async function sign(
  { extensions = [], ...contents }: Omit<x509.X509CertificateCreateWithKeyParams, 'publicKey'>,
  { publicKey, privateKey }: webcrypto.CryptoKeyPair,
  nowMs: number,
): Promise<CertificateWithKey> {
  const certificate = await x509.X509CertificateGenerator.create({
    ...contents,
    // Backdate the certificate, so that machines with slow clocks accept it.
    notBefore: new Date(nowMs - HOUR_MS),
    publicKey,
    signingAlgorithm: KEY_ALGORITHM,
    extensions: [...extensions, await x509.SubjectKeyIdentifierExtension.create(publicKey)],
  })
  const key = KeyObject.from(privateKey).export({ type: 'pkcs8', format: 'pem' })
  return { certificate: `${certificate.toString('pem')}\n`, key: String(key), expires: certificate.notAfter }
}

function createKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(KEY_ALGORITHM, true, ['sign', 'verify'])
}
