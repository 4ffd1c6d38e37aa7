import type { IncomingHttpHeaders } from 'node:http'
import { Metadata } from '@grpc/grpc-js'
import { StoreService } from '../../proto/gen/decree/v1/store.ts'
import { nextTick } from '../../proto/util/timers.ts'
import { unshared } from '../../proto/wire/encode.ts'
import type { NodeMessage, ThreadCall } from '../../proto/wire/thread-call.ts'
import { asBuffer } from '../codec/records.ts'
import { PausableCall } from './pausable-call.ts'
import type { Rejection, StreamCall } from './response-stream.ts'

/**
 * How many response bytes are sent before the client is asked for an acknowledgement. Acknowledgements are kept
 * infrequent because each one wakes this thread.
 */
const ACK_INTERVAL_BYTES = 64 * 1024
/** A frame of this size is moved to the other thread, which saves two copies and leaves no garbage in this thread. */
const TRANSFER_BYTES_MIN = 64 * 1024

/** The server side of a `ThreadCall`, a call from another thread of this process. */
export class ServedThreadCall extends PausableCall implements StreamCall {
  readonly metadata: Metadata
  readonly path: string
  readonly #port: ThreadCall['port']
  readonly #frontend: string
  /** For each outstanding acknowledgement, the callbacks from `write` that are held back until it arrives. */
  readonly #awaitingAck: (() => void)[][] = []
  #bytesSinceAckRequest = 0

  constructor({ method, token, port, isEtcd = false }: ThreadCall) {
    super()
    this.metadata = Object.assign(new Metadata(), { isEtcd })
    if (token !== '') this.metadata.set('authorization', `Bearer ${token}`)
    this.path = StoreService[method].path
    this.#port = port
    this.#frontend = isEtcd ? 'etcd port' : 'HTTP port'
    this.on('error', (rejection: Rejection) => this.#finish(rejection))
    port.on('message', (message: Uint8Array | null) => {
      if (message === null) for (const written of this.#awaitingAck.shift() ?? []) written()
      else this.arrived(asBuffer(message))
    })
    port.on('close', () => {
      this.endOnce()
      this.emit('cancelled')
    })
  }

  getPeer(): string {
    return this.#frontend
  }

  reject(rejection: Rejection): void {
    this.emit('error', rejection)
  }

  sendMetadata(metadata: Metadata): void {
    this.#send({ headers: metadata.toHttp2Headers() as IncomingHttpHeaders })
  }

  write(frame: Buffer, written: () => void): void {
    this.#bytesSinceAckRequest += frame.length
    // Posting a view would clone the whole buffer behind it.
    const bytes = unshared(frame)
    // A session's frames are encoded for this call alone, whereas watchers can share theirs.
    const isTransferred = bytes.length >= TRANSFER_BYTES_MIN && this.path === StoreService.session.path
    this.#port.postMessage(bytes, isTransferred ? [bytes.buffer as ArrayBuffer] : undefined)
    if (this.#bytesSinceAckRequest >= ACK_INTERVAL_BYTES) {
      this.#bytesSinceAckRequest = 0
      this.#awaitingAck.push([])
      this.#send(null)
    }
    const held = this.#awaitingAck.at(-1)
    if (held === undefined) nextTick(written)
    else held.push(written)
  }

  end(): void {
    this.#finish(null)
  }

  #finish(ending: Rejection | null): void {
    if (!this.endOnce()) return
    this.#send({ ending })
    this.#port.close()
  }

  #send(message: NodeMessage): void {
    this.#port.postMessage(message)
  }
}
