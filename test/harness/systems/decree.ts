import { type AccessOptions, credentialsOf } from '../../../client/access.ts'
import { VERSION } from '../../../node/shared/version.ts'
import type { StatusResponse } from '../../../proto/gen/decree/v1/store.ts'
import { freeAddresses } from '../../../proto/testing/addresses.ts'
import { hostOf } from '../../../proto/transport/address.ts'
import { TestAuthority } from '../../support/certificates.ts'
import { ProcessCluster } from '../../support/cluster.ts'
import { CLIENT, run, stopOnError } from '../../support/commands.ts'
import { startEtcdCluster } from '../../support/etcd-cluster.ts'
import { startHttpCluster } from '../../support/http-cluster.ts'
import { startRedisCluster } from '../../support/redis-cluster.ts'
import { DURABLE, type RedisServer } from '../../support/redis-server.ts'
import { statusOf } from '../../support/status.ts'
import { waitFor } from '../../support/wait.ts'
import { type Progress, runningPid, type System, type WatchableSystem } from './system.ts'

const SERVERS = 3
/** How long to wait for a leader, in ms. Opening a large store takes a while. */
const START_MS_MAX = 120_000
const SLOW_DISK = ['env', `NODE_OPTIONS=--import=${new URL('slow-disk.js', import.meta.url)}`]
/** Prevents Redis from rewriting its append-only file during a measurement. */
export const REDIS_SETTINGS = { ...DURABLE, 'auto-aof-rewrite-percentage': '0', 'repl-diskless-sync-delay': '0' }

/**
 * The cluster setup. `redis` and `slow-disk` change where each server stores its data. The other variants determine how
 * callers connect.
 */
export type ClusterVariant = 'plain' | 'tls' | 'tokens' | 'http' | 'etcd' | 'redis' | 'slow-disk'

/** Three Decree servers. */
export class DecreeSystem implements WatchableSystem {
  readonly title: string
  readonly addresses: readonly string[]
  readonly access: AccessOptions
  /**
   * The server processes. In the `http` and `etcd` variants, callers connect to the HTTP or etcd endpoints instead of
   * `nodes.addresses`.
   */
  readonly nodes: ProcessCluster
  /** Each server's Redis instance, if the data is stored in Redis. */
  readonly #databases: ReadonlyMap<string, RedisServer>

  /** Starts a cluster, passing `options` to each server on the command line. */
  static async start(way: ClusterVariant = 'plain', options: readonly string[] = []): Promise<DecreeSystem> {
    if (way === 'redis') {
      const { nodes, databases } = await startRedisCluster(options, REDIS_SETTINGS)
      return new DecreeSystem(nodes, { databases })
    }
    if (way === 'http') {
      const { cluster, http } = await startHttpCluster(SERVERS, async () => options)
      return new DecreeSystem(cluster, { addresses: http })
    }
    if (way === 'etcd') {
      const { nodes, addresses } = await startEtcdCluster(async () => options)
      return new DecreeSystem(nodes, { addresses })
    }
    if (way === 'tls') return DecreeSystem.#startSecure(options)
    const nodes = await ProcessCluster.start(SERVERS, options, way === 'slow-disk' ? SLOW_DISK : [])
    if (way !== 'tokens') return new DecreeSystem(nodes, {})
    return new DecreeSystem(nodes, { access: { token: await stopOnError(nodes, () => createToken(nodes.addresses)) } })
  }

  static async #startSecure(given: readonly string[]): Promise<DecreeSystem> {
    const addresses = await freeAddresses(SERVERS)
    const options = [...given]
    const nodes = new ProcessCluster(addresses, () => ({ prefix: [], options }))
    const authority = await TestAuthority.create(nodes.directory, 'ca')
    const { ca, cert, key } = await authority.certify('node', { type: 'node', hosts: addresses.map(hostOf) })
    options.push('--tls-ca', ca, '--tls-cert', cert, '--tls-key', key)
    for (const address of addresses) nodes.start(address)
    const tls = await authority.certify('client', { type: 'client', name: 'client' })
    const system = new DecreeSystem(nodes, { access: { tls } })
    await stopOnError(system, () => system.leader())
    return system
  }

  private constructor(
    nodes: ProcessCluster,
    {
      addresses = nodes.addresses,
      access = {},
      databases = new Map(),
    }: Partial<Pick<DecreeSystem, 'addresses' | 'access'>> & { databases?: ReadonlyMap<string, RedisServer> },
  ) {
    const where = databases.size > 0 ? 'durable on two Redis instances' : 'durable on two'
    this.title = `Decree ${VERSION}: three nodes, ${where} before responding`
    this.nodes = nodes
    this.addresses = addresses
    this.access = access
    this.#databases = databases
  }

  get died(): Promise<never> {
    return this.nodes.died
  }

  processes(): readonly number[] {
    const databases = [...this.#databases.values()].map(({ pid }) => runningPid(pid))
    return [...this.nodes.addresses.map((address) => this.pidOf(address)), ...databases]
  }

  async progress(): Promise<Progress> {
    const { applied, ballot } = await this.#status(await this.leader())
    return { slots: applied, term: ballot }
  }

  pidOf(address: string): number {
    return runningPid(this.nodes.pid(address))
  }

  /** Waits for a leader, and returns its address. */
  leader(): Promise<string> {
    const find = async () => (await this.#reachable()).find(({ role }) => role === 'leader')?.address
    return waitFor('a server to lead', find, START_MS_MAX)
  }

  /** Returns the addresses for watch clients. The followers come first, because the leader is busier. */
  async watchersAddresses(): Promise<readonly string[]> {
    const leader = await this.leader()
    return [...this.nodes.addresses.filter((address) => address !== leader), leader]
  }

  /** Waits until every server has caught up with the server that has applied the most decrees. */
  async waitUntilCaughtUp(): Promise<void> {
    const areEven = async () => {
      const all = await Promise.all(this.nodes.addresses.map((address) => this.#status(address)))
      const foremost = Math.max(...all.map(({ applied }) => applied))
      return all.every(({ complete }) => complete >= foremost)
    }
    await waitFor('all servers to catch up', areEven, START_MS_MAX)
  }

  /** Counts the session and request records on each server, and returns the highest count. */
  async records(): Promise<number> {
    return Math.max(...(await this.#reachable()).map(({ held }) => held?.sessions ?? 0))
  }

  async stop(): Promise<void> {
    await this.nodes.stop()
    await Promise.all([...this.#databases.values()].map((database) => database.remove()))
  }

  async #reachable(): Promise<readonly StatusResponse[]> {
    const all = await Promise.allSettled(this.nodes.addresses.map((address) => this.#status(address)))
    return all.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
  }

  #status(address: string): Promise<StatusResponse> {
    return statusOf(address, false, credentialsOf(this.access))
  }
}

/** Creates an administrator token, and uses it to create a token that can read and write all keys. */
async function createToken(addresses: readonly string[]): Promise<string> {
  const add = async (...words: readonly string[]): Promise<string> => {
    const { status, stdout, stderr } = await run(CLIENT, ['--server-ip', addresses.join(), ...words])
    if (status !== 0) throw new Error(`client ${words.join(' ')}: ${stderr}`)
    return stdout.trim()
  }
  process.env.DECREE_TOKEN = await add('token', 'add', 'admin', '--admin')
  const token = await add('token', 'add', 'bench', '--read', '', '--write', '')
  delete process.env.DECREE_TOKEN
  return token
}

/** Starts gateways, which are Decree servers that keep their data in a PostgreSQL database. */
export function startGateways(addresses: readonly string[], database: System, store: string): System {
  const nodes = ProcessCluster.gateways(addresses, store)
  const gateways = addresses.length === 1 ? 'one gateway' : `${addresses.length} gateways`
  return {
    title: `Decree ${VERSION} on PostgreSQL: ${gateways}; ${database.title}`,
    addresses,
    died: nodes.died,
    processes: () => [...database.processes(), ...addresses.map((address) => runningPid(nodes.pid(address)))],
    progress: async () => null,
    stop: async () => {
      await nodes.stop()
      await database.stop()
    },
  }
}
