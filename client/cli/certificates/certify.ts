import { createPrivateKey, X509Certificate } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { systemReason } from '../../admin/words.ts'
import { replaceFiles } from '../replace-files.ts'
import { UsageError } from '../usage.ts'
import {
  APPLE_DAYS_MAX,
  type Authority,
  authorityOf,
  type CertificateSubject,
  type CertificateWithKey,
  createAuthority,
  createCertificate,
  expiryOf,
  parseSubject,
} from './sign.ts'

/** A certificate to issue. It is written to `<file>.pem`, and its private key is written to `<file>-key.pem`. */
export interface CertificateRequest {
  readonly file: string
  readonly owner: CertificateSubject
}

/** The file names of a certificate and its private key. */
interface CertificateFiles {
  readonly certificate: string
  readonly key: string
}

/** Placeholder file names, shown in the usage hint when certificates are issued for several nodes. */
const PLACEHOLDER_FILES: CertificateFiles = { certificate: 'ADDRESS.pem', key: 'ADDRESS-key.pem' }

interface WrittenCertificate extends CertificateFiles {
  readonly expires: Date
}

/**
 * Creates a CA in the current directory, and returns the text to print. Throws `UsageError` if a CA already exists
 * there, or if the files cannot be written.
 */
export async function init(json: boolean): Promise<string> {
  const earlier = [CA_FILES.certificate, CA_FILES.key].find((path) => existsSync(path))
  if (earlier !== undefined) {
    throw new UsageError(`${earlier} exists, and a CA is never replaced; make the new one in another directory.`)
  }
  const written = write(CA_FILES, await createAuthority(Date.now()))
  const use = '`decree-client cert node ADDRESS` and `decree-client cert client NAME` make certificates with it'
  return formatResult([written], `${use}; keep ${CA_FILES.key} secret`, json)
}

/**
 * Issues or renews certificates, and returns the text to print. The CA must be in the current directory. Calls `warn`
 * if a node certificate is valid for longer than macOS and iOS allow. Throws `UsageError` if the CA is unusable or a
 * file cannot be written.
 */
export async function issue(
  requests: readonly CertificateRequest[],
  { days, json }: { readonly days: number; readonly json: boolean },
  warn: (sentence: string) => void,
): Promise<string> {
  const nowMs = Date.now()
  const authority = await readAuthority(nowMs)
  // Validate all requests before writing any file.
  const checked = requests.map(({ file, owner }) => {
    const place = { certificate: `${file}.pem`, key: `${file}-key.pem` }
    return { place, owner: withExistingNames(owner, place) }
  })
  const written: WrittenCertificate[] = []
  for (const { place, owner } of checked)
    written.push(write(place, await createCertificate(owner, authority, days, nowMs)))
  const isNode = requests.some(({ owner }) => owner.type === 'node')
  if (isNode && written.some(({ expires }) => expires.getTime() > expiryOf(APPLE_DAYS_MAX, nowMs))) {
    const limit = `accept server certificates that are valid for at most ${APPLE_DAYS_MAX} days`
    warn(`warning: Safari and other applications on macOS and iOS ${limit}; renew them with --days ${APPLE_DAYS_MAX}.`)
  }
  const { certificate, key } = written.length > 1 ? PLACEHOLDER_FILES : (written[0] ?? PLACEHOLDER_FILES)
  const use = isNode
    ? `decree-server … --tls-cert ${certificate} --tls-key ${key} --tls-ca ${CA_FILES.certificate}`
    : `decree-client --ca ${CA_FILES.certificate} --cert ${certificate} --key ${key}`
  return formatResult(written, `use: ${use}`, json)
}

/**
 * Adds the existing certificate's host names to `owner`, so that a renewal keeps them.
 *
 * Throws `UsageError` if the files belong to a different subject. For example, a client and a node named `db1` would
 * both use `db1.pem`.
 */
function withExistingNames(owner: CertificateSubject, { certificate, key }: CertificateFiles): CertificateSubject {
  const earlier = readIfExists(certificate)
  const earlierKey = readIfExists(key)
  const [who, remedy] =
    owner.type === 'node'
      ? [`the node ${owner.hosts[0]}`, 'use another name or address of the node']
      : [`the client ${owner.name}`, 'choose another name']
  if (earlierKey !== undefined && !earlierKey.includes('PRIVATE KEY-----')) {
    throw new UsageError(`${key} exists and is not a private key of ${who}; ${remedy}.`)
  }
  if (earlier === undefined) return owner
  const before = parseSubject(earlier)
  if (owner.type === 'client' && before?.type === 'client' && before.name === owner.name) return owner
  if (owner.type === 'node' && before?.type === 'node' && before.hosts.includes(owner.hosts[0] ?? '')) {
    return { type: 'node', hosts: [...owner.hosts, ...before.hosts] }
  }
  throw new UsageError(`${certificate} exists and is not a certificate of ${who}; ${remedy}.`)
}

/**
 * Writes a certificate and its key. The two files cannot be replaced atomically. The key goes first, so a process that
 * notices the new certificate also finds the new key.
 *
 * For less than a millisecond, the new key sits next to the old certificate. A process that sees this mismatch must
 * reread both files.
 */
function write(place: CertificateFiles, { certificate, key, expires }: CertificateWithKey): WrittenCertificate {
  try {
    replaceFiles([
      { path: place.key, content: key, mode: 0o600 },
      { path: place.certificate, content: certificate, mode: 0o644 },
    ])
  } catch (error) {
    const remedy = 'free up disk space, or use a writable directory'
    throw new UsageError(`${place.certificate} and its key cannot be written: ${systemReason(error)}; ${remedy}.`)
  }
  return { ...place, expires }
}

function formatResult(written: readonly WrittenCertificate[], use: string, json: boolean): string {
  if (json) return JSON.stringify({ status: 'done', certificates: written })
  const lines = written.map(({ certificate, key, expires }) => {
    return `${certificate} and ${key} written, valid until ${expires.toISOString().slice(0, 10)}`
  })
  return [...lines, use].join('\n')
}

/** The names of the CA's two files in the current directory. */
const CA_FILES = { certificate: 'ca.pem', key: 'ca-key.pem' } as const

/** Reads the CA from the current directory. Throws `UsageError` if the CA is missing, invalid or expired. */
async function readAuthority(nowMs: number): Promise<Authority> {
  const certificate = parse(CA_FILES.certificate, 'certificate', (text) => new X509Certificate(text))
  const key = parse(CA_FILES.key, 'private key without a passphrase', (text) => createPrivateKey(text))
  if (!certificate.checkPrivateKey(key)) {
    throw new UsageError(`${CA_FILES.key} is not the key of ${CA_FILES.certificate}; restore both from one backup.`)
  }
  if (!certificate.ca || key.asymmetricKeyDetails?.namedCurve !== 'prime256v1') {
    const remedy =
      'sign with the tools of that CA, or make a new one with `decree-client cert init` in another directory'
    throw new UsageError(`${CA_FILES.certificate} is not from \`decree-client cert init\`; ${remedy}.`)
  }
  const expired = new Date(certificate.validTo)
  if (expired.getTime() <= nowMs) {
    const remedy = 'make a new CA with `decree-client cert init` in another directory'
    throw new UsageError(`${CA_FILES.certificate} expired on ${expired.toISOString().slice(0, 10)}; ${remedy}.`)
  }
  return authorityOf(certificate, key)
}

function parse<T>(path: string, kind: string, read: (text: string) => T): T {
  const text = readIfExists(path)
  if (text === undefined) {
    const remedy = 'change to the directory of your CA, or make one with `decree-client cert init`'
    throw new UsageError(`there is no ${path} here; ${remedy}.`)
  }
  try {
    return read(text)
  } catch {
    throw new UsageError(`${path} holds no ${kind}; restore it from a backup.`)
  }
}

/** Reads a text file, or returns undefined if it does not exist. Throws `UsageError` on any other error. */
function readIfExists(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw new UsageError(`${path} cannot be read: ${systemReason(error)}.`)
  }
}
