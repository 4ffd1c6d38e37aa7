import { spawnSync } from 'node:child_process'
import { freeAddresses } from '../../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import { Processes } from '../../support/cluster.ts'
import { stopOnError } from '../../support/commands.ts'
import { waitFor } from '../../support/wait.ts'
import { runningPid, type WatchableSystem } from './system.ts'

const MEMBERS = 3
const START_MS_MAX = 60_000
const STATUS_MS_MAX = 2_000
/** The storage quota. The default of 2 GiB is too small for our benchmarks. */
const QUOTA_BYTES = 8 * 1024 ** 3

/** Returns etcd's version, or null if etcd is not installed. */
export function etcdVersion(): string | null {
  const { status, stdout } = spawnSync('etcd', ['--version'], { encoding: 'utf8' })
  return status === 0 ? (/etcd Version: (\S+)/.exec(stdout)?.[1] ?? 'of unknown version') : null
}

/** A three-member etcd cluster with default settings. Writes are synced to disk before they are acknowledged. */
export class EtcdNodes extends Processes {
  readonly #prefixOf: (address: string) => readonly string[]

  /**
   * Each member listens for clients at its address, and for peers on the next port. `prefixOf` returns a prefix for the
   * member's command line, such as a wrapper command.
   */
  constructor(addresses: readonly string[], prefixOf: (address: string) => readonly string[] = () => []) {
    super(addresses)
    this.#prefixOf = prefixOf
  }

  /** The flags that `etcd` and `etcdctl snapshot restore` have in common. */
  identityOf(address: string) {
    return {
      name: hostOf(address),
      'data-dir': this.dataDirectory(address),
      'initial-advertise-peer-urls': peerUrl(address),
      'initial-cluster': this.addresses.map((each) => `${hostOf(each)}=${peerUrl(each)}`).join(),
    }
  }

  /** Starts a member. `overrides` adds or replaces command-line flags, which are named without the leading dashes. */
  start(address: string, overrides: Readonly<Record<string, string>> = {}): void {
    const clients = `http://${address}`
    const options = {
      ...this.identityOf(address),
      'listen-client-urls': clients,
      'advertise-client-urls': clients,
      'listen-peer-urls': peerUrl(address),
      'quota-backend-bytes': String(QUOTA_BYTES),
      ...overrides,
    }
    const flags = Object.entries(options).flatMap(([name, value]) => [`--${name}`, value])
    this.run(address, [...this.#prefixOf(address), 'etcd', ...flags])
  }

  /** Resolves with the leader once all members agree on it. */
  leader(): Promise<string> {
    const find = async () => {
      const all = await Promise.all(this.addresses.map(statusOf))
      const [first] = all
      if (first?.leader === undefined || all.some(({ leader }) => leader !== first.leader)) return undefined
      return this.addresses.find((_, n) => all[n]?.header.member_id === first.leader)
    }
    return waitFor('etcd to have a leader', find, START_MS_MAX)
  }
}

/** Starts an etcd cluster for benchmarking. */
export async function startEtcd(version: string): Promise<WatchableSystem> {
  const nodes = new EtcdNodes(await freeAddresses(MEMBERS))
  for (const address of nodes.addresses) nodes.start(address)
  return {
    title: `etcd ${version}: three members, durable on two before responding`,
    // Callers connect only to the leader, because other members would just forward their calls.
    addresses: [await stopOnError(nodes, () => nodes.leader())],
    died: nodes.died,
    processes: () => nodes.addresses.map((address) => runningPid(nodes.pid(address))),
    // Connect the watchers to the leader rather than a follower. With 100 watchers, doing so raises throughput by 50%.
    watchersAddresses: async () => [await nodes.leader()],
    progress: async () => {
      const { raftIndex, raftTerm } = await statusOf(await nodes.leader())
      return { slots: Number(raftIndex), term: Number(raftTerm) }
    },
    stop: () => nodes.stop(),
  }
}

function peerUrl(address: string): string {
  return `http://${hostOf(address)}:${portOf(address) + 1}`
}

interface EtcdStatus {
  readonly header: { readonly member_id: string; readonly revision: string }
  /** The leader's member id. Absent if this member does not know of a leader. */
  readonly leader?: string
  readonly raftIndex: string
  readonly raftTerm: string
}

/** Fetches a member's status through etcd's JSON gateway, which is fast enough for occasional requests. */
export async function statusOf(address: string): Promise<EtcdStatus> {
  const response = await fetch(`http://${address}/v3/maintenance/status`, {
    method: 'POST',
    body: '{}',
    signal: AbortSignal.timeout(STATUS_MS_MAX),
  })
  if (!response.ok) throw new Error(`etcd answered ${response.status}.`)
  return (await response.json()) as EtcdStatus
}
