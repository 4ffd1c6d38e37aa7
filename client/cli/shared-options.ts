import type { Readable, Writable } from 'node:stream'
import type { WriteStream } from 'node:tty'
import type { ChannelCredentials } from '@grpc/grpc-js'
import type { Command, CommandOptions } from 'commander'
import { parseAddresses } from '../../proto/transport/address.ts'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import type { ClusterAccess } from '../admin/fetch-status.ts'
import { serversInEnvironment, VARIABLES, variable } from '../environment.ts'
import { parseTimeout, UsageError } from './usage.ts'

/** The unparsed options shared by all `client` commands. */
export interface SharedOptions {
  readonly serverIp?: readonly string[]
  readonly execute?: string
  readonly file?: string
  readonly encoding?: string
  readonly param?: readonly string[]
  readonly text?: readonly string[]
  readonly json?: boolean
  readonly timeout?: string
  readonly verbose?: boolean
  readonly repl?: boolean
  readonly module?: string
  readonly dryRun?: boolean
  readonly profile?: boolean
  readonly ca?: string
  readonly cert?: string
  readonly key?: string | undefined
  readonly tokenFile?: string
  readonly askToken?: boolean
  /** The gRPC credentials. They are built from the certificate and token options before a command runs. */
  readonly credentials?: ChannelCredentials
}

export const DRY_RUN_COMMANDS = ['call', 'migrate', 'mirror']

/** An input stream that may be a terminal. */
export type InputStream = Readable & { readonly isTTY?: boolean; setRawMode?(isRaw: boolean): unknown }

/** An output stream that may be a terminal. */
export type OutputStream = Writable & Partial<Pick<WriteStream, 'isTTY' | 'columns' | 'rows' | 'hasColors'>>

export interface Streams {
  readonly stdin: InputStream
  readonly stdout: OutputStream
  readonly stderr: OutputStream
}

/** Throws a `UsageError` if the user passed any of the options in `names` to `command`. */
export function rejectOptions(command: string, given: SharedOptions, names: readonly (keyof SharedOptions)[]): void {
  const name = names.find((each) => given[each] !== undefined)
  if (name === undefined) return
  if (['call', 'get', 'put', 'scan'].includes(command)) {
    throw new UsageError(`--${name} cannot be combined with ${command}.`)
  }
  if (name === 'execute' || name === 'file') throw new UsageError(`${command} does not run a program.`)
  if (name === 'serverIp')
    throw new UsageError(`--server-ip cannot be used with ${command}; its arguments name the clusters.`)
  throw new UsageError(`--${name} cannot be used with ${command}.`)
}

/** Defines a command. `run` receives the options and the arguments, and returns the exit status. */
export type Define = <G extends SharedOptions>(
  usage: string,
  description: string,
  run: (given: G, args: readonly string[]) => Promise<number>,
  options?: CommandOptions,
) => Command

/**
 * Returns a function that adds subcommands to `group`. Each subcommand rejects the options listed in `refused`, and
 * passes its exit status to the `end` callback.
 */
export function createCommandDefiner(
  group: Command,
  rejected: readonly (keyof SharedOptions)[],
  end: (status: number) => void,
): Define {
  const before = group.parent === null ? '' : `${group.name()} `
  return (usage, description, run, options) =>
    group
      .command(usage, options)
      .description(description)
      .action(async (...all: unknown[]) => {
        const command = all.at(-1) as Command
        const given: SharedOptions = command.optsWithGlobals()
        const name = before + command.name()
        if (given.dryRun && !DRY_RUN_COMMANDS.includes(name))
          throw new UsageError(`--dry-run cannot be used with ${name}.`)
        if (given.profile && name !== 'call') throw new UsageError(`--profile cannot be used with ${name}.`)
        rejectOptions(name, given, rejected)
        if (command.options.every(({ long }) => long !== '--module')) rejectOptions(name, given, ['module'])
        end(await run(command.optsWithGlobals(), command.args))
      })
}

/**
 * Returns the servers and the credentials. The servers come from `--server-ip`, with the environment as a fallback. By
 * default, the client connects to this machine.
 */
export function clusterOf({ serverIp, credentials = PLAIN_CREDENTIALS }: SharedOptions): ClusterAccess {
  const from = serverIp === undefined ? VARIABLES.serverIp : '--server-ip'
  const servers = addressesIn(serverIp ?? [serversInEnvironment()], from)
  if (servers.length > 0) return { servers, credentials }
  throw new UsageError(`${from} contains no server address.`)
}

/** Returns the timeout in ms from `--timeout` or the timeout environment variable, or undefined if neither is set. */
export function timeoutOf(given: SharedOptions): number | undefined {
  const text = variable('timeout')
  return explicitTimeoutOf(given) ?? (text === undefined ? undefined : parseTimeout(text, VARIABLES.timeout))
}

/**
 * Parses `--timeout` for long-running commands. Ignores any timeout set in the environment, because that value is meant
 * for a single transaction and would be too short.
 */
export function explicitTimeoutOf({ timeout }: SharedOptions): number | undefined {
  return timeout === undefined ? undefined : parseTimeout(timeout, '--timeout')
}

/** Parses an argument of `command` that names one node. Returns `host:port`. */
export function addressOf(text: string, command: string): string {
  const [address, ...more] = addressesIn([text], command)
  if (address !== undefined && more.length === 0) return address
  throw new UsageError(`${command} takes the address of one member, not ${JSON.stringify(text)}.`)
}

/**
 * Parses `texts` into `host:port` addresses. Throws `UsageError` for an invalid address. `from` is the option, variable
 * or command to mention in the error message.
 */
export function addressesIn(texts: readonly string[], from: string): readonly string[] {
  try {
    return parseAddresses(texts)
  } catch (error) {
    throw new UsageError(`${from}: ${reasonOf(error)}`)
  }
}
