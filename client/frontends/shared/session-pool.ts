import type { ChannelCredentials } from '@grpc/grpc-js'
import { credentialsFor } from '../../../proto/transport/channel.ts'
import { contextOf, readIdentity, SERVER_OPTION_NAMES } from '../../../proto/transport/tls/credentials.ts'
import type { ServingOptions } from '../../../proto/wire/frontend-options.ts'
import type { ClusterAccess } from '../../admin/fetch-status.ts'
import { connectSession } from '../../connect.ts'
import { DecreeError } from '../../errors.ts'
import type { Dial } from '../../session/channel.ts'
import { dialGrpc } from '../../session/grpc.ts'
import { KnownClusters } from '../../session/known-clusters.ts'
import type { Session } from '../../session/session.ts'
import { Watches } from '../../watch/watches.ts'
import { Admission, type ClusterTlsOptions } from './admission.ts'
import { type CallNode, nodeChannel, withoutMembers } from './node-channel.ts'
import { Outage } from './outage.ts'
import { overloaded } from './rejection.ts'

/** A pooled connection to the cluster. Requests that carry the same access token share its session and watches. */
export interface PooledSession {
  /** The access token. Empty for the connection that serves requests without a token. */
  readonly token: string
  readonly credentials: ChannelCredentials
  readonly session: Session
  readonly watches: Watches
}

/** The pool closes a connection that has been idle for this many ms. */
const IDLE_MS = 60_000
/**
 * The maximum number of pooled connections without streams. A full pool closes the connection that has been idle
 * longest.
 */
const SESSIONS_MAX = 100
/** The maximum number of pooled connections with streams. */
const STREAMING_SESSIONS_MAX = 2_000

interface PoolEntry {
  readonly pooled: Promise<PooledSession>
  /** The number of requests that are currently using the connection. */
  uses: number
  usedMs: number
}

/** The cluster connections used on behalf of HTTP and etcd clients, one per access token. */
export class SessionPool {
  readonly #servers: readonly string[]
  readonly #callNode: CallNode | null
  readonly #isEtcd: boolean
  readonly #tlsOptions: ClusterTlsOptions
  readonly admission: Admission
  readonly #clusters = new KnownClusters()
  readonly #outage = new Outage()
  readonly #entries = new Map<string, PoolEntry>()
  /** The number of open streams of each token that has any. */
  readonly #streams = new Map<string, number>()
  readonly #streamingMax: number
  readonly #checks = new Map<string, Promise<void>>()
  readonly #timer: NodeJS.Timeout

  /**
   * `callNode` makes in-process calls to the local node, `servers[0]`. If it is null, all calls use the network.
   *
   * Set `isEtcd` for the etcd frontend, whose programs have higher limits and may use leases. Only in-process calls can
   * claim those privileges. An etcd pool therefore talks only to the local node, which forwards requests to the leader.
   */
  constructor(
    { servers, tls, connectionsMax }: Pick<ServingOptions, 'servers' | 'tls' | 'connectionsMax'>,
    callNode: CallNode | null = null,
    { isEtcd = false } = {},
  ) {
    this.#servers = servers
    this.#callNode = callNode
    this.#isEtcd = isEtcd
    // Each session of the HTTP port can open a socket to every other node. Those must not exhaust the descriptors.
    const affordable = isEtcd ? STREAMING_SESSIONS_MAX : Math.floor(connectionsMax / (servers.length - 1))
    this.#streamingMax = Math.min(STREAMING_SESSIONS_MAX, Math.max(SESSIONS_MAX, affordable))
    this.#tlsOptions = {
      tls: tls === null ? null : () => contextOf(readIdentity(tls.files, SERVER_OPTION_NAMES)),
      isTlsOptional: tls?.isOptional ?? false,
    }
    this.admission = new Admission(servers[0] ?? '', this.#tlsOptions)
    this.#timer = setInterval(() => this.#closeIdle(performance.now() - IDLE_MS), IDLE_MS / 4)
    this.#timer.unref()
  }

  /**
   * Calls `act` with the pooled connection for `token`. Pass an empty string if the client sent no token. Throws a
   * `DecreeError` if no node is reachable or the token is invalid.
   */
  async with<T>(token: string, act: (pooled: PooledSession) => Promise<T>): Promise<T> {
    if (!this.#entries.has(token)) await this.#validate(token)
    return await this.#use(token, act)
  }

  /** Like `with`, for a request that can stay open indefinitely. It takes no connection away from ordinary requests. */
  async withStream<T>(token: string, act: (pooled: PooledSession) => Promise<T>): Promise<T> {
    if (!this.#entries.has(token)) await this.#validate(token)
    if (!this.#streams.has(token) && this.#streams.size >= this.#streamingMax)
      throw overloaded(`streams with ${this.#streamingMax} other access tokens are open at this node`)
    this.#countStreams(token, 1)
    return this.#use(token, act).finally(() => this.#countStreams(token, -1))
  }

  #countStreams(token: string, added: number): void {
    const count = (this.#streams.get(token) ?? 0) + added
    if (count > 0) this.#streams.set(token, count)
    else this.#streams.delete(token)
  }

  async #use<T>(token: string, act: (pooled: PooledSession) => Promise<T>): Promise<T> {
    const known = this.#entries.get(token) ?? this.#connect(token)
    known.uses += 1
    try {
      return await act(await known.pooled)
    } catch (error) {
      if (error instanceof DecreeError && error.code === 'not_allowed') await this.#revalidateToken(token)
      throw error
    } finally {
      known.uses -= 1
      known.usedMs = performance.now()
      if (known.uses === 0 && this.#entries.get(token) !== known) closeConnection(known)
    }
  }

  /**
   * Calls `act` with the pooled connection for `token`, but fails fast during an outage. If the cluster has been
   * leaderless for longer than the request's timeout (`timeoutMs`), this method throws `unreachable` instead of
   * waiting. A request with an infinite timeout counts as a stream.
   */
  async run<T>(token: string, timeoutMs: number, act: (pooled: PooledSession) => Promise<T>): Promise<T> {
    this.#outage.check(timeoutMs)
    const startMs = performance.now()
    try {
      return await (Number.isFinite(timeoutMs) ? this.with(token, act) : this.withStream(token, act))
    } catch (error) {
      if (error instanceof DecreeError && error.code === 'timeout') {
        void this.#outage.onCallTimeout(startMs, () => this.admission.isLeaderless(token))
      }
      throw error
    }
  }

  /**
   * Returns the server addresses and credentials for administrative calls. Pass an empty `token` if the client sent
   * none. Throws a `DecreeError` if the token is invalid.
   */
  async accessOf(token: string): Promise<ClusterAccess> {
    await this.admission.check(token)
    return { servers: this.#servers, credentials: this.#credentialsOf(token) }
  }

  /**
   * Authenticates a request, and then calls `done`. If the token is invalid, `done` receives a `DecreeError`. The check
   * is skipped if the pool already holds a connection for the token.
   */
  admit(token: string, done: (error?: Error) => void): void {
    if (this.#entries.has(token)) done()
    else this.#validate(token).then(() => done(), done)
  }

  close(): void {
    clearInterval(this.#timer)
    for (const known of this.#entries.values()) closeConnection(known)
    this.#entries.clear()
    this.#outage.close()
    this.admission.close()
  }

  async #validate(token: string): Promise<void> {
    // The node also checks the token when we connect. The early check keeps a flood of different invalid tokens out of
    // the pool, and protects `admit`, which the etcd port does not use.
    if (token === '' && this.#isEtcd) return
    // Concurrent requests share a check. Otherwise the checks of a reconnecting crowd would queue up and time out.
    const check = this.#checks.get(token) ?? this.admission.check(token).finally(() => this.#checks.delete(token))
    this.#checks.set(token, check)
    await check
  }

  /**
   * Drops the pooled connection if its token has expired or been revoked. Called after a request is denied.
   *
   * Never throws, because an exception would mask the request's own error. The client needs that error to know whether
   * the request may have taken effect.
   */
  async #revalidateToken(token: string): Promise<void> {
    try {
      await this.admission.check(token)
    } catch (error) {
      if (error instanceof DecreeError && error.code === 'not_allowed') this.#forget(token)
    }
  }

  #connect(token: string): PoolEntry {
    const isFull = this.#entries.size - this.#streams.size >= SESSIONS_MAX
    if (isFull && !this.#closeOldest() && !this.#streams.has(token))
      throw overloaded(`requests with ${SESSIONS_MAX} other access tokens are in progress at this node`)
    const known: PoolEntry = { pooled: this.#open(token), uses: 0, usedMs: performance.now() }
    this.#entries.set(token, known)
    // Forget a failed connection, so that the next request tries again.
    known.pooled.catch(() => {
      if (this.#entries.get(token) === known) this.#entries.delete(token)
    })
    return known
  }

  async #open(token: string): Promise<PooledSession> {
    const credentials = this.#credentialsOf(token)
    const callNode = this.#callNode
    const isEtcd = this.#isEtcd
    const servers = isEtcd ? this.#servers.slice(0, 1) : this.#servers
    const byNetwork = dialGrpc(credentials)
    const dial: Dial = (address) => {
      if (callNode === null || (address !== servers[0] && !isEtcd)) return byNetwork(address)
      const channel = nodeChannel({ address, callNode, token, isEtcd, credentials })
      return isEtcd ? withoutMembers(channel) : channel
    }
    const session = await connectSession({ servers }, undefined, dial, undefined, undefined, this.#clusters)
    return { token, credentials, session, watches: new Watches(session) }
  }

  #credentialsOf(token: string): ChannelCredentials {
    return credentialsFor({ ...this.#tlsOptions, token: token === '' ? null : token })
  }

  #closeIdle(beforeMs: number): void {
    for (const [token, { uses, usedMs }] of this.#entries) if (uses === 0 && usedMs < beforeMs) this.#forget(token)
  }

  /** Returns false if no connection is idle. */
  #closeOldest(): boolean {
    const idle = [...this.#entries].filter(([, { uses }]) => uses === 0)
    const [oldest] = idle.sort(([, a], [, b]) => a.usedMs - b.usedMs)
    if (oldest !== undefined) this.#forget(oldest[0])
    return oldest !== undefined
  }

  /** Removes the connection for `token` from the pool and ends its watches. Requests in progress can still finish. */
  #forget(token: string): void {
    const known = this.#entries.get(token)
    if (known === undefined) return
    this.#entries.delete(token)
    if (known.uses === 0) closeConnection(known)
    else known.pooled.then(({ watches }) => watches.close(), ignore)
  }
}

function closeConnection({ pooled }: PoolEntry): void {
  pooled.then(({ session, watches }) => {
    watches.close()
    session.close()
  }, ignore)
}

/**
 * Ignores a connection error. The error has already been reported to the requests that were waiting for the connection.
 */
function ignore(): void {}
