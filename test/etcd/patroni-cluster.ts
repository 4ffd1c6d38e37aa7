import { chownSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { Processes } from '../support/cluster.ts'
import { idsOf, USER, VERSIONS } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'

/** The status that a Patroni instance reports for itself and its PostgreSQL server. */
interface PatroniStatus {
  readonly role: string
  readonly state: string
  /** When the instance last reached etcd, as a Unix time in seconds. */
  readonly dcs_last_seen: number
}

/** A Patroni instance's view of the cluster. */
interface ClusterStatus {
  readonly members: readonly { readonly role: string; readonly state: string; readonly timeline?: number }[]
}

/**
 * A cluster of Patroni processes. Each process manages one PostgreSQL server and is identified by that server's
 * address. One of the servers is the primary.
 */
export class PatroniCluster extends Processes {
  readonly #etcd: readonly string[]
  readonly #apis: readonly string[]
  readonly #ttl: number

  /**
   * Creates the cluster without starting any process. `etcd` lists the etcd endpoints. A standby may take over once the
   * primary has been unresponsive for `ttl` seconds.
   */
  static async create(size: number, etcd: readonly string[], ttl: number): Promise<PatroniCluster> {
    return new PatroniCluster(await freeAddresses(size), await freeAddresses(size), etcd, ttl)
  }

  private constructor(addresses: readonly string[], apis: readonly string[], etcd: readonly string[], ttl: number) {
    super(addresses)
    this.#apis = apis
    this.#etcd = etcd
    this.#ttl = ttl
  }

  start(address: string): void {
    const directory = this.dataDirectory(address)
    mkdirSync(directory)
    writeFileSync(this.configuration(address), JSON.stringify(this.#settings(address)))
    // PostgreSQL's user may have no access to the checkout, so Patroni needs another working directory.
    this.run(address, [
      'env',
      '--chdir',
      directory,
      ...this.#asOwner(directory),
      'patroni',
      this.configuration(address),
    ])
  }

  /**
   * Returns a command prefix that switches to an unprivileged user, because PostgreSQL refuses to run as root. Also
   * makes that user the owner of `directory`. Does nothing unless the test is running as root.
   */
  #asOwner(directory: string): readonly string[] {
    if (process.getuid?.() !== 0) return []
    const { uid, gid } = idsOf(USER)
    for (const path of [this.directory, directory]) chownSync(path, uid, gid)
    return ['setpriv', `--reuid=${uid}`, `--regid=${gid}`, '--clear-groups']
  }

  /** Returns the path of the configuration file that Patroni and `patronictl` read. */
  configuration(address: string): string {
    return join(this.dataDirectory(address), 'patroni.json')
  }

  /** Returns Patroni's configuration. It can be written as JSON, because JSON is valid YAML. */
  #settings(address: string): object {
    const [version = ''] = readdirSync(VERSIONS).sort((a, b) => Number(b) - Number(a))
    const directory = this.dataDirectory(address)
    const api = this.#apiOf(address)
    return {
      scope: 'test',
      name: `server-${this.addresses.indexOf(address) + 1}`,
      restapi: { listen: api, connect_address: api },
      etcd3: { hosts: this.#etcd },
      // Disable the watchdog, which would reboot the machine when the test kills Patroni.
      watchdog: { mode: 'off' },
      bootstrap: {
        dcs: {
          ttl: this.#ttl,
          loop_wait: 1,
          // Keep this below half the TTL. A primary that cannot reach etcd retries for up to twice this timeout, and
          // must step down before the TTL expires.
          retry_timeout: Math.floor((this.#ttl - 1) / 2),
          synchronous_mode: true,
          // Make both standbys synchronous. After a failover, an asynchronous standby could be ahead of the new
          // primary, and so could not start replicating immediately.
          synchronous_node_count: 2,
          postgresql: { use_pg_rewind: true },
        },
        initdb: [{ encoding: 'UTF8' }, { locale: 'C' }, { auth: 'trust' }, 'no-sync'],
      },
      postgresql: {
        listen: address,
        connect_address: address,
        data_dir: join(directory, 'data'),
        pgpass: join(directory, 'pgpass'),
        bin_dir: join(VERSIONS, version, 'bin'),
        authentication: { superuser: { username: USER }, replication: { username: 'replicator' } },
        pg_hba: ['host all all 127.0.0.0/8 trust', 'host replication all 127.0.0.0/8 trust'],
        basebackup: ['no-sync', { checkpoint: 'fast' }],
        parameters: {
          // Give each server its own socket directory, because PostgreSQL will not start if it finds another server's
          // socket.
          unix_socket_directories: directory,
          shared_buffers: '32MB',
          // Make standbys look for the new primary more often than the default of every five seconds.
          wal_retrieve_retry_interval: '200ms',
        },
      },
    }
  }

  #apiOf(address: string): string {
    return this.#apis[this.addresses.indexOf(address)] ?? ''
  }

  async #get<Answer>(address: string, path: string): Promise<Answer> {
    const response = await fetch(`http://${this.#apiOf(address)}/${path}`, { signal: AbortSignal.timeout(5_000) })
    return (await response.json()) as Answer
  }

  /** Returns the address and status of each running instance. */
  #statuses(): Promise<(readonly [string, PatroniStatus])[]> {
    const running = this.addresses.filter((address) => this.pid(address) !== undefined)
    return Promise.all(running.map(async (address) => [address, await this.#get(address, 'patroni')] as const))
  }

  /**
   * Waits until there is exactly one primary and all other running servers replicate from it. If there are standbys, at
   * least one must be synchronous. Returns the primary's address.
   */
  leader(): Promise<string> {
    const find = async () => {
      const all = await this.#statuses()
      const [leader, ...others] = all.flatMap(([address, { role, state }]) => {
        return role !== 'replica' && state === 'running' ? [address] : []
      })
      if (leader === undefined || others.length > 0) return undefined
      // Only the primary has an up-to-date list of its standbys.
      const { members } = await this.#get<ClusterStatus>(leader, 'cluster')
      const isWhole = members.length === all.length && members.every(({ state }) => state === 'running')
      const isSafe = all.length === 1 || members.some(({ role }) => role === 'sync_standby')
      return isWhole && isSafe && new Set(members.map(({ timeline }) => timeline)).size === 1 ? leader : undefined
    }
    return Promise.race([this.died, waitFor('a primary', find, 60_000)])
  }

  /**
   * Waits long enough for an unrenewed lease to expire.
   * - If `isEtcdReachable` is true, waits until a full TTL has passed and every running instance has contacted etcd
   *   again.
   * - Otherwise, waits until every running instance has been cut off from etcd for a full TTL.
   */
  async waitOutTtl(isEtcdReachable: boolean): Promise<void> {
    const begin = Date.now() / 1_000
    await waitFor('the TTL to pass', async () => {
      const seen = (await this.#statuses()).map(([, status]) => status.dcs_last_seen)
      return seen.every((time) => (isEtcdReachable ? time > begin + this.#ttl : time < Date.now() / 1_000 - this.#ttl))
    })
  }

  /** Kills a Patroni instance and its PostgreSQL server, to simulate the loss of their machine. */
  override async kill(address: string): Promise<number | null> {
    let hasEnded = false
    // This promise settles only after PostgreSQL has exited too, because PostgreSQL holds Patroni's output streams
    // open.
    const status = super.kill(address).finally(() => {
      hasEnded = true
    })
    await waitFor('PostgreSQL to exit', () => {
      // SIGQUIT stops PostgreSQL without further writes. Unlike SIGKILL, it does not leak shared memory.
      if (!hasEnded) process.kill(this.#serverPid(address), 'SIGQUIT')
      return hasEnded
    })
    return status
  }

  #serverPid(address: string): number {
    return Number(readFileSync(join(this.dataDirectory(address), 'data/postmaster.pid'), 'utf8').split('\n')[0])
  }
}
