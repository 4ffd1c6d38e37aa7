import { constants, createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls'

/** Certificates for TLS connections. Each option is either the path or the contents of a PEM file. */
export interface TlsOptions {
  /** The CA certificates used to verify the peer's certificate. */
  readonly ca: string | Uint8Array
  /** The certificate to present, followed by any intermediate certificates. */
  readonly cert?: string | Uint8Array | undefined
  /** The unencrypted private key of `cert`. */
  readonly key?: string | Uint8Array | undefined
}

/** The paths of a node's certificate files. */
export interface TlsFiles {
  readonly ca: string
  readonly cert: string
  readonly key: string
}

/** How a node uses TLS. */
export interface TlsSettings {
  readonly files: TlsFiles
  /** Whether connections without TLS are accepted as well. */
  readonly isOptional: boolean
  /** Whether clients need a certificate. Nodes always do. */
  readonly certifiesClients: boolean
}

/** The option names (such as `--tls-cert`) to use in error messages. */
export type TlsNames = { readonly [N in keyof Required<TlsOptions>]: string }

/** The option names for a server's certificate files. */
export const SERVER_OPTION_NAMES: TlsNames = { ca: '--tls-ca', cert: '--tls-cert', key: '--tls-key' }

/** The trusted CA certificates, and optionally a certificate with its matching private key. All are in PEM format. */
export interface TlsIdentity {
  readonly ca: Buffer
  readonly cert?: Buffer
  readonly key?: Buffer
  /** The fingerprints of the certificates in `ca`. */
  readonly authorities: ReadonlySet<string>
  /** When `cert` expires, in ms since 1970, or infinity if there is no `cert`. */
  readonly expiresMs: number
}

/**
 * Thrown for an invalid TLS file or option. The message is one sentence that names the file or option and explains the
 * problem.
 */
export class TlsError extends Error {}

/**
 * Reads and validates the certificates and the private key. Throws a `TlsError` if any of them is unreadable or
 * invalid.
 */
export function readIdentity(options: TlsOptions, names: TlsNames): TlsIdentity {
  const ca = read(options.ca, names.ca)
  const authorities = new Set(parseCertificates(ca).map(({ fingerprint256 }) => fingerprint256))
  if (options.cert === undefined && options.key === undefined) {
    return { ca: ca.pem, authorities, expiresMs: Number.POSITIVE_INFINITY }
  }
  if (options.cert === undefined) throw new TlsError(`${names.key} needs ${names.cert}, the certificate of the key`)
  if (options.key === undefined) throw new TlsError(`${names.cert} needs ${names.key}, the key of the certificate`)
  const cert = read(options.cert, names.cert)
  const key = read(options.key, names.key)
  const [own] = parseCertificates(cert)
  if (own === undefined) throw new TlsError(`${cert.name} contains no certificate`)
  if (!own.checkPrivateKey(parsePrivateKey(key)))
    throw new TlsError(`${key.name} is not the key of the certificate in ${cert.name}`)
  const expiresMs = Date.parse(own.validTo)
  if (expiresMs <= Date.now())
    throw new TlsError(`the certificate in ${cert.name} expired on ${formatUtcDate(expiresMs)}`)
  const beginsMs = Date.parse(own.validFrom)
  if (beginsMs > Date.now()) throw new TlsError(`the certificate in ${cert.name} is not valid until ${own.validFrom}`)
  return { ca: ca.pem, cert: cert.pem, key: key.pem, authorities, expiresMs }
}

/**
 * Returns the TLS options for a server. Session resumption is disabled, because a resumed session skips the certificate
 * check. A client could otherwise connect with an expired or missing certificate.
 */
export function serverContextOptions({ ca, cert, key }: TlsIdentity): SecureContextOptions {
  return { ca, cert, key, minVersion: 'TLSv1.2', secureOptions: constants.SSL_OP_NO_TICKET }
}

export function contextOf({ ca, cert, key }: TlsIdentity): SecureContext {
  return createSecureContext({ ca, cert, key, minVersion: 'TLSv1.2' })
}

/** Warn about certificates that expire within this period. */
const EXPIRY_WARNING_MS = 14 * 86_400_000

export function expiresSoon(expiresMs: number, nowMs: number): boolean {
  return expiresMs - nowMs < EXPIRY_WARNING_MS
}

/** Formats a time as a UTC date, such as `2027-01-31`. */
export function formatUtcDate(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10)
}

/** PEM text, with the name of its source for error messages. */
interface PemSource {
  readonly pem: Buffer
  readonly name: string
}

function read(source: string | Uint8Array, name: string): PemSource {
  if (typeof source !== 'string') return { pem: Buffer.from(source), name }
  if (source.includes('-----BEGIN')) return { pem: Buffer.from(source), name }
  try {
    return { pem: readFileSync(source), name: source }
  } catch (error) {
    throw new TlsError(`${name}: ${source} cannot be read: ${describeReadError(error)}`)
  }
}

function describeReadError(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException
  if (code === 'ENOENT') return 'there is no such file'
  if (code === 'EACCES') return 'permission denied'
  return code === 'EISDIR' ? 'it is a directory' : message
}

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g

function parseCertificates({ pem, name }: PemSource): readonly X509Certificate[] {
  const texts = pem.toString('latin1').match(CERTIFICATE)
  if (texts === null) throw new TlsError(`${name} contains no certificate in PEM format`)
  return texts.map((text) => {
    try {
      return new X509Certificate(text)
    } catch {
      throw new TlsError(`${name} contains a damaged certificate`)
    }
  })
}

function parsePrivateKey({ pem, name }: PemSource): KeyObject {
  if (/ENCRYPTED/.test(pem.toString('latin1')))
    throw new TlsError(`the key in ${name} is encrypted; store it without a passphrase`)
  try {
    return createPrivateKey(pem)
  } catch {
    throw new TlsError(`${name} contains no private key in PEM format`)
  }
}

/** Whether two identities have the same CA certificates, certificate and private key. */
export function isSameIdentity(a: TlsIdentity, b: TlsIdentity): boolean {
  const texts = ({ ca, cert, key }: TlsIdentity) => [ca, cert, key].map(String).join()
  return texts(a) === texts(b)
}
