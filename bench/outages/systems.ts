import { spawnSync } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { VERSION } from '../../node/shared/version.ts'
import type { Setup } from '../../test/harness/callers/process.ts'
import { between, CLIENTS, type Heal, type Network } from '../../test/harness/network/network.ts'
import { Nodes } from '../../test/harness/network/nodes.ts'
import { EtcdNodes } from '../../test/harness/systems/etcd.ts'
import type { Processes } from '../../test/support/cluster.ts'

/** A three-node system that supports fault injection. Nodes are identified by their client address. */
export interface System {
  /** The system's name and version. */
  readonly title: string
  readonly driver: Setup['driver']
  readonly nodes: readonly string[]
  readonly processes: Processes
  /** Faults that this system or machine does not support, each with an explanation. */
  readonly cannot: ReadonlyMap<Ability, string>
  /** Starts a node and resolves once it is listening. */
  start(node: string): Promise<void>
  /** Resolves with the leader when all nodes have joined. */
  waitForLeader(): Promise<string>
  /** Isolates the node from the other nodes. If `fromCallers` is true, also isolates it from the callers. */
  cut(node: string, fromCallers: boolean): Heal
  /** Stops all processes and removes their data. */
  end(): Promise<void>
}

export type Ability = 'cut' | 'fillDisk'

/** The size of the in-memory file system that each node gets for the "disk full" fault. */
const DISK_BYTES = 64 * 1024 * 1024

/**
 * Sets up a Decree cluster. `options` override the default server settings. If `ownDisks` is true, each node gets a
 * small in-memory file system, which a trial can fill up. Mounting these file systems requires root.
 */
export function decreeOn(network: Network, options: readonly string[], ownDisks: boolean): System {
  const nodes = new Nodes(network, options)
  if (ownDisks) for (const node of nodes.addresses) mount(nodes.dataDirectory(node))
  return {
    title: `Decree ${VERSION}`,
    driver: 'decree',
    nodes: nodes.addresses,
    processes: nodes,
    cannot: new Map(
      ownDisks ? [] : [['fillDisk', 'The full-disk fault requires root, to mount an in-memory file system.']],
    ),
    start: (node) => {
      nodes.start(node)
      return nodes.waitUntilListening(node)
    },
    waitForLeader: () => nodes.settled(),
    cut: (node, fromCallers) => cut(network, node, fromCallers),
    end: async () => {
      // `nodes.stop` cannot remove a mounted directory, so unmount first. The nodes may still be running, hence
      // `--lazy`.
      if (ownDisks) for (const node of nodes.addresses) spawnSync('umount', ['--lazy', nodes.dataDirectory(node)])
      await nodes.stop()
    },
  }
}

/**
 * Sets up an etcd cluster with default settings. `partitions` enables network partitions, and requires a `network` that
 * uses Linux namespaces. A proxy-based network cannot isolate an etcd node, because peer traffic bypasses the proxies.
 */
export function etcdOn(version: string, network: Network, partitions: boolean): System {
  // A proxy already listens on each public address, so etcd must listen on the address that the proxy forwards to.
  const addresses = network.addresses.map((address) => network.launch(address).options[1] ?? address)
  const partyOf = (node: string) => network.addresses[addresses.indexOf(node)] ?? ''
  const nodes = new EtcdNodes(addresses, (node) => network.launch(partyOf(node)).prefix)
  const cannot = new Map<Ability, string>([
    ['fillDisk', 'etcd preallocates disk space, so a full disk has no effect for a long time.'],
  ])
  if (!partitions)
    cannot.set('cut', 'The proxies do not support etcd; partitioning it requires network namespaces (as root).')
  return {
    title: `etcd ${version}`,
    driver: 'etcd-http',
    nodes: addresses,
    processes: nodes,
    cannot,
    start: async (node) => nodes.start(node),
    waitForLeader: () => nodes.leader(),
    cut: (node, fromCallers) => cut(network, partyOf(node), fromCallers),
    end: () => nodes.stop(),
  }
}

function cut(network: Network, node: string, fromCallers: boolean): Heal {
  const others = fromCallers ? [...network.addresses, CLIENTS] : network.addresses
  return network.impose(between([node], others), { type: 'cut' })
}

function mount(directory: string): void {
  mkdirSync(directory, { recursive: true })
  const options = ['-t', 'tmpfs', '-o', `size=${DISK_BYTES},mode=700`, 'tmpfs', directory]
  const { status, stderr } = spawnSync('mount', options, { encoding: 'utf8' })
  if (status !== 0) throw new Error(`mount failed: ${stderr.trim()}`)
}
