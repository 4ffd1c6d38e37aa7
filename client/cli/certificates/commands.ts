import { isIPv4, isIPv6 } from 'node:net'
import { DEFAULT_PORT, hostOf, portOf } from '../../../proto/transport/address.ts'
import { addressesIn, type Define, type SharedOptions, type Streams } from '../shared-options.ts'
import { parseCount, UsageError } from '../usage.ts'
import type { CertificateRequest } from './certify.ts'

interface CertificateCommandOptions extends SharedOptions {
  readonly days: number
  readonly name?: readonly string[]
}

const DAYS_DEFAULT = 365
/** The maximum value of `--days`. It matches the lifetime of a CA created by `cert init`. */
const DAYS_MAX = 3_650

export function addCertificateCommands(define: Define, { stdout, stderr }: Streams): void {
  const print = (text: string) => {
    stdout.write(`${text}\n`)
    return 0
  }
  const issue = async (requests: readonly CertificateRequest[], { days, json = false }: CertificateCommandOptions) =>
    print(await (await loadCertify()).issue(requests, { days, json }, (warning) => void stderr.write(`${warning}\n`)))

  define('init', 'creates the CA: ca.pem and ca-key.pem', async ({ json = false }) =>
    print(await (await loadCertify()).init(json)),
  )
  define<CertificateCommandOptions>(
    'node <addresses...>',
    'issues or renews the certificate of each node: ADDRESS.pem and ADDRESS-key.pem',
    (given, addresses) => issue(requestsFor(addresses, hostNames(given.name ?? [])), given),
  )
    .option('--days <number>', 'validity period in days', parseDays, DAYS_DEFAULT)
    .option(
      '--name <names>',
      'additional host names and IP addresses of the nodes; comma-separated, repeatable',
      (text: string, before: readonly string[] = []) => [...before, text],
    )
  define<CertificateCommandOptions>(
    'client <name>',
    'issues or renews the certificate of a client: NAME.pem and NAME-key.pem',
    (given, [text = '']) => {
      const name = clientName(text)
      return issue([{ file: name, owner: { type: 'client', name } }], given)
    },
  ).option('--days <number>', 'validity period in days', parseDays, DAYS_DEFAULT)
}

/** Loads the certificate library lazily, so that other commands start faster. */
function loadCertify() {
  return import('./certify.ts')
}

function parseDays(text: string): number {
  return parseCount(text, '--days', DAYS_MAX)
}

/**
 * Matches a valid client name. The name is used as the certificate's common name, so it may have at most 64 characters
 * (RFC 5280, appendix A).
 */
const NAME = /^[A-Za-z0-9_][A-Za-z0-9._@+-]{0,63}$/

/** Returns the name if it is valid as both a client name and a file name. Throws `UsageError` otherwise. */
function clientName(text: string): string {
  if (NAME.test(text)) return text
  const allowed = 'use at most 64 letters, digits and characters of ._@+-, with a letter or digit first'
  throw new UsageError(`${JSON.stringify(text)} cannot be the name of a client: ${allowed}.`)
}

const LABEL = '[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?'
/** Matches a valid host name. The last label must not be numeric, because that indicates a mistyped IP address. */
const HOST = new RegExp(`^(?=.{1,253}$)(?:${LABEL}\\.)*(?!\\d+$)${LABEL}$`)

/** Parses host names and IP addresses, separated by commas or white space. Throws `UsageError`. */
function hostNames(texts: readonly string[]): readonly string[] {
  return texts.flatMap((text) => text.split(/[\s,]+/).filter((each) => each !== '')).map(hostName)
}

/**
 * Normalizes a host for a certificate: lower case, no brackets or trailing dot, and IPv6 addresses in their shortest
 * form.
 */
function hostName(text: string): string {
  const host = text
    .toLowerCase()
    .replace(/^\[(.*)\]$/, '$1')
    .replace(/\.$/, '')
  if (isIPv6(host)) return new URL(`http://[${host}]`).hostname.slice(1, -1)
  if (isIPv4(host) || HOST.test(host)) return host
  throw new UsageError(
    `${JSON.stringify(text)} is neither an IP address nor a host name; use one, such as 10.0.0.1 or db1.`,
  )
}

/** Builds one certificate request for each distinct node address. Throws `UsageError`. */
function requestsFor(addresses: readonly string[], names: readonly string[]): readonly CertificateRequest[] {
  const requests = addressesIn(addresses, 'cert node').map((address): [string, CertificateRequest] => {
    const host = hostName(hostOf(address))
    const port = portOf(address)
    // Sanitize the file name: Windows does not allow colons, and a leading hyphen would look like a command-line
    // option.
    const file = (port === DEFAULT_PORT ? host : `${host}-${port}`).replaceAll(':', '-').replace(/^-/, '0-')
    return [file, { file, owner: { type: 'node', hosts: [host, ...names] } }]
  })
  if (requests.length > 0) return [...new Map(requests).values()]
  throw new UsageError('cert node takes the address of a node, such as 10.0.0.1 or db1:50052.')
}
