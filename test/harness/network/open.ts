import { type Command, Option } from 'commander'
import { NamespaceNetwork } from './namespaced.ts'
import { hasNamespaces, rerunInNamespaces, starOf } from './namespaces.ts'
import type { Network } from './network.ts'
import { ProxyNetwork } from './proxied.ts'

/** Command-line options that select the network between the nodes. */
export interface NetworkOptions {
  readonly mode: 'proxy' | 'namespaces' | 'auto'
  /** The prefix used to name the network namespaces. Set only if this process was started inside one of them. */
  readonly inside?: string
}

export function addNetworkOptions(command: Command): Command {
  const mode =
    'proxy: a loopback proxy in front of each node; namespaces: a network namespace per node (needs Linux and ' +
    'root); auto: namespaces if available'
  return command
    .addOption(new Option('--mode <mode>', mode).choices(['proxy', 'namespaces', 'auto']).default('auto'))
    .addOption(new Option('--inside <name>').hideHelp())
}

/**
 * Calls `run` inside the test network. In proxy mode, `run` is called directly. In namespace mode, the current script
 * is rerun with `args` in a child process inside a network namespace. The child is killed after `msMax` milliseconds.
 *
 * Returns the exit status, which is 2 if this machine does not support the requested mode.
 */
export async function runInNetwork(
  { mode, inside }: NetworkOptions,
  size: number,
  args: readonly string[],
  msMax: number,
  run: () => Promise<number>,
): Promise<number> {
  if (!isLinux()) return 2
  if (inside !== undefined || mode === 'proxy') return run()
  if (hasNamespaces()) return rerunInNamespaces(size, args, msMax)
  if (mode === 'auto') return run()
  process.stderr.write('Cannot create network namespaces: this requires Linux, the `ip` command and root.\n')
  return 2
}

/** Returns whether the platform is Linux, and prints an error if it is not. */
export function isLinux(): boolean {
  if (process.platform === 'linux') return true
  process.stderr.write('This tool requires Linux: it reads /proc to find which process opened each connection.\n')
  return false
}

/** Opens the selected network. Call this from the `run` callback of `runInNetwork`. */
export async function openNetwork({ inside }: NetworkOptions, size: number): Promise<Network> {
  return inside === undefined ? ProxyNetwork.open(size) : new NamespaceNetwork(starOf(inside, size))
}

export function describeNetwork({ inside }: NetworkOptions): string {
  return inside === undefined ? 'proxies on loopback' : 'network namespaces'
}
