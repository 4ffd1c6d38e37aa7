import type { IncomingHttpHeaders } from 'node:http'
import { Metadata } from '@grpc/grpc-js'
import { StoreService } from '../../proto/gen/decree/v1/store.ts'
import { nextTick } from '../../proto/util/timers.ts'
import type { NodeMessage, ThreadCall } from '../../proto/wire/thread-call.ts'
import { asBuffer } from '../codec/records.ts'
import type { Refusal, StreamCall } from './answer-stream.ts'
import { PausableCall } from './pausable-call.ts'

/**
 * How many response bytes are sent before the client is asked for an acknowledgement. Acknowledgements are kept
 * infrequent because each one wakes this thread.
 */
const ACK_INTERVAL_BYTES = 64 * 1024

/** The server side of a `ThreadCall`, a call from another thread of this process. */
export class ServedThreadCall extends PausableCall implements StreamCall {
  readonly metadata: Metadata
  readonly path: string
  readonly #port: ThreadCall['port']
  /** Callbacks from `write`, held back until the client acknowledges their frames. */
  readonly #awaitingAck: (() => void)[] = []
  readonly #ackIntervalBytes: number
  #bytesSinceAckRequest = 0

  constructor({ method, token, port, isEtcd = false }: ThreadCall) {
    super()
    this.metadata = Object.assign(new Metadata(), { isEtcd })
    if (token !== '') this.metadata.set('authorization', `Bearer ${token}`)
    this.path = StoreService[method].path
    this.#port = port
    // A watch waits for an acknowledgement after every frame, so that a slow client receives its changes in fewer,
    // larger frames.
    this.#ackIntervalBytes = method === 'watch' ? 0 : ACK_INTERVAL_BYTES
    this.on('error', (refusal: Refusal) => this.#finish(refusal))
    port.on('message', (message: Uint8Array | null) => {
      if (message === null) this.#awaitingAck.shift()?.()
      else this.arrived(asBuffer(message))
    })
    port.on('close', () => {
      this.endOnce()
      this.emit('cancelled')
    })
  }

  refuse(refusal: Refusal): void {
    this.emit('error', refusal)
  }

  sendMetadata(metadata: Metadata): void {
    this.#send({ headers: metadata.toHttp2Headers() as IncomingHttpHeaders })
  }

  write(frame: Buffer, written: () => void): void {
    this.#send(frame)
    this.#bytesSinceAckRequest += frame.length
    if (this.#bytesSinceAckRequest < this.#ackIntervalBytes) return nextTick(written)
    this.#bytesSinceAckRequest = 0
    this.#awaitingAck.push(written)
    this.#send(null)
  }

  end(): void {
    this.#finish(null)
  }

  #finish(ending: Refusal | null): void {
    if (!this.endOnce()) return
    this.#send({ ending })
    this.#port.close()
  }

  #send(message: NodeMessage): void {
    this.#port.postMessage(message)
  }
}
