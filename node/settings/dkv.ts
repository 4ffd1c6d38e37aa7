import { existsSync, statSync } from 'node:fs'
import { checkVariables, type Environment, type Source, variableIn } from './environment.ts'
import { usage } from './error.ts'
import type { SettingName } from './table.ts'

const DKV_VARIABLES = ['DKV_CLUSTER', 'DKV_RPC_PORT', 'DKV_REST_PORT', 'DKV_DB_PATH', 'DKV_LOG_LEVEL', 'DKV_NODE_ID']

/** Maps each unsupported log level to its nearest equivalent in Decree. */
const LEVELS: Readonly<Record<string, string>> = {
  trace: 'debug',
  warning: 'warn',
  dpanic: 'fatal',
  panic: 'fatal',
  disabled: 'silent',
  off: 'silent',
}

/**
 * Reads settings from the `DKV_*` environment variables. DKV is another key-value store, and supporting its variables
 * lets users keep their configuration when they switch to Decree. Returns null if neither `DKV_CLUSTER` nor
 * `DKV_NODE_ID` is set. Throws a `UsageError` if the variables are invalid.
 */
export function readDkvVariables(
  environment: Environment,
): { readonly source: Omit<Source, 'rank'>; readonly warnings: readonly string[] } | null {
  const cluster = variableIn(environment, 'DKV_CLUSTER')
  if (cluster === undefined) {
    if (variableIn(environment, 'DKV_NODE_ID') === undefined) return null
    throw usage(`DKV_NODE_ID is set, but DKV_CLUSTER is not; it must list all nodes, such as ${EXAMPLE}.`)
  }
  const warnings = checkVariables(environment, 'DKV_', DKV_VARIABLES)
  const nodes = parseCluster(cluster)
  const own = ownAddress(nodes, variableIn(environment, 'DKV_NODE_ID'))
  // Maps each setting to its DKV variable. Values are read lazily, so an invalid variable causes no error if another
  // source overrides the setting.
  const settings: Readonly<Partial<Record<SettingName, readonly [from: string, read: () => string | undefined]>>> = {
    'my-ip': ['DKV_CLUSTER', () => own],
    'node-ips': ['DKV_CLUSTER', () => [...nodes.values()].join()],
    listen: ['DKV_RPC_PORT', () => listenAddressFor(own, 'DKV_RPC_PORT', environment)],
    http: ['DKV_REST_PORT', () => listenAddressFor(own, 'DKV_REST_PORT', environment)],
    'data-dir': ['DKV_DB_PATH', () => directoryIn(environment)],
    'log-level': ['DKV_LOG_LEVEL', () => levelIn(environment)],
  }
  const texts = (name: SettingName) => {
    const text = settings[name]?.[1]()
    return text === undefined ? undefined : [text]
  }
  return { source: { label: (name) => settings[name]?.[0] ?? name, texts }, warnings }
}

const EXAMPLE = 'a@10.0.0.1:7070,b@10.0.0.2:7070'

/** Parses `DKV_CLUSTER` into a map from node id to `host:port`. */
function parseCluster(cluster: string): ReadonlyMap<string, string> {
  const nodes = new Map<string, string>()
  for (const text of cluster.split(',').map((each) => each.trim())) {
    const [, id, address] = /^([^@\s]+)@(\S+:\d+)$/.exec(text) ?? []
    if (id === undefined || address === undefined) {
      throw usage(`DKV_CLUSTER: use a list of id@host:port, such as ${EXAMPLE}, not ${JSON.stringify(text)}.`)
    }
    if (nodes.has(id)) throw usage(`DKV_CLUSTER names two nodes ${JSON.stringify(id)}.`)
    if ([...nodes.values()].includes(address)) throw usage(`DKV_CLUSTER names two nodes at ${address}.`)
    nodes.set(id, address)
  }
  return nodes
}

function ownAddress(nodes: ReadonlyMap<string, string>, id: string | undefined): string {
  const ids = [...nodes.keys()].join(', ')
  if (id === undefined) throw usage(`DKV_NODE_ID is missing; it specifies which node of DKV_CLUSTER this is: ${ids}.`)
  const address = nodes.get(id)
  if (address === undefined) throw usage(`DKV_NODE_ID: DKV_CLUSTER has no node ${JSON.stringify(id)}, only ${ids}.`)
  return address
}

/**
 * Returns the listen address for the port in `variable`. Like DKV, the node normally listens on all interfaces. A node
 * with a loopback address listens only on loopback, because its peers must be on the same machine.
 */
function listenAddressFor(own: string, variable: string, environment: Environment): string | undefined {
  const port = variableIn(environment, variable)
  if (port === undefined) return undefined
  if (!/^\d{1,5}$/.test(port) || Number(port) < 1 || Number(port) > 65_535) {
    throw usage(`${variable}: use a port from 1 to 65535, not ${JSON.stringify(port)}.`)
  }
  const host = own.slice(0, own.lastIndexOf(':'))
  const isLocal = /^(127\.|localhost$|\[::1\]$)/.test(host)
  const everywhere = host.startsWith('[') ? '[::]' : '0.0.0.0'
  return `${isLocal ? host : everywhere}:${Number(port)}`
}

function directoryIn(environment: Environment): string | undefined {
  const path = variableIn(environment, 'DKV_DB_PATH')
  if (path === undefined) return undefined
  if (existsSync(path) && statSync(path).isFile()) {
    const remedy = 'choose another path, and copy the entries from a running DKV through its REST API'
    throw usage(
      `DKV_DB_PATH: ${path} is a file, which is how DKV stores its data, but Decree needs a directory; ${remedy}.`,
    )
  }
  return path
}

function levelIn(environment: Environment): string | undefined {
  const level = variableIn(environment, 'DKV_LOG_LEVEL')?.toLowerCase()
  return level === undefined ? undefined : (LEVELS[level] ?? level)
}
