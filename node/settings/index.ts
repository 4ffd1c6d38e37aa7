import type { TlsSettings } from '../../proto/transport/tls/credentials.ts'
import { TICK_MS } from '../shared/tick.ts'
import type { Environment } from './environment.ts'
import { usage } from './error.ts'
import { isPostgresUrl } from './kinds.ts'
import { collectSettings, type SourcedSettings } from './sources.ts'

export { UsageError, usage } from './error.ts'

/** The term of an idle leader with `--rotate auto`. */
const AUTO_ROTATE_MS = 5_000

/** The settings of a server, from its command line, environment and settings file. */
export type Settings = Readonly<ReturnType<typeof parseSettings>>

/** Returns the database URL if the server keeps its data in PostgreSQL, or null if it is a cluster node. */
export function postgresUrlOf({ store }: { readonly store: string | null }): string | null {
  return store !== null && isPostgresUrl(store) ? store : null
}

/** Parses and validates the settings. `args` excludes the executable name. Throws a `UsageError` on invalid input. */
export function parseSettings(args: readonly string[], environment: Environment = {}) {
  const { given, warnings } = collectSettings(args, environment)
  const address = given['my-ip'].value
  const named = given['node-ips'].value
  const joins = given.join.value
  const addresses: readonly string[] = [...new Set(joins ? [...named, address] : named)].sort()
  if (!addresses.includes(address)) {
    const list = `it names ${addresses.join(' ')}`
    throw usage(`${given['node-ips'].from} must contain this node's own address, ${address}; ${list}.`)
  }
  const { heartbeat, suspect } = given
  if (suspect.value < 2 * heartbeat.value) {
    const atLeast = `must be at least twice ${heartbeat.from} (${heartbeat.value} ms)`
    throw usage(`${suspect.from} (${suspect.value} ms) ${atLeast}.`)
  }
  const suspectTicksMin = Math.ceil(suspect.value / TICK_MS)
  const listen = given.listen.value ?? address
  const place = resolveDataLocation(given, address)
  if (postgresUrlOf(place) !== null) checkGateway(given)
  checkDistinctAddresses(listen, [given.metrics, given.http, given.etcd])
  return {
    /** This node's address, as `host:port`. */
    address,
    /** The sorted `host:port` addresses from `--node-ips`, including this node's address. */
    addresses,
    /** Whether to join an existing cluster if the node has no data yet. */
    joins,
    /**
     * The `host:port` that the server listens on. If the node is reached through a proxy or a forwarded port, this
     * differs from `address`.
     */
    listen,
    ...place,
    /** Maximum size of the data in bytes. Infinity means the capacity of the disk, minus a reserve. */
    maxBytes: given['max-bytes'].value,
    /** Limits on the history of recent changes; undefined if the node keeps no history. */
    history: historyOf(given),
    core: {
      heartbeatTicks: Math.max(1, Math.round(heartbeat.value / TICK_MS)),
      suspectTicksMin,
      suspectTicksMax: 2 * suspectTicksMin,
      rotateTicks:
        given.leader.value === 'nearest'
          ? 0
          : Math.ceil((given.rotate.value === 'auto' ? AUTO_ROTATE_MS : given.rotate.value) / TICK_MS),
      // An interval that the operator has set also applies to a busy leader.
      ...(given.rotate.value !== 'auto' && { extensionsMax: 0 }),
    },
    /** Whether leadership moves to the node with the lowest mean latency for clients. */
    isPlacing: given.leader.value === 'nearest',
    /** Whether requests are forwarded to the leader instead of redirected. */
    isForwarding: given.forward.value,
    logLevel: given['log-level'].value,
    logFormat: given['log-format'].value,
    auditLog: given['audit-log'].value,
    /** Null if TLS is disabled. */
    tls: tlsOf(given),
    /** `host:port` for metrics and health checks, or null if disabled. */
    metrics: given.metrics.value ?? null,
    /** The address and allowed origins for the HTTP API and the web console. Null if HTTP is disabled. */
    http: httpOf(given),
    /** `host:port` for etcd clients, or null if disabled. */
    etcd: given.etcd.value ?? null,
    /** Whether the server exits when standard input closes, to avoid outliving its parent process. */
    exitsWithStdin: given['exit-with-stdin'].value,
    /** Warnings to log about environment variables that have no effect. */
    warnings,
  }
}

/** Settings that apply only to cluster nodes, not to servers that keep their data in PostgreSQL. */
const NODE_ONLY_SETTINGS = [
  'join',
  'max-bytes',
  'history-time',
  'history-bytes',
  'rotate',
  'forward',
  'leader',
  'heartbeat',
  'suspect',
] as const

function checkGateway(given: SourcedSettings): void {
  for (const name of NODE_ONLY_SETTINGS) {
    const { rank, from } = given[name]
    if (rank === given.store.rank) throw usage(`${from} applies only to cluster nodes, not to a server on PostgreSQL.`)
  }
}

/** Default history retention when the etcd frontend is enabled. It matches Kubernetes' etcd compaction interval. */
const ETCD_HISTORY_MS = 300_000

function historyOf({ 'history-time': time, 'history-bytes': bytes, etcd }: SourcedSettings) {
  const ms = time.value ?? (etcd.value === undefined ? 0 : ETCD_HISTORY_MS)
  if (ms > 0) return { ticksMax: Math.ceil(ms / TICK_MS), bytesMax: bytes.value }
  if (etcd.value !== undefined) throw usage(`${etcd.from} needs the history, which ${time.from} turns off.`)
  return undefined
}

function tlsOf(given: SourcedSettings): TlsSettings | null {
  const { 'tls-ca': ca, 'tls-cert': cert, 'tls-key': key, tls, 'tls-clients': clients } = given
  const isOptional = tls.value === 'optional'
  const certifiesClients = clients.value === 'certificate'
  if (ca.value !== undefined && cert.value !== undefined && key.value !== undefined) {
    return { files: { ca: ca.value, cert: cert.value, key: key.value }, isOptional, certifiesClients }
  }
  const all = Object.entries({ '--tls-ca': ca, '--tls-cert': cert, '--tls-key': key })
  const missing = all.flatMap(([name, { value }]) => (value === undefined ? [name] : []))
  if (missing.length === all.length && !isOptional && certifiesClients) return null
  throw usage(
    `TLS needs --tls-ca, --tls-cert and --tls-key; ${missing.join(' and ')} ${missing.length > 1 ? 'are' : 'is'} missing.`,
  )
}

/** Throws a `UsageError` unless the node and its metrics, HTTP and etcd listeners all have different addresses. */
function checkDistinctAddresses(listen: string, services: readonly SourcedSettings['http'][]): void {
  const users = new Map([[listen, 'the node itself listens on']])
  for (const { from, value } of services) {
    if (value === undefined) continue
    const user = users.get(value)
    if (user !== undefined) throw usage(`${from}: ${user} ${value}; use another port.`)
    users.set(value, `${from} uses`)
  }
}

function httpOf({ http, 'http-origin': origins }: SourcedSettings) {
  if (http.value !== undefined) return { address: http.value, origins: origins.value ?? [] }
  if (origins.value !== undefined) throw usage(`${origins.from} needs --http, the address to serve HTTP on.`)
  return null
}

/**
 * Determines where the data is stored. `--memory`, `--data-dir` and `--store` are mutually exclusive. If they come from
 * different sources, such as a flag and the settings file, the source with the highest precedence wins.
 */
function resolveDataLocation(
  { memory, 'data-dir': directory, store }: SourcedSettings,
  address: string,
): {
  /** The data directory, or null if the data is kept in a database or only in memory. */
  readonly dataDirectory: string | null
  /** The URL of the database that stores the data, or null if there is none. May contain a password. */
  readonly store: string | null
} {
  const all = [...(memory.value ? [memory] : []), directory, store].filter(({ value }) => value !== undefined)
  const rank = Math.max(...all.map((given) => given.rank))
  const [chosen, other] = all.filter((given) => given.rank === rank)
  if (chosen !== undefined && other !== undefined)
    throw usage(`${chosen.from} and ${other.from} cannot be used together.`)
  if (chosen === memory) return { dataDirectory: null, store: null }
  if (chosen === store && store.value !== undefined) return { dataDirectory: null, store: store.value }
  const usual = `./data/${address.replace(/[[\]]/g, '').replaceAll(':', '-')}`
  return { dataDirectory: directory.value ?? usual, store: null }
}
