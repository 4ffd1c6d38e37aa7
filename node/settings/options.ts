import { nearestName } from '../../lang/diagnostics/suggestion.ts'
import { MissingSettingError, UsageError, usage } from './error.ts'
import { parseSettings, type Settings } from './index.ts'
import { toArguments } from './kinds.ts'
import { SETTING_NAMES, SETTINGS, type SettingName } from './table.ts'

/**
 * Settings for a server that is started from code. Each option works like the corresponding command-line flag: for
 * example, `myIp` works like `--my-ip`. Environment variables and settings files are ignored.
 */
export interface SettingOptions {
  /** The address at which clients and other nodes reach this node: `ip` or `ip:port`. The default port is 50051. */
  readonly myIp: string
  /**
   * The addresses of the cluster's nodes. Unless `join` is set, the list must be complete (including this node) and
   * identical on every node.
   */
  readonly nodeIps: string | readonly string[]
  /** Whether to join the existing cluster at `nodeIps` if the node has no data yet. Default false. */
  readonly join?: boolean
  /** The address to listen on. Set this if the node is behind a proxy or a forwarded port. Default: `myIp`. */
  readonly listen?: string
  /** The directory for the data. Default: `./data/<ip>-<port>`. */
  readonly dataDir?: string
  /**
   * A database URL, such as `redis://127.0.0.1:6379`. If set, the node stores its data there instead of in `dataDir`.
   */
  readonly store?: string
  /** Whether all data is in memory only, and lost when the node stops. Default false. */
  readonly memory?: boolean
  /** Maximum size of the stored data, in bytes or as a string such as `10GiB`. The default, `off`, sets no limit. */
  readonly maxBytes?: number | string
  /**
   * How long to keep overwritten values, so that clients can read earlier revisions. Pass a number of milliseconds, a
   * string such as `60s`, or `off`. Defaults to `300s` if `etcd` is set, and to `off` otherwise.
   */
  readonly historyTime?: number | string
  /**
   * Memory limit for overwritten values (see `historyTime`), in bytes or as a string such as `1GiB`. Default `64MiB`.
   */
  readonly historyBytes?: number | string
  /**
   * How long a node leads before it hands off leadership. Pass a number of milliseconds, a string such as `5s`, or
   * `off` to disable rotation. With the default, `auto`, an idle node leads for 5 s, and a busy one for up to
   * three minutes.
   */
  readonly rotate?: number | string
  /** A file that receives a JSON line for each write that this node executes. Default: none. */
  readonly auditLog?: string
  /** Whether requests are forwarded to the leader instead of redirected. Default false. */
  readonly forward?: boolean
  /**
   * Which node leads. With `any` (the default), the nodes take turns. With `nearest`, the leader is the node that gives
   * clients the lowest latency.
   */
  readonly leader?: 'any' | 'nearest'
  /** The interval between the leader's heartbeats, in milliseconds or as a string such as `50ms`. Default 50. */
  readonly heartbeat?: number | string
  /**
   * Followers assume that the leader has failed if they do not hear from it for this long. Pass a number of
   * milliseconds or a string such as `150ms`. The value must be at least twice `heartbeat`. Default 150.
   */
  readonly suspect?: number | string
  /** The lowest level that is printed to standard output. Default `info`. */
  readonly logLevel?: 'fatal' | 'error' | 'warn' | 'info' | 'debug' | 'silent'
  /** The log format: human-readable lines (`pretty`, the default), or one JSON object per line (`json`). */
  readonly logFormat?: 'pretty' | 'json'
  /**
   * The path of the node's TLS certificate. `tlsKey` is the path of the private key, and `tlsCa` is the path of the
   * trusted CA certificates. All three files use the PEM format. Default: no TLS.
   */
  readonly tlsCert?: string
  readonly tlsKey?: string
  readonly tlsCa?: string
  /** With `optional`, the node also accepts connections without TLS. Default `required`. */
  readonly tls?: 'required' | 'optional'
  /** With `token`, clients authenticate with an access token instead of a certificate. Default `certificate`. */
  readonly tlsClients?: 'certificate' | 'token'
  /** The address on which to serve metrics and health checks: `ip:port`. Default: none. */
  readonly metrics?: string
  /** The address on which to serve the HTTP API and the web console: `ip:port`. Default: none. */
  readonly http?: string
  /** Additional web origins that may use the HTTP API. */
  readonly httpOrigin?: string | readonly string[]
  /** The address on which to serve the etcd API: `ip:port`. All nodes must use the same port. Default: none. */
  readonly etcd?: string
}

/** Converts `my-ip` to `myIp`. */
type CamelCase<Name extends string> = Name extends `${infer Word}-${infer Rest}`
  ? `${Word}${Capitalize<CamelCase<Rest>>}`
  : Name

/**
 * The setting that `SettingOptions` omits. It lets a parent process stop the server, so it does not apply to a server
 * that runs inside the application.
 */
const COMMAND_ONLY_SETTING = 'exit-with-stdin' satisfies SettingName

const NAMES = SETTING_NAMES.filter((name) => name !== COMMAND_ONLY_SETTING)

/**
 * Converts options to settings. Throws a `UsageError` if an option is invalid. The message uses option names (`myIp`)
 * instead of flags (`--my-ip`).
 */
export function readOptions(options: SettingOptions): Settings {
  const values = new Map<string, unknown>(Object.entries(options).filter(([, value]) => value !== undefined))
  const names = new Map(NAMES.map((name) => [camelCase(name), name]))
  try {
    const args = [...values].flatMap(([key, value]) => {
      const name = names.get(key)
      if (name === undefined) throw unknownOptionError(key, [...names.keys()])
      const texts = toArguments(value, SETTINGS[name].kind.types, key)
      if (typeof value === 'boolean') return value ? [`--${name}`] : []
      return [`--${name}=${texts.join(',')}`]
    })
    return parseSettings(args)
  } catch (error) {
    if (error instanceof MissingSettingError) throw new UsageError(`${camelCase(error.setting)} is missing.`)
    throw error instanceof UsageError ? new UsageError(withOptionNames(error.message)) : error
  }
}

function unknownOptionError(key: string, known: readonly string[]): UsageError {
  const meant = nearestName(key, known)
  return usage(`${key} is not a server option${meant === undefined ? '' : `; did you mean ${meant}?`}`)
}

/** Replaces the command-line flags in an error message with option names. For example, `--my-ip` becomes `myIp`. */
export function withOptionNames(message: string): string {
  const names = [...NAMES].sort((a, b) => b.length - a.length).join('|')
  // A quoted value may contain text that looks like a flag, so match quoted values too and leave them unchanged.
  const flags = new RegExp(`"[^"]*"|(?<![\\w/])--(${names})(?![a-z-])`, 'g')
  return message
    .replace(/^error: /, '')
    .replace(flags, (text, name?: string) => (name === undefined ? text : camelCase(name)))
}

function camelCase(name: string): string {
  return name.replace(/-([a-z])/g, (_, letter: string) => letter.toUpperCase())
}

/** Compile-time check that every setting has a matching property in `SettingOptions`. */
type Unlisted = Exclude<CamelCase<Exclude<SettingName, typeof COMMAND_ONLY_SETTING>>, keyof SettingOptions>
true satisfies [Unlisted] extends [never] ? true : Unlisted
