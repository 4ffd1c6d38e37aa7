import { Command } from 'commander'
import { parseArguments, UsageError } from '../client/cli/usage.ts'
import { ROWS_MAX } from '../test/harness/callers/documents.ts'
import { VALUE_BYTES_MIN } from '../test/harness/callers/keys.ts'
import { DOCUMENT_WORKLOADS, WORKLOADS, type Workload } from '../test/harness/callers/workloads.ts'
import {
  listOf,
  number,
  oneOf,
  parseDirectory,
  parseOutput,
  parseSeconds,
  wholeNumber,
} from '../test/harness/option-values.ts'
import { APPLICATION_DEFAULTS, APPLICATION_OPTIONS, type ApplicationOptions } from './applications/options.ts'
import { type Cost, readCosts } from './guard.ts'

/**
 * Systems that Decree can be compared with.
 * - `etcd-go`: etcd with its Go client.
 * - `etcd-clients`: two etcd clients, each run against both etcd and Decree.
 * - `tls`, `tokens`: Decree with that feature enabled.
 * - `slow-disk`: Decree on disks that take longer to sync.
 * - `decree-redis`: Decree with its data in Redis.
 * - `decree-postgres`, `decree-postgres-2`: one or two Decree servers on PostgreSQL.
 * - `strings`: Decree with documents stored as JSON text.
 * - `reads`: Decree with updates that return the old document.
 */
const PEERS = [
  'etcd',
  'etcd-go',
  'redis',
  'postgres',
  'etcd-clients',
  'tls',
  'tokens',
  'slow-disk',
  'decree-redis',
  'decree-postgres',
  'decree-postgres-2',
  'strings',
  'reads',
] as const
export type Peer = (typeof PEERS)[number]

/** Command-line flags that each select a special benchmark instead of the default one. */
const FLAG_MODES = ['soak', 'overload', 'queue', 'oneShots'] as const
export type Mode = 'rounds' | (typeof NAMED_MODES)[number] | (typeof FLAG_MODES)[number]

/** Special benchmarks that the user selects by passing the benchmark's name instead of a workload name. */
const NAMED_MODES = [
  'watch',
  'live',
  'http',
  'idle',
  'light',
  'documents',
  'modules',
  'ledger',
  'scale-out',
  'applications',
] as const

/** The options specified on the command line. */
interface CommandLineOptions extends Partial<ApplicationOptions> {
  readonly callers?: readonly number[]
  readonly rounds?: number
  readonly loadProcesses?: number
  readonly keys?: number
  readonly valueBytes?: number
  /** If set, values are documents with this many rows. */
  readonly rows?: number
  /** Durations of the warm-up and the measurement, in seconds. */
  readonly warmUp?: number
  readonly seconds?: number
  readonly compare?: readonly Peer[]
  /** Duration of the soak test, in seconds. */
  readonly soak?: number
  readonly overload?: boolean
  /** Number of jobs for the queue benchmark. */
  readonly queue?: number
  /** Number of one-shot requests to send. */
  readonly oneShots?: number
  readonly watchers?: number
  readonly watchConnections?: number
  /** The baseline to compare against: the CPU time per transaction from an earlier run. */
  readonly against?: readonly Cost[]
  /** The parent directory of the servers' data. */
  readonly dataDir?: string
  readonly json?: boolean
  /** Path of the result files, without extension. */
  readonly output?: string
}

const DEFAULTS = {
  ...APPLICATION_DEFAULTS,
  callers: [1, 16, 64, 256],
  rounds: 3,
  loadProcesses: 1,
  keys: 10_000,
  valueBytes: 100,
  warmUp: 10,
  seconds: 10,
  compare: [] as readonly Peer[],
  watchers: 100,
  watchConnections: 1,
}
const QUICK = { warmUp: 1, seconds: 3, rounds: 1 }
/**
 * Defaults for `--overload`. The benchmark first measures peak throughput with 256 callers. It then overloads the
 * cluster with far more callers, which takes two load processes.
 */
const OVERLOAD = { callers: [256], loadProcesses: 2, seconds: 60 }
const WATCH = { callers: [256], compare: ['etcd'] as const }
const HTTP = { callers: [1, 64] }
/**
 * Defaults for the idle benchmark. The run must be long because Linux measures CPU time in steps of 10 ms, and an idle
 * node uses very little. The default duration also lets every node take two turns as leader.
 */
const IDLE = { seconds: 30, compare: ['etcd'] as const }
/** The warm-up lets every node take three turns as leader. */
const LIGHT = { callers: [1], keys: 1_000, warmUp: 45, compare: ['etcd', 'etcd-go'] as const }
const DOCUMENTS = { callers: [64], keys: 500, rows: 50, compare: ['strings', 'etcd'] as const }
const MODULES = { callers: [64], rounds: 12, warmUp: 3, seconds: 1 }
/** Per-mode overrides of the defaults. */
const DEFAULTS_BY_MODE: Partial<Record<Mode, CommandLineOptions>> = {
  documents: DOCUMENTS,
  overload: OVERLOAD,
  watch: WATCH,
  http: HTTP,
  idle: IDLE,
  light: LIGHT,
  live: { callers: [32], rounds: 5, warmUp: 15, seconds: 1 },
  modules: MODULES,
  ledger: { callers: [256], keys: 10_000, rounds: 6, warmUp: 15, seconds: 5 },
  applications: { callers: [32], warmUp: 15, seconds: 5 },
  'scale-out': { callers: [4], warmUp: 3 },
}

/** The options of a benchmark. */
export type Options = CommandLineOptions &
  Readonly<Required<Pick<CommandLineOptions, keyof typeof DEFAULTS>>> & {
    readonly workloads: readonly Workload[]
    readonly mode: Mode
  }

const KEYS_MAX = 100_000_000

/**
 * Parses the command line. `args` excludes the executable's name. Throws `UsageError` for invalid arguments and for
 * `--help`.
 */
export async function parseOptions(args: readonly string[]): Promise<Options> {
  let names: readonly string[] = []
  const command = new Command('npm run bench --')
    .description(
      'Measures a fresh cluster of three server processes on this machine. Each caller runs programs sequentially\n' +
        'through the client library, with durable writes. Every response is verified, and so is every key at the end.\n' +
        '`npm run bench -- lang`, `editor` and `dev` measure the language, the language server and the command dev;\n' +
        '`npm run bench -- costly-caller` measures an application beside a job with costly programs;\n' +
        '`npm run bench -- watch` measures how quickly changes reach watchers, compared with etcd;\n' +
        '`npm run bench -- live` measures the cost of as many live queries as --keys, and with --checkout, of having none;\n' +
        '`npm run bench -- documents` reads, writes and updates 500 JSON documents with 64 callers, compared with strings and etcd;\n' +
        '`npm run bench -- http` reads and writes over HTTP, with and without Idempotency-Key, compared with the library and a no-op HTTP server;\n' +
        '`npm run bench -- light` measures latency at 50 writes per second, on new and on warm nodes, compared with etcd;\n' +
        '`npm run bench -- modules` compares db.run, generated code and calls by name, and handoffs with 0 and 100 modules;\n' +
        '`npm run bench -- ledger` compares the transfers of the example ledger with a minimal transfer;\n' +
        '`npm run bench -- applications` runs transfers, a workload derived from TPC-C, and pages of records, compared with PostgreSQL;\n' +
        '`npm run bench -- scale-out` compares one and eight applications on CockroachDB;\n' +
        '`npm run bench -- idle` measures idle resource usage for 30 s, compared with etcd, and the first runs of programs on new nodes.\n' +
        'These benchmarks have their own options:\n' +
        '`npm run bench -- builds CHECKOUT…` compares the CPU time of built checkouts;\n' +
        '`npm run bench -- kubernetes` runs kube-apiserver on Decree and on etcd;\n' +
        '`npm run bench -- large-store` measures joins, backups, restores and a ledger with millions of keys;\n' +
        '`npm run bench -- maintenance` measures the cost of a continuous backup and of the audit log;\n' +
        '`npm run bench -- outages` measures how long calls wait while nodes fail or restart;\n' +
        '`npm run bench -- regions` simulates the latencies between three regions.',
    )
    .argument(
      '[workloads...]',
      `of ${WORKLOADS.join(', ')}; or all (default: rmw). With --rows: of ${DOCUMENT_WORKLOADS.join(', ')} (default: all)`,
    )
    .option('--quick', 'short runs: 3 s each after 1 s of warm-up, in one round')
    .option('--callers <list>', 'numbers of concurrent callers (default: 1,16,64,256)', listOf(wholeNumber(1, 4_096)))
    .option('--rounds <number>', 'number of rounds, in alternating order (default: 3)', wholeNumber(1, 100))
    .option('--load-processes <number>', 'processes that the callers are spread over (default: 1)', wholeNumber(1, 64))
    .option('--keys <number>', 'how many keys the programs choose from (default: 10000)', wholeNumber(2, KEYS_MAX))
    .option('--value-bytes <number>', 'size of each value (default: 100)', wholeNumber(VALUE_BYTES_MIN, 100_000))
    .option(
      '--rows <number>',
      'values are JSON documents with this many rows: 50 rows are 2.4 KB, 500 are 25 KB',
      wholeNumber(1, ROWS_MAX),
    )
    .option('--warm-up <seconds>', 'warm-up time before each run (default: 10)', number(0, 3_600))
    .option('--seconds <seconds>', 'measurement time of each run (default: 10)', number(0.1, 3_600))
    .option(
      '--compare <list>',
      `also measure other installed systems, or Decree with TLS, access tokens, slow disks or Redis, in alternation; choices: ${PEERS.join(',')}. etcd uses one lightweight client, and etcd-go the official Go client; etcd-clients adds the package etcd3, and both clients on Decree. With documents, strings stores them as JSON text, and reads returns the old document from each update`,
      listOf(oneOf(PEERS)),
    )
    .option(
      '--soak <time>',
      'run at 80% of peak throughput for this long, such as 10m; fails on errors, memory growth or a slowdown',
      parseSeconds,
    )
    .option(
      '--overload',
      'run 20 times as many callers as at the peak; fails if throughput drops, a call has an unknown outcome or a lock is lost',
    )
    .option(
      '--queue <jobs>',
      'push and pop this many jobs; fails if a job is lost, or if disk or memory usage grows',
      wholeNumber(10, 100_000_000),
    )
    .option(
      '--one-shots <requests>',
      'send this many one-shot requests and wait ten minutes; fails if disk usage, memory usage or startup time grows',
      wholeNumber(10, 100_000_000),
    )
    .option('--watchers <number>', `for watch (default: ${DEFAULTS.watchers})`, wholeNumber(1, 1_000))
    .option(
      '--watch-connections <number>',
      "for watch: connections that Decree's watchers are spread over (default: 1)",
      wholeNumber(1, 1_000),
    )
    .option(
      '--against <file>',
      'a baseline .json file from --output; fails if a transaction costs 10 % more',
      readCosts,
    )
    .option(
      '--data-dir <path>',
      'parent directory for the data during the run (default: the temporary directory)',
      parseDirectory,
    )
    .option('--json', 'print JSON instead of tables')
    .option('--output <name>', 'also write <name>.md, <name>.svg and <name>.json', parseOutput)
    .allowExcessArguments(false)
    .action((given: readonly string[]) => {
      names = given
    })
  for (const option of APPLICATION_OPTIONS) command.addOption(option)
  await parseArguments(command, args)
  const { quick, ...given } = command.opts<CommandLineOptions & { readonly quick?: boolean }>()
  const named = NAMED_MODES.filter((name) => names.length === 1 && names[0] === name)
  const selected = [...named, ...FLAG_MODES.filter((mode) => given[mode] !== undefined)]
  const [mode = 'rounds', other] = selected
  if (other !== undefined) throw new UsageError(`${formatMode(mode)} and ${formatMode(other)} cannot be used together.`)
  const special = APPLICATION_OPTIONS.find(
    (option) => option.attributeName() in given && !(mode === 'live' && option.long === '--checkout'),
  )
  if (special && mode !== 'applications') throw new UsageError(`${special.long} can only be used with applications.`)
  const options: Options = {
    ...DEFAULTS,
    ...DEFAULTS_BY_MODE[mode],
    ...(quick && QUICK),
    ...given,
    workloads: workloadsOf(mode, names, given.rows !== undefined),
    mode,
  }
  const wrong = findOptionConflict(options, given)
  if (wrong !== null) throw new UsageError(wrong)
  return options
}

/** Formats a mode as it is written on the command line. */
function formatMode(mode: Mode): string {
  return NAMED_MODES.some((name) => name === mode)
    ? mode
    : `--${mode.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`
}

function workloadsOf(mode: Mode, names: readonly string[], hasDocuments: boolean): readonly Workload[] {
  if (mode === 'watch' || mode === 'live') return ['put']
  if (['idle', 'modules', 'ledger', 'scale-out', 'applications'].includes(mode)) return []
  if (mode === 'light') return ['rmw']
  if (mode === 'http') return ['read', 'put']
  if (mode === 'documents') return DOCUMENT_WORKLOADS
  if (hasDocuments) return names.length === 0 ? DOCUMENT_WORKLOADS : workloadsNamed(names, DOCUMENT_WORKLOADS)
  return names.length === 0 ? ['rmw'] : workloadsNamed(names, WORKLOADS)
}

function workloadsNamed(given: readonly string[], known: readonly Workload[]): readonly Workload[] {
  const names = given.flatMap((text) => text.split(','))
  if (names.includes('all')) return known
  return names.map((name) => {
    const found = known.find((one) => one === name)
    if (found !== undefined) return found
    throw new UsageError(`There is no workload ${JSON.stringify(name)}; choose from ${known.join(', ')}, or all.`)
  })
}

/** Returns an error message if any options conflict, otherwise null. */
function findOptionConflict(
  options: Options,
  { watchers, watchConnections, valueBytes }: CommandLineOptions,
): string | null {
  const { mode, compare, workloads, callers, keys, against, rows } = options
  const hasRounds = mode === 'rounds' || mode === 'documents'
  const isBesideEtcd = mode === 'watch' || mode === 'idle'
  if (isBesideEtcd && compare.some((peer) => peer !== 'etcd')) return `${mode} can be compared with etcd only.`
  if (mode === 'live' && keys > 10_000) return 'With live, --keys can be up to 10000.'
  if (mode === 'light' && callers.join() !== '1') return '--callers and light cannot be used together.'
  if (mode !== 'watch' && watchers !== undefined) return '--watchers can only be used with watch.'
  if (mode !== 'watch' && watchConnections !== undefined) return '--watch-connections can only be used with watch.'
  if (rows !== undefined && !hasRounds && mode !== 'watch')
    return `--rows and ${formatMode(mode)} cannot be used together.`
  if (rows !== undefined && valueBytes !== undefined) return '--value-bytes does not apply to documents.'
  const documentPeer = compare.find((peer) => peer === 'strings' || peer === 'reads')
  if (rows === undefined && documentPeer !== undefined) return `--compare ${documentPeer} requires --rows.`
  if (!hasRounds && !isBesideEtcd && mode !== 'light' && compare.length > 0) {
    return `--compare and ${formatMode(mode)} cannot be used together.`
  }
  if (!hasRounds && against !== undefined) return `--against and ${formatMode(mode)} cannot be used together.`
  if ((mode === 'soak' || mode === 'overload') && workloads.length > 1) return `${formatMode(mode)} takes one workload.`
  const least = 2 * Math.max(...callers)
  if (mode !== 'idle' && compare.length > 0 && keys < least)
    return `With --compare, --keys must be at least twice the callers: ${least}.`
  const costs = against?.filter((row) => workloads.includes(row.workload) && callers.includes(row.callers))
  if (costs?.length === 0) return 'The --against file has no results for these workloads and callers.'
  return null
}
