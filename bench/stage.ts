import { freeAddresses } from '../proto/testing/addresses.ts'
import { Callers } from '../test/harness/callers/callers.ts'
import { type KeyOptions, Keys } from '../test/harness/callers/keys.ts'
import type { Setup } from '../test/harness/callers/process.ts'
import { WORKLOADS, type Workload } from '../test/harness/callers/workloads.ts'
import { type ClusterVariant, DecreeSystem, startGateways } from '../test/harness/systems/decree.ts'
import { startEmptyHandler } from '../test/harness/systems/empty-handler.ts'
import { etcdVersion, startEtcd } from '../test/harness/systems/etcd.ts'
import { buildGoLoad } from '../test/harness/systems/etcd-go.ts'
import { postgresVersion, startPostgres } from '../test/harness/systems/postgres.ts'
import { redisVersion, startRedis } from '../test/harness/systems/redis.ts'
import type { System, WatchableSystem } from '../test/harness/systems/system.ts'
import { ProcessCluster } from '../test/support/cluster.ts'
import { type MeasuredTask, measure, type Run, type Times } from './measure.ts'
import type { Options, Peer } from './options.ts'

const SEPARATE_KEYS_NOTE = 'Each caller uses separate keys, so callers never conflict.'
const ETCD_WRITE_NOTE = `put and rmw are one Put, which returns the old value for rmw. Other writes compare revisions in one Txn. ${SEPARATE_KEYS_NOTE}`
const BASIC_WORKLOADS: readonly Workload[] = ['rmw', 'put', 'read', 'transfer', 'mixed']
const ETCD_WORKLOADS: readonly Workload[] = [...BASIC_WORKLOADS, 'update']
const ALL_WORKLOADS: readonly Workload[] = [...WORKLOADS, 'update']
const UPDATE_NOTES = {
  decree: 'An update on Decree is `d = get $key; d.n += 1; put $key d;` with `reads: false`.',
  etcd: 'Callers of etcd serialize and parse the JSON. An update takes two round trips: a get, and then a compare-and-put.',
  strings:
    'decree + strings: callers serialize and parse the JSON, and store it as a string. An update only reads and writes the ' +
    'string: `d = get $key; put $key d;`.',
  reads: "decree + reads: an update returns the old document, which is the library's default.",
}

/** Descriptions of the Decree configurations available for `--compare`. */
const VARIANT_NOTES = {
  tls: 'all connections use TLS.',
  tokens: 'callers have an access token for all keys.',
  redis: 'each node stores its data in a dedicated Redis, which syncs every write.',
  'slow-disk': 'each sync takes 3 ms longer.',
}

/**
 * A system under test, together with the callers that send it requests and check every response. Each contestant has
 * its own row in the results.
 */
export interface Contestant<S extends System = System> {
  /** The name shown in result tables. */
  readonly name: string
  readonly system: S
  readonly workloads: readonly Workload[]
  /**
   * Notes for the report. They describe the client, and any differences that make this system hard to compare with the
   * others.
   */
  readonly remarks: readonly string[]
  readonly callers: Callers
  /** Runs and measures one task. Throws an Error if responses are inconsistent. */
  run(task: MeasuredTask, times: Times): Promise<Run>
  /**
   * Starts a process that runs watchers against the servers at `addresses`. `connections` is the number of connections
   * to open, and is ignored by systems other than Decree. The calling code must stop the process.
   */
  startWatchers(addresses: readonly string[], connections: number): Promise<Callers>
}

type Entry<S extends System> = Pick<Contestant<S>, 'name' | 'system' | 'workloads' | 'remarks'> &
  Pick<Setup, 'driver' | 'connections' | 'usesGo'>

/** Starts and stops the systems under test and their load generators. */
export class Stage {
  /** Notes explaining why systems were skipped. */
  readonly absent: string[] = []
  readonly #options: Options
  /** The cleanup function of each resource. Each promise resolves once the resource has started. */
  readonly #cleanups: Promise<() => Promise<void>>[] = []

  constructor(options: Options) {
    this.#options = options
  }

  /** Starts a Decree cluster, but no load generators. */
  system(way?: ClusterVariant, options?: readonly string[]): Promise<DecreeSystem> {
    return this.withCleanup(DecreeSystem.start(way, options), (system) => system.stop())
  }

  /** Starts three Decree nodes, each under the wrapper command `prefix`. */
  wrappedNodes(prefix: readonly string[], options: readonly string[]): Promise<ProcessCluster> {
    return this.withCleanup(ProcessCluster.start(3, options, prefix), (nodes) => nodes.stop())
  }

  /** Starts callers for a Decree cluster. If `system` is omitted, starts a new cluster first. */
  async decree(system?: DecreeSystem, keys?: Partial<KeyOptions>): Promise<Contestant<DecreeSystem>> {
    const remarks = ['Decree is accessed through its public client library.', ...this.#updateRemarks('decree')]
    const entry = { name: 'decree', driver: 'decree', workloads: ALL_WORKLOADS, remarks } as const
    return this.#startContestant({ ...entry, system: system ?? (await this.system()) }, keys)
  }

  /** Starts the comparison systems, skipping any that are not installed. */
  async others(): Promise<readonly Contestant[]> {
    const all: Contestant[] = []
    for (const name of this.#options.compare) all.push(...(await this.#startComparison(name)))
    return all
  }

  /**
   * Starts the setups that the HTTP benchmark compares: the HTTP API with and without `Idempotency-Key`, the client
   * library on the same cluster, and a no-op HTTP server as a baseline.
   */
  async http(): Promise<readonly Contestant[]> {
    const system = await this.system('http')
    const keys = new Keys(this.#keys({}))
    const entry = { value: keys.firstValue(0), version: 0, revision: 1 }
    const empty = await this.withCleanup(startEmptyHandler(entry), (started) => started.stop())
    const driver = 'http-keys'
    const remarks = ['http: `GET` and `PUT /v1/kv/…` at one node, over a connection for each caller.']
    const connections = [system.nodes.addresses]
    return [
      await this.#startContestant(
        { name: 'http', system, driver, workloads: ['read', 'put'], remarks },
        { prefix: 'http ' },
      ),
      await this.#startContestant(
        { name: 'http + Idempotency-Key', system, driver: 'http-idempotent', workloads: ['put'], remarks: [] },
        { prefix: 'idempotent ' },
      ),
      await this.#startContestant({
        name: 'library',
        system,
        driver: 'decree',
        connections,
        workloads: ALL_WORKLOADS,
        remarks: [],
      }),
      await this.#startContestant({ name: 'empty handler', system: empty, driver, workloads: ['read'], remarks: [] }),
    ]
  }

  /** Starts an etcd cluster, but no load generators. Returns null if etcd is not installed. */
  async etcdSystem(): Promise<WatchableSystem | null> {
    const version = etcdVersion()
    if (version === null) {
      this.absent.push('etcd is not installed (Debian: apt-get install etcd-server).')
      return null
    }
    return this.withCleanup(startEtcd(version), (started) => started.stop())
  }

  /** Starts an etcd cluster and its callers. Returns null if etcd is not installed. */
  async etcd(): Promise<Contestant<WatchableSystem> | null> {
    const system = await this.etcdSystem()
    if (system === null) return null
    const light = 'etcd (light) uses our lightweight gRPC client, with four connections to the leader.'
    return this.#startContestant({
      name: 'etcd (light)',
      system,
      driver: 'etcd',
      workloads: ETCD_WORKLOADS,
      remarks: [`${light} ${ETCD_WRITE_NOTE}`, ...this.#updateRemarks('etcd')],
    })
  }

  /** Stops all processes and removes their data. Idempotent. */
  async end(): Promise<void> {
    // Stop in reverse order, because callers were started after the systems that they use.
    const ends = (await Promise.allSettled(this.#cleanups.splice(0))).toReversed()
    for (const end of ends) if (end.status === 'fulfilled') await end.value()
  }

  async #startComparison(name: Peer): Promise<readonly Contestant[]> {
    switch (name) {
      case 'etcd': {
        // Avoid starting etcd twice: the `etcd-clients` comparison also calls `this.etcd()`.
        const light = this.#options.compare.includes('etcd-clients') ? null : await this.etcd()
        return light === null ? [] : [light]
      }
      case 'etcd-go':
        return this.#etcdGo()
      case 'etcd-clients':
        return this.#etcdClients()
      case 'redis':
        return this.#redis()
      case 'postgres':
        return this.#postgres()
      case 'decree-postgres':
        return this.#gateways(1)
      case 'decree-postgres-2':
        return this.#gateways(2)
      case 'strings':
      case 'reads': {
        const workloads: readonly Workload[] = name === 'reads' ? ['update'] : ALL_WORKLOADS
        const entry = { name: `decree + ${name}`, workloads, remarks: [UPDATE_NOTES[name]] }
        return [await this.#startContestant({ ...entry, system: await this.system(), driver: `decree-${name}` })]
      }
      default: {
        const way = name === 'decree-redis' ? 'redis' : name
        const remarks = [`decree + ${way}: ${VARIANT_NOTES[way]}`]
        const system = await this.system(way)
        return [
          await this.#startContestant({
            name: `decree + ${way}`,
            system,
            driver: 'decree',
            workloads: ALL_WORKLOADS,
            remarks,
          }),
        ]
      }
    }
  }

  async #etcdGo(): Promise<readonly Contestant[]> {
    if (!(await buildGoLoad())) {
      this.absent.push("etcd's Go client is not installed (Debian: apt-get install golang-go golang-etcd-server-dev).")
      return []
    }
    const system = await this.etcdSystem()
    if (system === null) return []
    const remarks = [`etcd (Go) uses etcd's official client, connected to the leader. ${ETCD_WRITE_NOTE}`]
    const workloads = ['rmw', 'put', 'read', 'update'] as const
    return [
      await this.#startContestant({ name: 'etcd (Go)', system, driver: 'etcd', usesGo: true, workloads, remarks }),
    ]
  }

  async #etcdClients(): Promise<readonly Contestant[]> {
    const light = await this.etcd()
    if (light === null) return []
    const entry = { workloads: ETCD_WORKLOADS, remarks: [] }
    const remarks = [
      `etcd3 uses the etcd3 package, connected to the leader. ${ETCD_WRITE_NOTE}`,
      'The rows named decree by … use the etcd protocol against one Decree node.',
    ]
    const system = await this.system('etcd')
    return [
      light,
      await this.#startContestant({ ...entry, name: 'decree by etcd (light)', system, driver: 'etcd' }),
      await this.#startContestant(
        { ...entry, name: 'etcd3', system: light.system, driver: 'etcd3' },
        { prefix: 'etcd3 ' },
      ),
      await this.#startContestant(
        { ...entry, name: 'decree by etcd3', system, driver: 'etcd3', remarks },
        { prefix: 'etcd3 ' },
      ),
    ]
  }

  async #redis(): Promise<readonly Contestant[]> {
    const version = redisVersion()
    if (version === null) {
      this.absent.push('Redis is not installed (Debian: apt-get install redis-server).')
      return []
    }
    const start = (hasReplica: boolean) => this.withCleanup(startRedis(version, hasReplica), (system) => system.stop())
    const alone = `redis is a single Redis server, accessed through @redis/client over one connection. If its machine is lost, so is the data. ${SEPARATE_KEYS_NOTE}`
    // Run the `append-hot` workload only if all callers share one connection. Its checks rely on responses arriving in
    // transaction order, which is not guaranteed across connections.
    const workloads: readonly Workload[] =
      this.#options.loadProcesses === 1 ? [...BASIC_WORKLOADS, 'append-hot'] : BASIC_WORKLOADS
    const waits =
      'redis + WAIT 1 waits for a replica on each write. This is not consensus: a failover may lose writes that were ' +
      'acknowledged, and readers may see writes that are later lost. Each caller has one connection.'
    const entry = {
      name: 'redis + WAIT 1',
      driver: 'redis-wait',
      workloads: BASIC_WORKLOADS,
      remarks: [waits],
    } as const
    return [
      await this.#startContestant({
        name: 'redis',
        system: await start(false),
        driver: 'redis',
        workloads,
        remarks: [alone],
      }),
      await this.#startContestant({ ...entry, system: await start(true) }),
    ]
  }

  async #postgres(): Promise<readonly Contestant[]> {
    const system = await this.#database()
    if (system === null) return []
    const how =
      'postgres is PostgreSQL accessed through the pg package, with one statement per transaction and one connection per caller. It has ' +
      `one standby and no automatic failover; aborted transactions were retried. ${SEPARATE_KEYS_NOTE}`
    const entry = { name: 'postgres', driver: 'postgres', workloads: BASIC_WORKLOADS, remarks: [how] } as const
    return [await this.#startContestant({ ...entry, system })]
  }

  /** Starts `count` Decree servers that store their data in PostgreSQL, along with their callers. */
  async #gateways(count: number): Promise<readonly Contestant[]> {
    const database = await this.#database()
    if (database === null) return []
    const addresses = await freeAddresses(count)
    const starting = Promise.resolve(startGateways(addresses, database, database.url))
    const system = await this.withCleanup(starting, (started) => started.stop())
    const name = count === 1 ? 'decree + postgres' : `decree + postgres, ${count} servers`
    const remarks = [
      `${name}: accessed through Decree's public client library; callers use the gateways in turn, on the same keys.`,
    ]
    // With several servers, run only the basic workloads. The `append-hot` workload needs responses to arrive in
    // transaction order, which is not guaranteed across servers.
    const workloads = count === 1 ? ALL_WORKLOADS : BASIC_WORKLOADS
    const connections = addresses.map((address) => [address])
    return [await this.#startContestant({ name, system, driver: 'decree', connections, workloads, remarks })]
  }

  async #database(): Promise<Awaited<ReturnType<typeof startPostgres>> | null> {
    const version = postgresVersion()
    if (version === null) {
      this.absent.push('PostgreSQL is not installed (Debian: apt-get install postgresql).')
      return null
    }
    const callersMax = Math.max(...this.#options.callers) * this.#options.loadProcesses
    return this.withCleanup(startPostgres(version, callersMax), (system) => system.stop())
  }

  async #startContestant<S extends System>(entry: Entry<S>, keys: Partial<KeyOptions> = {}): Promise<Contestant<S>> {
    const { driver, connections, usesGo, ...contestant } = entry
    const { callers: counts, loadProcesses, overload } = this.#options
    const { addresses, access, died } = entry.system
    const setup: Setup = {
      driver,
      connections,
      usesGo,
      addresses,
      access,
      keys: this.#keys(keys),
      callersMax: Math.max(...counts),
      timeoutMs: overload ? OVERLOAD_TIMEOUT_MS : undefined,
    }
    const callers = await this.withCleanup(Callers.start(setup, { processes: loadProcesses, died }), (started) =>
      started.end(),
    )
    return {
      ...contestant,
      callers,
      run: (task, times) => measure(entry.system, callers, task, times),
      startWatchers: (servers, count) =>
        Callers.start({ ...setup, addresses: servers, connections: Array(count).fill(servers) }, { died }),
    }
  }

  #updateRemarks(system: keyof typeof UPDATE_NOTES): readonly string[] {
    return this.#options.workloads.includes('update') ? [UPDATE_NOTES[system]] : []
  }

  #keys(more: Partial<KeyOptions>): KeyOptions {
    const { keys, valueBytes, rows, workloads } = this.#options
    return { keys, valueBytes, rows, hasAccounts: workloads.includes('transfer'), prefix: '', ...more }
  }

  /** Calls `end` when the benchmark finishes or is interrupted. */
  async withCleanup<T>(starting: Promise<T>, end: (started: T) => Promise<void>): Promise<T> {
    const ending = starting.then((started) => () => end(started))
    // If startup fails, the caller gets the error from `starting`. Prevent an unhandled rejection of `ending`.
    ending.catch(() => undefined)
    this.#cleanups.push(ending)
    return starting
  }
}

/** The call timeout in the `--overload` benchmark. */
export const OVERLOAD_TIMEOUT_MS = 1_000
