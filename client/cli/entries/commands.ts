import { Option } from 'commander'
import { quoted } from '../../../lang/tools/visible.ts'
import { readAhead } from '../../../proto/util/read-ahead.ts'
import type { WireValue } from '../../../proto/wire/wire-value.ts'
import type { RecoveryPoint } from '../../admin/backup/recovery.ts'
import { withConnection } from '../../admin/diagnosis.ts'
import { invalid } from '../../arguments.ts'
import { scanPages } from '../../history/entries.ts'
import { formatValue } from '../../json/value.ts'
import { createRequester, programOf, type Request, readKey, type StoredValue, stateOf } from '../../program/requests.ts'
import { encodeValue } from '../../value.ts'
import { asBytes, asString, NULL_VALUE } from '../../wire/parts.ts'
import { AT_OPTION, withBackup, YES_OPTION } from '../admin/recovery.ts'
import { createConnector } from '../connect-with-progress.ts'
import { reportCommandFailure } from '../output.ts'
import { displayOf, prettyJson } from '../pretty.ts'
import { clusterOf, type Define, type SharedOptions, type Streams, timeoutOf } from '../shared-options.ts'
import { checkArgument } from '../text-input.ts'
import { parseCount, UsageError } from '../usage.ts'
import { entryJson, printScan, type Scan, type ScanOptions, scanOfBackup, TERMINAL_ROWS } from './scan.ts'
import { readPutValue, VALUE_TYPES, type ValueType } from './value-input.ts'

/** The exit status of `get` for a key that does not exist. */
const EXIT_MISSING_KEY = 4

const QUOTED = ['--quoted', 'read keys as scan prints them: a key that begins with " is a JSON string'] as const

const FROM = ['--from <file>', 'read this backup or directory of backups, instead of a cluster'] as const

interface SourceOptions extends SharedOptions, RecoveryPoint {
  readonly from?: string
}

interface KeyOptions extends SharedOptions {
  readonly quoted?: true
}

interface PutOptions extends KeyOptions {
  readonly string?: string
  readonly type?: ValueType
  readonly ttl?: number
  readonly owner?: string
  readonly allowUnreadable?: true
}

/** Registers the `get`, `put` and `scan` commands. */
export function addEntryCommands(define: Define, streams: Streams): void {
  const description = `prints the value of a key; exits with ${EXIT_MISSING_KEY} if the key does not exist`
  define('get <key>', description, (given, [key = '']) => get(readKeyArgument(key, 'the key', given), given, streams))
    .option(...QUOTED)
    .option(...FROM)
    .option(...AT_OPTION)
    .option(...YES_OPTION)

  define<PutOptions>(
    'put <key> [value]',
    'stores a value, from the argument or standard input',
    (given, [key = '', value]) => put(readKeyArgument(key, 'the key', given), value, given, streams),
  )
    .addOption(
      new Option('--type <type>', 'how to read the value; by default, as the first type that fits').choices(
        VALUE_TYPES,
      ),
    )
    .addOption(
      new Option('--string <text>', 'store exactly this text; in scripts, write --string="$text"').conflicts('type'),
    )
    .option(...QUOTED)
    .option('--allow-unreadable', 'store the value even if a deployed module cannot read it')
    .option('--ttl <time>', 'delete the key after this time, such as 30s, 12h or 7d', parseTtl)
    .addOption(new Option('--owner <key>', 'delete the key together with this other key').conflicts('ttl'))

  define<ScanOptions>('scan [prefix]', 'lists the entries whose keys start with PREFIX', (given, [text = '']) => {
    const prefix = readKeyArgument(text, 'the prefix', given)
    const options = given.after === undefined ? given : { ...given, after: unquote(given.after, '--after', given) }
    return withScan(prefix, given, streams, (scan) => printScan(scan, prefix, options, streams).then(() => 0))
  })
    .option('--keys-only', 'omit the values')
    .option('--limit <number>', `list at most this many (default: all, or ${TERMINAL_ROWS} on a terminal)`, (text) =>
      parseCount(text, '--limit', Number.MAX_SAFE_INTEGER),
    )
    .option('--after <key>', 'continue after this key')
    .option('--reverse', 'list the last keys first')
    .option(...FROM)
    .option(...AT_OPTION)
    .option(...YES_OPTION)
    .option(...QUOTED)
}

function readKeyArgument(text: string, from: string, given: KeyOptions): string {
  // In the output of `scan`, U+FFFD is part of the key rather than a sign of a wrong encoding.
  return given.quoted ? unquote(text, from, given) : checkArgument(text, from)
}

/** With `--quoted`, reverses the quoting that `scan` applies to a key. `from` names the key in the error message. */
function unquote(text: string, from: string, given: KeyOptions): string {
  if (!given.quoted || !text.startsWith('"')) return text
  try {
    return JSON.parse(text) as string
  } catch {
    throw new UsageError(`${from} begins with a quote, but is not a valid JSON string.`)
  }
}

function get(key: string, given: SourceOptions, streams: Streams): Promise<number> {
  const { stdout, stderr } = streams
  const print = ({ value, revision }: Pick<StoredValue, 'value' | 'revision'>): number => {
    const display = displayOf(stdout)
    if (given.json) stdout.write(`${entryJson(key, value ?? NULL_VALUE, revision)}\n`)
    else if (value === undefined) stderr.write(`the key ${quoted(key)} does not exist\n`)
    else if (display !== undefined) stdout.write(`${prettyJson(value, display)}\n`)
    else stdout.write(asBytes(value) ?? asString(value) ?? `${formatValue(value, 'compact')}\n`)
    return value === undefined ? EXIT_MISSING_KEY : 0
  }
  if ((given.from ?? given.at) === undefined)
    return withRequests(given, streams, false, async (request) =>
      print(await readKey(request, encodeValue(key, 'the key'))),
    )
  return withScan(key, given, streams, async (scan) => {
    for await (const { entries } of scan(key, { limit: 1 })) if (entries[0]?.key === key) return print(entries[0])
    return print({ value: undefined, revision: 0n })
  })
}

/** Like `withRequests`, but reads the state that `--from` and `--at` select. */
function withScan(
  prefix: string,
  given: SourceOptions,
  streams: Streams,
  act: (scan: Scan) => Promise<number>,
): Promise<number> {
  const { from, at, json } = given
  if (from !== undefined) {
    return withBackup(from, prefix, given, streams, (backup) => act(scanOfBackup(backup))).catch((error: unknown) =>
      reportCommandFailure(error, json, streams),
    )
  }
  if (at instanceof Date) throw new UsageError('--at with a time needs --from, the directory of a continuous backup.')
  return withRequests(given, streams, false, (request) =>
    act((prefix, options) => readAhead(scanPages(request, prefix, { ...options, at }))),
  )
}

async function put(key: string, argument: string | undefined, given: PutOptions, streams: Streams): Promise<number> {
  const { string, type, owner } = given
  if (string !== undefined && argument !== undefined)
    throw new UsageError('--string and a value cannot be used together.')
  const value =
    string === undefined
      ? await readPutValue(argument, type, streams.stdin)
      : encodeValue(checkArgument(string, '--string'), 'the value')
  const ttl = owner === undefined ? given.ttl : unquote(owner, '--owner', given)
  return withRequests(given, streams, true, async (request) => {
    const entry = { key: encodeValue(key, 'the key'), value }
    if (given.allowUnreadable !== true) await rejectUnreadable(key, value, given)
    const response = await (ttl === undefined
      ? request(programOf('put $key $value;', entry))
      : request(programOf('put $key $value ttl $ttl;', { ...entry, ttl: encodeValue(ttl, 'ttl') })))
    if (given.json) streams.stdout.write(`{"status":"done","revision":${stateOf(response).at}}\n`)
    else if (streams.stdout.isTTY) streams.stdout.write('OK\n')
    return 0
  })
}

/** Throws if a deployed module cannot read the entry. Only an administrator may read the modules to check that. */
async function rejectUnreadable(key: string, value: WireValue, given: SharedOptions): Promise<void> {
  // Loaded lazily, so that other commands start faster.
  const [{ fetchReaders, findUnreadable }, { modulesOf }] = await Promise.all([
    import('../../admin/migration/readability.ts'),
    import('../../admin/modules/transports.ts'),
  ])
  const readers = await fetchReaders(modulesOf(clusterOf(given)), { timeoutMs: timeoutOf(given) })
  const [found] = readers instanceof Error ? [] : findUnreadable(readers, { key, value })
  if (found !== undefined)
    throw invalid(
      `the deployed module ${found.module} cannot read this entry: ${found.problem}. To store it anyway, add --allow-unreadable`,
    )
}

/** Connects to the cluster and runs `act`. Returns the command's exit status. */
async function withRequests(
  given: SharedOptions,
  streams: Streams,
  willWrite: boolean,
  act: (request: Request) => Promise<number>,
): Promise<number> {
  const connect = createConnector(given, streams)
  const timeoutMs = timeoutOf(given)
  return withConnection(await connect(willWrite), (session) =>
    act((program) => createRequester(session)(program, { timeoutMs })),
  )
}

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }

function parseTtl(text: string): number {
  const [, count, unit = ''] = /^(\d+)([a-z]+)$/.exec(text) ?? []
  const ms = Number(count) * (UNITS_MS[unit] ?? 0)
  if (Number.isSafeInteger(ms) && ms > 0) return ms
  throw new UsageError(`--ttl takes a time such as 30s, 12h or 7d, not ${quoted(text)}.`)
}
