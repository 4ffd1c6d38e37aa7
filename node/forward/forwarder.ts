import { setTimeout as pause } from 'node:timers/promises'
import type { ChannelCredentials } from '@grpc/grpc-js'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'
import { OutgoingConnection } from '../../proto/transport/http2/outgoing.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import type { ApiHandler, RequestForwarder } from '../api/handler.ts'
import type { Backing } from '../core/index.ts'
import { failed, headroomOf, type Request, type Respond, type Response } from '../exec/requests.ts'
import { LIMITS } from '../shared/limits.ts'
import { LeaderStream, type PendingRequest, type RequestToForward } from './outgoing.ts'

/** The maximum number of redirects that we follow for one request. After that, we ask the client to retry. */
const HOPS_MAX = 3
/** How often forwarded requests are checked for expired deadlines and for a change of leader, in ms. */
const CHECK_INTERVAL_MS = 50
/** How long this node keeps waiting for the leader's response after a request's deadline has passed, in ms. */
const DEADLINE_GRACE_MS = 1_000
/** How long a stopping node waits for responses to forwarded requests, in ms. */
const CLOSE_MS_MAX = 1_000

/** The interface through which a `Forwarder` accesses the local node. */
export interface ForwardingNode extends Pick<ApiHandler, 'submit' | 'nowMs'> {
  readonly leader: { readonly address: string } | null
  /**
   * This node's id and promised ballot, which we attach to each forwarded request. The ballot tells the leader whether
   * this node still supports it, which can save a round of heartbeats before a read. See `Engine.backing`.
   */
  readonly backing: Backing | null
  /**
   * Watches the chosen decrees for a forwarded request's result, which may arrive before the leader's reply. Calls
   * `respond` with the result, at most once. The caller must always call the returned cleanup function.
   */
  watchForwarded(request: Request, respond: Respond): () => void
}

/**
 * Lets clients use any node, by forwarding their requests to the leader and relaying the responses. We never redirect a
 * client to the leader, because the client may be unable to reach it.
 *
 * If a response is lost, we ask the client to retry. It can safely retry on any node: the request keeps its session and
 * sequence number, so it is executed only once.
 *
 * The result may arrive in a chosen decree before the leader replies, as it usually does in a multi-region deployment.
 * In that case we answer the client immediately.
 */
export class Forwarder implements RequestForwarder {
  readonly forwardsRequests: boolean
  readonly #node: ForwardingNode
  readonly #credentials: ChannelCredentials
  readonly #connections = new Map<string, OutgoingConnection>()
  readonly #streams = new Map<string, LeaderStream>()
  /**
   * Streams to former leaders. The next `#checkPending` call closes each stream, unless its node has become the leader
   * again.
   */
  #staleStreams = new Set<LeaderStream>()
  #count = 0
  #bytes = 0
  #timer: NodeJS.Timeout | null = null
  #isClosed = false
  #whenIdle: () => void = () => {}

  /**
   * @param credentials used to connect to other nodes
   * @param forwardsRequests true to forward requests for all clients, false to do so only for clients that ask for it
   */
  constructor(node: ForwardingNode, credentials: ChannelCredentials = PLAIN_CREDENTIALS, forwardsRequests = true) {
    this.#node = node
    this.forwardsRequests = forwardsRequests
    this.#credentials = credentials
  }

  forward(request: Request, respond: Respond): void {
    this.#submit({ request, respond, hops: 0 })
  }

  /** Waits up to `CLOSE_MS_MAX` for pending responses, then closes all connections. */
  async close(): Promise<void> {
    this.#isClosed = true
    if (this.#count > 0) {
      const idle = new Promise<void>((resolve) => {
        this.#whenIdle = resolve
      })
      await Promise.race([idle, pause(CLOSE_MS_MAX, undefined, { ref: false })])
    }
    if (this.#timer !== null) clearInterval(this.#timer)
    for (const stream of [...this.#streams.values()]) stream.end()
    for (const connection of this.#connections.values()) connection.close()
  }

  #submit(passed: RequestToForward): void {
    this.#node.submit(passed.request, (response, encoded) => this.#handleResponse(passed, response, null, encoded))
  }

  /** Handles a response from the node at `from`, or from this node if `from` is null. */
  #handleResponse(passed: RequestToForward, response: Response, from: string | null, encoded?: Uint8Array): void {
    if (response.type !== 'redirect') return passed.respond(response, encoded)
    const { leader, proposed } = response
    const cannotForward = leader === null || leader.address === from || passed.hops >= HOPS_MAX || this.#isClosed
    if (proposed || cannotForward) return passed.respond(retryResponse(proposed))
    this.#send({ request: passed.request, respond: passed.respond, hops: passed.hops + 1 }, leader.address)
  }

  #send(passed: RequestToForward, address: string): void {
    const headroom = headroomOf(passed.request)
    if (this.#count >= LIMITS.forwardedRequestsMax * headroom || this.#bytes >= LIMITS.forwardedBytesMax * headroom) {
      return passed.respond(failed('overloaded', 'too many requests are waiting for the leader; try again'))
    }
    const stream = this.#streamTo(address)
    try {
      this.#track(stream.send(passed, this.#node.backing))
    } catch (error) {
      const why = reasonOf(error)
      return passed.respond(failed('limit_exceeded', `the request cannot be forwarded to the leader: ${why}.`))
    }
  }

  #track(pending: PendingRequest): void {
    this.#count += 1
    this.#bytes += pending.bytes
    this.#timer ??= setInterval(() => this.#checkPending(), CHECK_INTERVAL_MS)
    pending.release = this.#node.watchForwarded(pending.request, (response, encoded) => {
      if (pending.hasResponse) return
      pending.hasResponse = true
      pending.respond(response, encoded)
    })
  }

  #streamTo(address: string): LeaderStream {
    const known = this.#streams.get(address)
    if (known !== undefined) return known
    if (this.#connections.get(address)?.isUsable === false) this.#disconnect(address)
    const connection = this.#connections.get(address) ?? new OutgoingConnection(address, this.#credentials)
    this.#connections.set(address, connection)
    const stream: LeaderStream = new LeaderStream(
      connection,
      {
        responded: (pending, response, encoded) => {
          if (!pending.hasResponse) this.#handleResponse(pending, response, address, encoded)
          this.#settled(pending)
        },
        ended: (sent, unsent) => {
          this.#streams.delete(address)
          this.#staleStreams.delete(stream)
          if (!stream.isOpen) this.#disconnect(address)
          for (const pending of sent) this.#lost(pending, true)
          for (const pending of unsent) this.#lost(pending, false)
        },
      },
      () => this.#node.nowMs(),
    )
    this.#streams.set(address, stream)
    return stream
  }

  /** Closes a failed connection, so that the next connection to `address` resolves the host name again. */
  #disconnect(address: string): void {
    this.#connections.get(address)?.close()
    this.#connections.delete(address)
  }

  #lost(pending: PendingRequest, proposed: boolean): void {
    if (!pending.hasResponse) pending.respond(retryResponse(proposed))
    this.#settled(pending)
  }

  #settled({ bytes, release }: PendingRequest): void {
    release()
    this.#count -= 1
    this.#bytes -= bytes
    if (this.#count === 0) this.#whenIdle()
  }

  /** Closes streams to nodes that no longer lead, and responds to requests whose deadline has passed. */
  #checkPending(): void {
    // Stop the timer here rather than when the last response arrives. Otherwise a client that sends one request at a
    // time would start and stop the timer for every request.
    if (this.#count === 0 && this.#timer !== null) {
      clearInterval(this.#timer)
      this.#timer = null
      return
    }
    const { leader } = this.#node
    const nowMs = this.#node.nowMs()
    const staleStreams = new Set<LeaderStream>()
    for (const [address, stream] of [...this.#streams]) {
      for (const pending of [...stream.waiting]) {
        if (pending.hasResponse || pending.request.deadlineMs + DEADLINE_GRACE_MS > nowMs) continue
        pending.hasResponse = true
        pending.respond(failed('timeout', 'the leader did not answer within the deadline.', 'unknown'))
      }
      if (leader === null || leader.address === address) continue
      // Wait one more check interval before closing the stream to a former leader, because responses may still be in
      // flight.
      if (this.#staleStreams.has(stream)) stream.end()
      else staleStreams.add(stream)
    }
    this.#staleStreams = staleStreams
  }
}

/**
 * Builds a response that makes the client retry: a redirect without a leader address. Set `proposed` if the request may
 * have been executed.
 */
function retryResponse(proposed: boolean): Response {
  return { type: 'redirect', leader: null, proposed }
}
