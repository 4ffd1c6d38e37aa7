import {
  ADDRESS,
  ADDRESS_WITH_PORT,
  ADDRESSES,
  choice,
  type Kind,
  ORIGINS,
  PATH,
  SIZE_OR_OFF,
  STORE_URL,
  SWITCH,
  TIME,
  TIME_AUTO_OR_OFF,
  TIME_OR_OFF,
} from './kinds.ts'

/** Describes what happens when a setting is omitted. */
export type WhenOmitted =
  | { readonly type: 'required' }
  /** The setting has a default. `text` is the default value as a user would type it. */
  | { readonly type: 'default'; readonly text: string }
  /** The setting stays undefined. `description` describes the server's default behaviour for the help text. */
  | { readonly type: 'derived'; readonly description: string }

export interface Setting<T, O extends WhenOmitted = WhenOmitted> {
  readonly kind: Kind<T>
  readonly otherwise: O
  /** The help text. */
  readonly description: string
}

/**
 * All settings, in the order in which the help text lists them. Flags, environment variables, settings file keys, help
 * text and validation are all derived from this table.
 */
export const SETTINGS = {
  'my-ip': required(ADDRESS, "this node's address for other nodes and clients (default port 50051)"),
  'node-ips': required(
    ADDRESSES,
    'addresses of all nodes, including this one, separated by spaces or commas; with --join, a subset is enough',
  ),
  join: optional(
    SWITCH,
    'false',
    'if this node has no data: join the cluster of --node-ips, in place of the member that had its address',
  ),
  listen: derived(
    ADDRESS,
    '--my-ip',
    'address to listen on, if others reach this node through a proxy or a forwarded port',
  ),
  'data-dir': derived(PATH, './data/<ip>-<port>', 'where this node keeps its data'),
  store: derived(
    STORE_URL,
    'none',
    'keep the data in a dedicated Redis instead: redis://[user:password@]host[:port], or rediss:// for TLS; or serve a PostgreSQL database: postgres://[user:password@]host[:port]/database, without --node-ips',
  ),
  memory: optional(
    SWITCH,
    'false',
    'keep all data in memory; a node that stops cannot come back, and its vote is lost',
  ),
  'max-bytes': optional(SIZE_OR_OFF, 'off', 'maximum size of the data; beyond it, writes that add data are rejected'),
  'history-time': derived(
    TIME_OR_OFF,
    '300s with --etcd, else off',
    'how long replaced values are kept in memory, for reads at earlier revisions',
  ),
  'history-bytes': optional(SIZE_OR_OFF, '64MiB', 'maximum memory for the history; beyond it, the history is shorter'),
  rotate: optional(TIME_AUTO_OR_OFF, 'auto', 'how long a node leads; auto is 5s, or up to 180s for a busy node'),
  forward: optional(
    SWITCH,
    'false',
    'forward requests to the leader instead of redirecting: for callers that reach only this node, or are far from the leader',
  ),
  leader: optional(
    choice('any', 'nearest'),
    'any',
    'which node leads: any, by rotation, or the one with the lowest latency for callers, without rotation',
  ),
  heartbeat: optional(TIME, '50ms', 'interval between leader heartbeats'),
  suspect: optional(
    TIME,
    '150ms',
    'how long the leader may be silent before it is suspected, plus a random part of a heartbeat; at least two heartbeats',
  ),
  'log-level': optional(
    choice('fatal', 'error', 'warn', 'info', 'debug', 'silent'),
    'info',
    'lowest level that is logged',
  ),
  'log-format': optional(choice('pretty', 'json'), 'pretty', 'human-readable lines, or one JSON object per line'),
  'audit-log': derived(PATH, 'none', 'append a JSON line to this file for each write that this node executes'),
  'tls-cert': derived(PATH, 'none', "connect over TLS: the file with this node's certificate, which names its address"),
  'tls-key': derived(PATH, 'none', 'the file with the private key of the certificate'),
  'tls-ca': derived(PATH, 'none', 'the file with the certificate authorities for nodes and clients'),
  tls: optional(
    choice('required', 'optional'),
    'required',
    'whether connections must use TLS; use optional while migrating to TLS',
  ),
  'tls-clients': optional(
    choice('certificate', 'token'),
    'certificate',
    'how clients authenticate over TLS; with token, they need no certificate',
  ),
  metrics: derived(
    ADDRESS_WITH_PORT,
    'none',
    'address on which to serve metrics for Prometheus and health checks, over HTTP',
  ),
  http: derived(ADDRESS_WITH_PORT, 'none', 'address on which to serve the HTTP API and the web console'),
  'http-origin': derived(
    ORIGINS,
    'none',
    'origins of additional web pages that may use the HTTP API, and of proxies through which browsers reach it',
  ),
  etcd: derived(ADDRESS_WITH_PORT, 'none', "address on which to serve etcd's clients; the same port on all nodes"),
  'exit-with-stdin': optional(SWITCH, 'false', 'exit when standard input is closed'),
} as const

export type SettingName = keyof typeof SETTINGS

/** The names of all settings, in the order of `SETTINGS`. */
export const SETTING_NAMES = Object.keys(SETTINGS) as readonly SettingName[]

export type SettingValue<N extends SettingName> =
  (typeof SETTINGS)[N] extends Setting<infer T, infer O> ? (O extends { type: 'derived' } ? T | undefined : T) : never

/** The environment variable of a setting: `DECREE_MY_IP` for `my-ip`. */
export function variableOf(name: string): string {
  return `DECREE_${name.replaceAll('-', '_').toUpperCase()}`
}

function required<T>(kind: Kind<T>, description: string) {
  return { kind, otherwise: { type: 'required' }, description } as const
}

function optional<T>(kind: Kind<T>, text: string, description: string) {
  return { kind, otherwise: { type: 'default', text }, description } as const
}

function derived<T>(kind: Kind<T>, consequence: string, description: string) {
  return { kind, otherwise: { type: 'derived', description: consequence }, description } as const
}
