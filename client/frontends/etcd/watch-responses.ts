import type { Event, WatchResponse } from '../../../proto/gen/etcd.ts'
import { headerAt, type Send } from './call.ts'

/** The watch id used in responses that do not belong to a specific watch. */
export const ALL_WATCHES = -1n

/** All watches on a stream are paused while its unsent responses exceed this many bytes. */
const UNSENT_BYTES_MAX = 4 * 1024 * 1024
/** The size of a response fragment. The value matches etcd, which uses its request size limit as the fragment size. */
const FRAGMENT_BYTES = 1.5 * 1024 * 1024
/** The memory used by a response or an event, excluding keys and values. */
const OVERHEAD_BYTES = 200

export function watchResponse(watchId: bigint, revision: number): WatchResponse {
  return {
    header: headerAt(revision),
    watchId,
    created: false,
    canceled: false,
    compactRevision: 0n,
    cancelReason: '',
    fragment: false,
    events: [],
  }
}

/** Builds the response that rejects a request to create a watch. */
export function rejection(revision: number, cancelReason: string): WatchResponse {
  return { ...watchResponse(ALL_WATCHES, revision), created: true, canceled: true, cancelReason }
}

/** Splits a large response into fragments at event boundaries. */
export function fragmentsOf(response: WatchResponse): WatchResponse[] {
  const parts: Event[][] = []
  let bytes = Number.POSITIVE_INFINITY
  for (const event of response.events) {
    bytes += eventBytes(event)
    if (bytes > FRAGMENT_BYTES) {
      parts.push([])
      bytes = eventBytes(event)
    }
    parts.at(-1)?.push(event)
  }
  return parts.map((events, index) => ({ ...response, events, fragment: index < parts.length - 1 }))
}

function eventBytes({ kv, prevKv }: Event): number {
  let bytes = OVERHEAD_BYTES
  for (const entry of [kv, prevKv]) bytes += (entry?.key.length ?? 0) + (entry?.value.length ?? 0)
  return bytes
}

/** The queue of a stream's unsent responses. */
export class Outbox {
  readonly #send: Send<WatchResponse>
  #sent = Promise.resolve()
  #bytes = 0

  constructor(send: Send<WatchResponse>) {
    this.#send = send
  }

  get isFull(): boolean {
    return this.#bytes > UNSENT_BYTES_MAX
  }

  add(response: WatchResponse): void {
    const bytes = response.events.reduce((sum, event) => sum + eventBytes(event), OVERHEAD_BYTES)
    this.#bytes += bytes
    this.#sent = this.#sent.then(async () => {
      await this.#send(response)
      this.#bytes -= bytes
    })
  }

  /** Waits until the currently queued responses have been sent. */
  whenSent(): Promise<void> {
    return this.#sent
  }

  /** If the outbox is full, waits until the currently queued responses have been sent. */
  async waitIfFull(): Promise<void> {
    if (this.isFull) await this.#sent
  }
}
