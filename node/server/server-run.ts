import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { DeletedFiles } from '../../proto/gen/decree/v1/store.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import { ADMIN_TOKEN_FILE, hashOfSecret, newSecret, START_TOKEN_VARIABLE } from '../../proto/util/secret.ts'
import { serveNear } from '../api/index.ts'
import { clientsMax, descriptorsMax } from '../connections/index.ts'
import { Forwarder, serveForwarded } from '../forward/index.ts'
import type { Metrics } from '../metrics/index.ts'
import { describeDataLocation, logDeletion, mayBootstrapCluster, openData, reportDamage } from '../open-data.ts'
import { connectPeers, grpcPeers, type PeerTransportFactory } from '../peer/index.ts'
import { Node } from '../runtime/node.ts'
import { postgresUrlOf, type Settings, type UsageError, usage } from '../settings/index.ts'
import { VERSION } from '../shared/version.ts'
import {
  CarryOver,
  damageIn,
  ReplacedError,
  RewrittenError,
  type Store,
  StoreError,
  storeDescriptors,
  WriteError,
} from '../store/index.ts'
import { type AuditLog, openAuditLog } from './audit-log.ts'
import { ClientServer, type ListenOptions } from './client-server.ts'
import type { Extensions } from './extensions.ts'
import { type Frontends, startFrontends } from './frontend-thread.ts'
import type { ServerLog } from './log.ts'
import { processStatus } from './process-status.ts'
import { configureTls, isUnprotected } from './protect.ts'
import { waitUntilRebuildable } from './rebuild.ts'
import { SyncTimes } from './sync-times.ts'

/** How often a starting server checks for a leader, in ms. */
const LEADER_POLL_MS = 50
/**
 * How long to wait for PostgreSQL at startup, in ms. The timeout is long because PostgreSQL may still be starting too.
 */
const DATABASE_CONNECT_TIMEOUT_MS = 20_000

/** Why a server cannot continue. */
export type ServerEnd =
  /** A setting cannot be applied. */
  | { readonly type: 'usage'; readonly error: UsageError }
  /** The node is no longer a member of its cluster. */
  | { readonly type: 'removed'; readonly why: string }
  /** The server has failed, and the reason has been logged. */
  | { readonly type: 'failed'; readonly why: string; readonly error: unknown }

type OnEnd = (end: ServerEnd) => void

/**
 * Manages a node and all its services from startup to shutdown. Used by the `server` command and by `startServer`. This
 * class never exits the process or prints anything.
 */
export class ServerRun {
  readonly #settings: Settings & Extensions
  readonly #log: ServerLog
  readonly #onEnd: OnEnd
  readonly #metrics: Metrics | null
  /** Cleanup functions, which `end` calls in this order. */
  readonly #cleanups: (() => unknown)[] = []
  /** Resolves when the HTTP and etcd frontends are serving. See `start`. */
  #httpReady: Promise<void> = Promise.resolve()
  /** Stops the node. `start` replaces this stub with the real function. */
  #stopNode = async () => this.#log.info({}, 'stopped')
  #stopping: Promise<void> | null = null
  /** The latest restart, for which `stop` must wait. */
  #restarting: Promise<void> | null = null
  #deletedFiles: DeletedFiles | undefined
  readonly #carryOver = new CarryOver()
  /** Whether there is a leader to handle requests. Always true for a PostgreSQL gateway, which needs no leader. */
  #hasLeader = () => true
  /** The node's id; null before its first start. */
  #id: string | null = null
  #audit: AuditLog | undefined

  /**
   * Creates a `ServerRun` and starts its metrics server. Metrics start before the node so that health checks are
   * answered while the node upgrades its data format. Throws a UsageError if metrics cannot be served.
   *
   * `ended` is called when the server cannot continue. The caller must then exit the process or call `end`.
   */
  static async prepare(settings: Settings & Extensions, log: ServerLog, ended: OnEnd): Promise<ServerRun> {
    const audit = await openAuditLog(settings, log)
    const run = new ServerRun(settings, log, ended, await openMetrics(settings, log))
    run.#audit = audit
    log.info({ version: VERSION, address: settings.address, data: describeDataLocation(settings) }, 'starting')
    for (const warning of settings.warnings) log.warn({}, warning)
    return run
  }

  private constructor(settings: Settings & Extensions, log: ServerLog, ended: OnEnd, metrics: Metrics | null) {
    this.#settings = settings
    this.#log = log
    this.#onEnd = ended
    this.#metrics = metrics
  }

  /** Resolves when the node knows a leader and can answer requests, including over HTTP. Call `start` first. */
  async waitUntilServing(): Promise<void> {
    await this.#httpReady
    while (!this.#hasLeader()) await setTimeout(LEADER_POLL_MS)
  }

  /**
   * Starts the node and serves clients. On failure, rejects with an Error whose message is meant for operators. The
   * caller must then exit the process or call `end`.
   *
   * The returned `httpReady` promise resolves when all enabled frontends (HTTP and etcd) are serving. If a frontend
   * fails to start, the promise stays pending, and the failure goes to the `ended` callback that was passed to
   * `prepare`.
   */
  async start(): Promise<{ readonly id: string; readonly httpReady: Promise<void> }> {
    const settings = this.#settings
    const log = this.#log
    const metrics = this.#metrics
    const releases = this.#cleanups
    const { protection, credentials } = configureTls(settings.tls, log)
    releases.push(() => protection?.identity.close())
    const filesMax = descriptorsMax()
    const descriptors = storeDescriptors(filesMax)
    const room = clientsMax(settings.addresses.length, filesMax - descriptors)
    const frontends = startFrontends(settings, room, log, (error) => this.#onEnd({ type: 'usage', error }))
    releases.unshift(() => frontends.close())
    const httpReady = frontends.ready
    this.#httpReady = httpReady
    void httpReady.then(() => metrics?.serves())
    const listenOptions = { address: settings.listen, connectionsMax: room - frontends.connectionsMax, protection }
    const database = postgresUrlOf(settings)
    if (database !== null) return { id: await this.#openGateway(database, listenOptions, frontends), httpReady }
    const syncs = new SyncTimes()
    const onSync = (ms: number): void => {
      syncs.add(ms)
      metrics?.measurements.sync(ms)
    }
    const peersOf = ({ server }: ClientServer) =>
      this.#connectPeers(() => grpcPeers(server, credentials, protection?.isOptional === false))
    const whenRebuildable = async (): Promise<void> => {
      const waiting = new ClientServer(log)
      const { peers, close } = await peersOf(waiting)
      try {
        await waitUntilRebuildable(settings, peers, () => waiting.listenForPeers(listenOptions), log)
      } finally {
        await close()
        await waiting.close()
      }
    }
    const onDeleted = (failure: unknown): void => this.#onFilesDeleted(failure)
    const store = await openData(
      settings,
      log,
      { onSync, onDeleted, descriptors, carryOver: this.#carryOver },
      whenRebuildable,
    )
    // Close the store explicitly, because `node.stop` leaves it open if the node has failed.
    releases.push(() => store.close())
    if (this.#id !== null && store.restored.identity !== this.#id) {
      const message = `${settings.dataDirectory} now contains the data of another node, after the original files were deleted.`
      throw new StoreError('unusable', message)
    }
    logInitialState(store, log)
    const clients = new ClientServer(log, isUnprotected(this.#settings))
    const { server } = clients
    releases.push(() => clients.release())
    const { peers, close } = await peersOf(clients)
    releases.push(close)
    let countClients = () => 0
    const node = await Node.start({
      address: settings.address,
      addresses: settings.addresses,
      joins: settings.joins,
      receivesFile: true,
      preloadsTimeZones: true,
      core: settings.core,
      executor: { audit: this.#audit?.add },
      auditLostMs: () => this.#audit?.lostMs || undefined,
      maxBytes: settings.maxBytes,
      history: settings.history,
      isPlacing: settings.isPlacing,
      localAdmin: writeAdminToken(settings, log),
      mayFound: await mayBootstrapCluster(settings),
      mayMove: true,
      store,
      peers,
      log,
      describeProcess: () => ({
        ...processStatus(settings, syncs, filesMax, countClients(), listenOptions),
        deletedFiles: this.#deletedFiles,
      }),
      observer: metrics?.observer,
      onCall: settings.onCall,
      isDeploying: settings.isDeploying,
      onFatal: (why, error, isRemoved) => this.#onFatal(why, error, isRemoved ?? false),
    })
    this.#hasLeader = () => node.leader !== null
    // Stop the node before closing the store, because the node may still be writing to it.
    releases.unshift(() => node.stop())
    const forwarder = new Forwarder(node, credentials, settings.isForwarding)
    node.forwarder = forwarder
    releases.push(() => forwarder.close())
    clients.serve(node, node.administration)
    const addressOf = (id: string): string | undefined =>
      node.engine.config?.members.find((member) => member.id === id)?.address
    const forwarded = serveForwarded(server, node, protection?.isOptional === false ? addressOf : null)
    if (settings.isPlacing) serveNear(server, (report) => node.engine.near(report))
    this.#stopNode = async () => {
      clients.markNotServing()
      await frontends.close()
      await node.handOff()
      clients.endStreams()
      forwarded.close()
      await node.stop()
      await forwarder.close()
      await clients.close()
    }
    metrics?.began({ node, countStreams: clients.countStreams })
    const { id } = node
    this.#id = id
    countClients = await clients.startListening({ ...listenOptions, id })
    this.#audit?.begin()
    frontends.begin(clients)
    return { id, httpReady }
  }

  /**
   * Starts a gateway, which offers clients the same API as a node but keeps the data in PostgreSQL. Any number of
   * gateways can serve the same data. Rejects with a `PostgresRejection` if the database cannot be used.
   */
  async #openGateway(url: string, listenOptions: ListenOptions, frontends: Frontends): Promise<string> {
    const { PostgresEngine } = await import('../postgres/index.ts')
    const log = this.#log
    const releases = this.#cleanups
    const engine = await PostgresEngine.open({
      url,
      connectMs: DATABASE_CONNECT_TIMEOUT_MS,
      address: this.#settings.address,
      warn: (warning) => log.warn({}, warning),
      audit: this.#audit?.add,
      auditLostMs: () => this.#audit?.lostMs || undefined,
      logWarning: (fields, message) => log.warn(fields, message),
      logRedacted: (failure) => log.warn(failure, 'a stored program failed'),
      onError: (error) => log.error({ err: error }, 'a database transaction failed'),
    })
    releases.unshift(() => engine.stop())
    const clients = new ClientServer(log, isUnprotected(this.#settings))
    releases.push(() => clients.release())
    clients.serve(engine, engine)
    this.#metrics?.began({ node: engine, countStreams: clients.countStreams })
    await clients.startListening(listenOptions)
    this.#audit?.begin()
    frontends.begin(clients)
    this.#stopNode = async () => {
      await frontends.close()
      clients.markNotServing()
      clients.endStreams()
      await engine.stop()
      await clients.close()
    }
    return engine.id
  }

  /**
   * Stops the node gracefully, handing off leadership and answering pending requests where possible. The process can
   * safely exit afterwards. Idempotent.
   */
  stop(): Promise<void> {
    this.#metrics?.stops()
    this.#stopping ??= (this.#restarting?.then(() => this.#stopNode()) ?? this.#stopNode()).finally(() =>
      this.#audit?.close(),
    )
    return this.#stopping
  }

  /**
   * Stops the server and releases all resources. Use this instead of `stop` if the process will keep running. It is
   * safe to call after a failure. If one resource cannot be released, this still releases the rest and then rejects.
   */
  async end(): Promise<void> {
    await this.#release(() => this.stop())
      .finally(() => this.#carryOver.release())
      .finally(() => this.#metrics?.close())
  }

  async #release(stop: () => Promise<void>): Promise<void> {
    const failures: unknown[] = []
    for (const release of [stop, ...this.#cleanups.splice(0)]) {
      try {
        await release()
      } catch (error) {
        failures.push(error)
      }
    }
    // Report only the first failure, because later failures are its consequences.
    if (failures.length > 0) throw failures[0]
  }

  #onFilesDeleted(failure: unknown): void {
    logDeletion(this.#settings.dataDirectory, failure, this.#log)
    const why = failure === null ? '' : reasonOf(failure)
    this.#deletedFiles = { timeMs: this.#deletedFiles?.timeMs ?? Date.now(), saved: false, why }
  }

  /** Restarts the node in-process, because its files have been replaced. */
  async #restart(): Promise<void> {
    // The caller of `start` may still be waiting for this promise.
    await this.#httpReady
    if (this.#stopping === null) this.#restarting = this.#releaseAndStart()
  }

  async #releaseAndStart(): Promise<void> {
    const released = this.#release(this.#stopNode)
    this.#stopNode = () => released
    try {
      await released
      if (this.#stopping === null) await this.start()
    } catch (error) {
      this.#onFatal(reasonOf(error), error, false)
    }
  }

  /** Returns the peer transport. Uses the application's custom network if there is one, and otherwise calls `fallback`. */
  async #connectPeers(
    fallback: () => PeerTransportFactory,
  ): Promise<{ peers: PeerTransportFactory; close(): unknown }> {
    const { network, address } = this.#settings
    return network === undefined ? { peers: fallback(), close: () => undefined } : connectPeers(network, address)
  }

  #onFatal(why: string, error: unknown, isRemoved: boolean): void {
    const log = this.#log
    if (isRemoved) {
      log.fatal({}, why)
      this.#onEnd({ type: 'removed', why })
      return
    }
    if (error instanceof ReplacedError) {
      log.info({}, 'copied the data files; restarting the node')
      return void this.#restart()
    }
    if (error instanceof RewrittenError) {
      this.#deletedFiles = { timeMs: this.#deletedFiles?.timeMs ?? Date.now(), saved: true, why: '' }
      log.warn({}, 'the deleted files were rewritten; restarting the node')
      return void this.#restart()
    }
    const damage = damageIn(error)
    const end = { type: 'failed', why: damage ?? (error === undefined ? why : reasonOf(error)), error } as const
    if (damage !== null) {
      void reportDamage(damage, this.#settings, log).finally(() => this.#onEnd(end))
      return
    }
    if (error instanceof WriteError) log.fatal({}, error.message)
    else log.fatal({ err: error }, why)
    this.#onEnd(end)
  }
}

/** Starts the metrics server. Without `--metrics`, returns null and does not load the metrics module. */
async function openMetrics(
  { metrics: address, dataDirectory, maxBytes }: Settings,
  log: ServerLog,
): Promise<Metrics | null> {
  if (address === null) return null
  const { serveMetrics } = await import('../metrics/index.ts')
  try {
    return await serveMetrics({ address, dataDirectory, maxBytes, log })
  } catch (error) {
    throw usage(`--metrics: ${reasonOf(error)}.`)
  }
}

/**
 * Writes a new admin token to the data directory and returns its hash in base64url. Anyone who can read the token file
 * has full access to the cluster for as long as this node runs.
 *
 * If the write fails, returns undefined instead of throwing, because a full disk must not prevent the node from
 * starting.
 */
function writeAdminToken({ dataDirectory, exitsWithStdin }: Settings, log: ServerLog): string | undefined {
  const shared = exitsWithStdin ? process.env[START_TOKEN_VARIABLE] : undefined
  const secret = shared ?? newSecret()
  const hash = hashOfSecret(secret).toString('base64url')
  if (dataDirectory === null) return shared && hash
  const path = join(dataDirectory, ADMIN_TOKEN_FILE)
  try {
    // Delete any existing file first, because overwriting it would keep its old permissions.
    rmSync(path, { force: true })
    writeFileSync(path, `${secret}\n`, { mode: 0o600, flag: 'wx' })
    return hash
  } catch (error) {
    log.warn({ why: reasonOf(error) }, 'could not write the access token of the data directory')
    return undefined
  }
}

function logInitialState({ restored, view }: Store, log: ServerLog): void {
  const { identity, config, marks, promised } = restored
  if (identity === null) return log.info({}, 'no stored state found; this is a new node')
  const { applied, complete } = marks
  const members = config?.members.map(({ address }) => address) ?? []
  const fields = { id: identity, members, applied, complete, revision: view.revision, ballot: promised.counter }
  log.info(fields, config === null ? 'loaded stored state; not yet a member of a cluster' : 'loaded stored state')
}
