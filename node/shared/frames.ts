import { unshared } from '../../proto/wire/encode.ts'

/** For gRPC methods whose handlers receive encoded requests. */
export const RAW_REQUESTS = {
  requestSerialize: (frame: Buffer) => frame,
  requestDeserialize: (frame: Buffer) => frame,
} as const

/** For gRPC methods whose handlers encode the responses. */
export const RAW_RESPONSES = {
  responseSerialize: (frame: Buffer) => frame,
  responseDeserialize: (frame: Buffer) => frame,
} as const

/**
 * Writes one frame and calls `written` once the receiver's flow control has accepted it. Neither function may throw.
 */
export type WriteFrame = (frame: Buffer, written: () => void) => void

/**
 * Combines encoded parts, in order, into frames of at most `frameBytesMax` bytes. A larger part gets a separate frame.
 * At most two frames are being written at a time. The other parts wait in this queue, because gRPC's own buffers are
 * bounded by frame count, not by bytes. The queue itself is unbounded: its owner checks `bytes` before adding a part.
 *
 * Each part is an encoded frame message with one element in its repeated field. The concatenation of such encodings is
 * a valid frame message.
 */
export class FrameQueue {
  readonly #frameBytesMax: number
  readonly #write: WriteFrame
  readonly #writingMax: number
  #parts: Uint8Array[] = []
  #waitingBytes = 0
  #writingBytes = 0
  #writingFrames = 0

  /** `writingMax` is the maximum number of frames that are being written concurrently. */
  constructor(frameBytesMax: number, write: WriteFrame, writingMax = FRAMES_WRITING_MAX) {
    this.#writingMax = writingMax
    this.#frameBytesMax = frameBytesMax
    this.#write = write
  }

  /** Total size of the parts that were added and are not yet written. */
  get bytes(): number {
    return this.#waitingBytes + this.#writingBytes
  }

  add(part: Uint8Array): void {
    // A part that has to wait must not keep a shared buffer alive.
    this.#parts.push(this.#writingFrames < this.#writingMax ? part : unshared(part))
    this.#waitingBytes += part.length
  }

  /** Writes waiting parts as far as flow control allows. The remaining parts are written automatically later. */
  flush(): void {
    while (this.#parts.length > 0 && this.#writingFrames < this.#writingMax) {
      const frame = this.#nextFrame()
      this.#waitingBytes -= frame.length
      this.#writingBytes += frame.length
      this.#writingFrames += 1
      this.#write(frame, () => {
        this.#writingBytes -= frame.length
        this.#writingFrames -= 1
        this.flush()
      })
    }
  }

  /** Removes and returns, in order, the parts that are not yet being written. */
  takeWaiting(): readonly Uint8Array[] {
    const parts = this.#parts
    this.#parts = []
    this.#waitingBytes = 0
    return parts
  }

  #nextFrame(): Buffer {
    let bytes = 0
    let count = 0
    for (const part of this.#parts) {
      if (count > 0 && bytes + part.length > this.#frameBytesMax) break
      bytes += part.length
      count += 1
    }
    const parts = this.#parts.splice(0, count)
    const [first] = parts
    // A large message has a dedicated buffer, so it need not be copied.
    const isWhole = first?.length === bytes && first.buffer.byteLength === bytes
    return isWhole ? Buffer.from(first.buffer) : Buffer.concat(parts, bytes)
  }
}

/** Two, so that the next frame is ready when the first one has been sent. */
const FRAMES_WRITING_MAX = 2
