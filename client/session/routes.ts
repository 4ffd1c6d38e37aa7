import type { Membership } from '../../proto/gen/decree/v1/store.ts'
import { LIMITS } from '../limits.ts'
import type { Dial } from './channel.ts'
import { Stream, type StreamOwner } from './stream.ts'

/**
 * The known servers, arranged in a ring, and the presumed leader among them.
 *
 * Servers announce the cluster's members when a stream opens and after each membership change. New members join the
 * ring, and former members leave it. A server specified by the caller stays if it has never been listed as a member,
 * because it may be a proxy or a member under another name.
 */
export class Routes {
  /** All known servers: first those that the application configured, then those learned from other servers. */
  readonly all: Stream[]
  /** The server to which calls are sent first. */
  leader: Stream
  /** Whether `leader` is confirmed, by a redirect or by its own response, and nothing has contradicted that since. */
  isLeaderKnown = false
  readonly #streamTo: (address: string) => Stream
  readonly #named: ReadonlySet<string>
  /** The latest list of members. */
  #members: Membership = { version: 0, addresses: [] }
  /** Every address that has ever appeared in a member list. */
  readonly #listed = new Set<string>()
  #timer: NodeJS.Timeout | undefined

  constructor(addresses: readonly string[], dial: Dial, owner: StreamOwner) {
    this.#streamTo = (address) => new Stream(address, dial(address), owner)
    this.#named = new Set(addresses)
    this.all = addresses.map(this.#streamTo)
    const [first] = this.all
    if (first === undefined) throw new Error('no server was specified')
    this.leader = first
  }

  /**
   * The preferred ("home") server: the first one in the caller's list, provided that it forwards requests. Callers are
   * expected to list the nearest server first.
   */
  get home(): Stream | undefined {
    const [first] = this.all
    return first?.passesOn && this.#named.has(first.address) ? first : undefined
  }

  /** The stream to the server at `address`, if that server is known. */
  find(address: string): Stream | undefined {
    return this.all.find((stream) => stream.address === address)
  }

  /** Makes the server at `address` the presumed leader. Adds it if it is unknown. */
  follow(address: string): Stream {
    this.leader = this.find(address) ?? this.#add(address)
    this.isLeaderKnown = true
    return this.leader
  }

  /**
   * Records that a server is not the leader or is unreachable. If it was the presumed leader, the next server in the
   * ring replaces it, skipping servers whose connection failed in the last 200 ms.
   */
  leave(stream: Stream): void {
    if (stream !== this.leader) return
    this.isLeaderKnown = false
    const [, ...others] = this.#ringFrom(stream)
    this.leader = others.find(({ isBroken }) => !isBroken) ?? others[0] ?? stream
  }

  /**
   * Returns the next server to try, starting with the presumed leader and skipping those in `asked`. Prefers servers
   * with no recent connection failure. Returns undefined if every server has been asked.
   */
  another(asked: readonly Stream[]): Stream | undefined {
    const isNew = (stream: Stream) => !asked.includes(stream)
    return this.#ringFrom(this.leader).find((stream) => isNew(stream) && !stream.isBroken) ?? this.all.find(isNew)
  }

  /** Applies a member list announced by a server. */
  learn({ address, passesOn }: Stream, members: Membership): void {
    const { version, addresses } = members
    // Ignore the list from a forwarding server that is not a member, because the client may be on a network from which
    // the members are unreachable.
    const isOutside = passesOn && !addresses.includes(address) && !this.#listed.has(address)
    if (version <= this.#members.version || addresses.length === 0 || isOutside) return
    this.#members = members
    for (const each of addresses) {
      this.#listed.add(each)
      if (this.find(each) === undefined) this.#add(each)
    }
    this.#forgetFormer()
  }

  /** Called when the stream to a server has closed. */
  lost(stream: Stream): void {
    this.leave(stream)
    this.#forgetFormer()
    if (this.#members.version > 0) this.#ensureStream()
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
  #forgetFormer(): void {
    for (const stream of [...this.all]) {
      const { address } = stream
      const mayStay = this.#named.has(address) && !this.#listed.has(address)
      if (mayStay || stream.isOpen || this.#members.addresses.includes(address)) continue
      this.leave(stream)
      // Keep the last server, because calls need a destination.
      if (this.leader === stream) continue
      this.all.splice(this.all.indexOf(stream), 1)
      stream.close()
    }
  }

  /**
   * Ensures that a stream is opened soon. Otherwise an idle client would miss membership changes, and every server that
   * it knows could be replaced in the meantime.
   */
  #ensureStream(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      if (!this.all.some(({ isOpen }) => isOpen)) this.leader.open()
    }, LIMITS.reopenMs)
  }

  close(): void {
    clearTimeout(this.#timer)
    for (const stream of this.all) stream.close()
  }
}
