import type { Command } from 'commander'
import { quoted } from '../../../lang/tools/visible.ts'
import {
  addToken,
  listTokens,
  parseValidity,
  revokeToken,
  setTokenValidity,
  type Token,
  updateToken,
  type Validity,
} from '../../admin/tokens.ts'
import type { DecreeError } from '../../errors.ts'
import { type CommandResult, runAndReport } from '../command-result.ts'
import { clusterOf, type Define, explicitTimeoutOf, type SharedOptions, type Streams } from '../shared-options.ts'
import { table, timeText } from '../table.ts'
import { UsageError } from '../usage.ts'

interface AddTokenOptions extends SharedOptions {
  readonly read?: readonly string[]
  readonly write?: readonly string[]
  readonly call?: readonly string[]
  readonly admin?: boolean
  readonly expires?: string
  readonly withoutTls?: boolean
}

export function addTokenCommands(define: Define, streams: Streams): void {
  const report = (given: SharedOptions, act: () => Promise<CommandResult>) =>
    runAndReport(given, streams, act, rejectionJson)
  const warnAbout = (grants: readonly string[]): void => {
    for (const grant of grants) streams.stderr.write(`warning: no deployed program matches ${grant}\n`)
  }
  const add = define<AddTokenOptions>(
    'add <name>',
    'adds a token and prints its secret, which cannot be shown again',
    (given, args) => {
      const { read = [], write = [], call = [], admin = false, expires: time } = given
      const [name = ''] = args
      const expires = time === undefined ? null : validUntil(time)
      return report(given, async () => {
        const wanted = { name, read, write, call, admin, expires, withoutTls: given.withoutTls }
        const { secret, isFirst, unmatchedGrants } = await addToken(clusterOf(given), wanted, explicitTimeoutOf(given))
        if (isFirst && !given.json) {
          streams.stderr.write('From now on, every request to the cluster needs an access token.\n')
        }
        warnAbout(unmatchedGrants)
        return { text: secret, fields: { name, secret } }
      })
    },
  )
  withRightsOptions(add)
    .option('--expires <time>', 'how long the token is valid, such as 12h or 90d (default: no expiry)')
    .option('--without-tls', 'accept a first token although other machines can reach the cluster without TLS')
  withRightsOptions(
    define<AddTokenOptions>(
      'update <name>',
      "replaces all of a token's rights, and keeps its secret",
      (given, [name = '']) =>
        report(given, async () => {
          const { read, write, call, admin } = given
          if ((read ?? write ?? call ?? admin) === undefined)
            throw new UsageError('token update needs the new rights: --read, --write, --call or --admin.')
          const rights = { read: read ?? [], write: write ?? [], call: call ?? [], admin: admin ?? false }
          warnAbout((await updateToken(clusterOf(given), name, rights, explicitTimeoutOf(given))).unmatchedGrants)
          return { text: `the rights of ${name} are replaced`, fields: { name } }
        }),
    ),
  )
  define('list', 'shows the tokens, without their secrets', (given) =>
    report(given, async () => {
      const tokens = await listTokens(clusterOf(given), explicitTimeoutOf(given))
      // `report` adds `"status": "done"` to JSON output by default. Omit it from the token list.
      return { text: tokenTable(tokens), fields: { status: undefined, tokens } }
    }),
  )
  const change = (given: SharedOptions, name: string, validity: Validity, state: string) =>
    report(given, async () => {
      await setTokenValidity(clusterOf(given), name, validity, explicitTimeoutOf(given))
      return { text: `${name} ${state}`, fields: { name, ...validity } }
    })
  define('suspend <name>', 'rejects a token until it is resumed, and closes its connections', (given, [name = '']) =>
    change(given, name, { suspended: true }, 'is suspended'),
  )
  define('resume <name>', 'accepts a suspended token again', (given, [name = '']) =>
    change(given, name, { suspended: false }, 'is resumed'),
  )
  define<AddTokenOptions>('extend <name>', "postpones a token's expiry, and keeps its secret", (given, [name = '']) => {
    const expires = given.expires === 'never' ? null : validUntil(given.expires ?? '')
    return change(given, name, { expires }, expires === null ? 'never expires' : `expires at ${timeText(expires)}`)
  }).requiredOption('--expires <time>', 'how long the token is valid from now, such as 12h or 90d, or never')
  define('revoke <name>', 'revokes a token and closes the connections that use it', (given, [name = '']) =>
    report(given, async () => {
      await revokeToken(clusterOf(given), name, explicitTimeoutOf(given))
      return { text: `${name} is revoked`, fields: { name } }
    }),
  )
}

function withRightsOptions(command: Command): Command {
  return command
    .option('--read <prefix...>', 'allow reading keys with these prefixes ("" for all keys)')
    .option('--write <prefix...>', 'allow writing keys with these prefixes ("" for all keys)')
    .option('--call <program...>', 'allow calls of these stored programs, such as bank.transfer or "bank.*"')
    .option('--admin', 'allow everything, including administration')
}

function rejectionJson({ message }: DecreeError): string {
  return JSON.stringify({ status: 'refused', why: message })
}

function tokenTable(tokens: readonly Token[]): string {
  if (tokens.length === 0) return 'There are no tokens, so access is unrestricted.'
  const rows = tokens.map(({ name, read, write, call, admin, expires, created, suspended, id }) => {
    const [reads, writes] = admin ? ['everything', 'everything'] : [prefixesText(read), prefixesText(write)]
    const calls = admin ? 'everything' : call.join(' ') || '-'
    const times = [expires === null ? 'never' : timeText(expires), timeText(created)]
    const state = suspended ? 'suspended' : expires !== null && expires.getTime() <= Date.now() ? 'expired' : 'valid'
    return { cells: [name, reads, writes, calls, admin ? 'yes' : 'no', ...times, state, id || '-'] }
  })
  return table(['name', 'reads', 'writes', 'calls', 'admin', 'expires', 'created', 'state', 'id'], rows).join('\n')
}

function prefixesText(prefixes: readonly string[]): string {
  return prefixes.length === 0 ? '-' : prefixes.map((prefix) => quoted(prefix)).join(' ')
}

/** Converts an `--expires` duration such as `90d` to an expiry date. Throws `UsageError` if it is invalid. */
function validUntil(text: string): Date {
  const ms = parseValidity(text)
  if (ms !== undefined) return new Date(Date.now() + ms)
  throw new UsageError(`--expires takes a time such as 30m, 12h or 90d, not ${JSON.stringify(text)}.`)
}
