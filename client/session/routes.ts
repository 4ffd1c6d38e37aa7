import type { Membership } from '../../proto/gen/decree/v1/store.ts'
import { TOKEN_SUBJECT } from '../../proto/wire/error-codes.ts'
import { LIMITS } from '../limits.ts'
import type { Dial } from './channel.ts'
import { KnownClusters } from './known-clusters.ts'
import { Stream, type StreamOwner } from './stream.ts'

/**
 * Tracks the known servers and the presumed leader. The servers form a ring: the client tries them in order, and wraps
 * around after the last one.
 *
 * Servers announce the cluster's members when a stream opens and after each membership change. New members join the
 * ring, and former members leave it. If the application configured an address that has never appeared in a member list,
 * that address stays in the ring, because it may be a proxy or an alias for a member.
 */
export class Routes {
  /** All known servers: first those that the application configured, then those learned from other servers. */
  readonly all: Stream[]
  /** The server to which calls are sent first. */
  leader: Stream
  /**
   * Whether the presumed leader is confirmed. The flag is set when that server responds, or when another server
   * redirects the client to it. The flag is cleared at any sign that the leader has changed.
   */
  isLeaderKnown = false
  /** The sessions of one connection share this object. */
  readonly clusters: KnownClusters
  readonly #streamTo: (address: string) => Stream
  readonly #configured: ReadonlySet<string>
  /** The latest list of members. */
  #members: Membership = { version: 0, addresses: [] }
  /** Whether `#members` may come from a replaced cluster, whose versions mean nothing in the restored one. */
  #areMembersStale = false
  /** Every address that has ever appeared in a member list. */
  readonly #listed = new Set<string>()
  #timer: NodeJS.Timeout | undefined

  constructor(addresses: readonly string[], dial: Dial, owner: StreamOwner, clusters = new KnownClusters()) {
    this.clusters = clusters
    this.#streamTo = (address) => new Stream(address, dial(address), owner, clusters)
    this.#configured = new Set(addresses)
    this.all = addresses.map(this.#streamTo)
    const [first] = this.all
    if (first === undefined) throw new Error('no server was specified')
    this.leader = first
    clusters.listeners.add(this.#onRestore)
  }

  readonly #onRestore = (): void => {
    this.#areMembersStale = true
    // A configured address is not a former member of the restored cluster, and may serve the next one.
    this.#listed.clear()
    for (const address of this.#configured) if (this.find(address) === undefined) this.#add(address)
    for (const stream of [...this.all]) stream.onRestore()
  }

  /**
   * The preferred server: the first one in the application's server list, and ideally the nearest. Undefined if that
   * server does not forward requests to the leader.
   */
  get home(): Stream | undefined {
    const [first] = this.all
    return first?.forwardsRequests && this.#configured.has(first.address) ? first : undefined
  }

  /** The stream to the server at `address`, if that server is known. */
  find(address: string): Stream | undefined {
    return this.all.find((stream) => stream.address === address)
  }

  /** Makes the server at `address` the presumed leader. An unknown server is added to the ring first. */
  follow(address: string): Stream {
    this.leader = this.find(address) ?? this.#add(address)
    this.isLeaderKnown = true
    return this.leader
  }

  /**
   * Stops treating a server as the leader, because it is unreachable or turned out to be a follower. The next server in
   * `all` becomes the presumed leader. If possible, servers whose connection failed in the last 200 ms are skipped.
   */
  failOverFrom(stream: Stream): void {
    if (stream !== this.leader) return
    this.isLeaderKnown = false
    const [, ...others] = this.#ringFrom(stream)
    this.leader = others.find(({ isBroken }) => !isBroken) ?? others[0] ?? stream
  }

  /**
   * Returns the next server to try, starting with the presumed leader and skipping those in `asked`. Prefers servers
   * with no recent connection failure. Returns undefined if every server has been asked.
   */
  nextUntried(asked: readonly Stream[]): Stream | undefined {
    const isNew = (stream: Stream) => !asked.includes(stream)
    return this.#ringFrom(this.leader).find((stream) => isNew(stream) && !stream.isBroken) ?? this.all.find(isNew)
  }

  /** Applies a member list announced by a server. */
  updateMembers({ address, forwardsRequests }: Stream, members: Membership): void {
    const { version, addresses } = members
    // Ignore a member list from a gateway, that is, a non-member that forwards requests. A client that uses a gateway
    // may be unable to reach the members directly.
    const isOutside = forwardsRequests && !addresses.includes(address) && !this.#listed.has(address)
    if ((version <= this.#members.version && !this.#areMembersStale) || addresses.length === 0 || isOutside) return
    this.#areMembersStale = false
    this.#members = members
    for (const each of addresses) {
      this.#listed.add(each)
      if (this.find(each) === undefined) this.#add(each)
    }
    this.#removeFormerMembers()
  }

  /** Called when the stream to a server has closed. */
  lost(stream: Stream): void {
    this.failOverFrom(stream)
    this.#removeFormerMembers()
    // With a rejected token, standby connections and idle streams would only use up the servers' capacity.
    if (stream.lastError?.subject === TOKEN_SUBJECT) for (const { channel } of this.all) channel.release?.()
    else if (this.#members.version > 0) this.#ensureStream()
  }

  #add(address: string): Stream {
    const stream = this.#streamTo(address)
    this.all.push(stream)
    return stream
  }

  /** Returns all servers in ring order, starting with the given server. */
  #ringFrom(stream: Stream): readonly Stream[] {
    const index = this.all.indexOf(stream)
    return [...this.all.slice(index), ...this.all.slice(0, index)]
  }

  /**
   * Removes servers that are no longer members. A server with an open stream may still respond, so it is kept until the
   * stream closes.
   */
  #removeFormerMembers(): void {
    for (const stream of [...this.all]) {
      const { address } = stream
      const mayStay = this.#configured.has(address) && !this.#listed.has(address)
      if (mayStay || stream.isOpen || this.#members.addresses.includes(address)) continue
      this.failOverFrom(stream)
      // Keep this server if it is the only one left, because calls need a destination.
      if (this.leader === stream) continue
      this.all.splice(this.all.indexOf(stream), 1)
      stream.close()
    }
  }

  /**
   * Opens a stream after a delay, unless one is open by then. Even an idle client needs a stream to learn about
   * membership changes. Otherwise it could be left with only the addresses of removed servers.
   */
  #ensureStream(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      if (!this.all.some(({ isOpen }) => isOpen)) this.leader.open()
    }, LIMITS.reopenMs)
  }

  close(): void {
    clearTimeout(this.#timer)
    this.clusters.listeners.delete(this.#onRestore)
    for (const stream of this.all) stream.close()
  }
}
