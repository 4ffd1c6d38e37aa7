import { unshared } from '../../proto/wire/encode.ts'

/** Pass-through serializers for gRPC methods whose handlers decode requests themselves. */
export const RAW_REQUESTS = {
  requestSerialize: (frame: Buffer) => frame,
  requestDeserialize: (frame: Buffer) => frame,
} as const

/** Pass-through serializers for gRPC methods whose handlers encode responses themselves. */
export const RAW_RESPONSES = {
  responseSerialize: (frame: Buffer) => frame,
  responseDeserialize: (frame: Buffer) => frame,
} as const

/**
 * Writes one frame, and calls `written` once flow control has accepted the frame. The implementation and the `written`
 * callback must not throw.
 */
export type WriteFrame = (frame: Buffer, written: () => void) => void

/**
 * Batches encoded messages ("parts"), in order, into frames of at most `frameBytesMax` bytes. An oversized part is sent
 * alone.
 *
 * A frame is a protobuf message with a repeated field. Each part must be encoded as one element of that field,
 * including its tag, so that a frame can be built by concatenating parts.
 *
 * By default, at most two frames are in flight, because gRPC limits its buffers by frame count rather than by size. The
 * remaining parts wait in this queue. The queue is unbounded, so the caller must check `bytes` before adding a part.
 */
export class FrameQueue {
  readonly #frameBytesMax: number
  readonly #write: WriteFrame
  readonly #writingMax: number
  #parts: Uint8Array[] = []
  #waitingBytes = 0
  #writingBytes = 0
  #writingFrames = 0

  /** `writingMax` is the maximum number of frames in flight. */
  constructor(frameBytesMax: number, write: WriteFrame, writingMax = FRAMES_WRITING_MAX) {
    this.#writingMax = writingMax
    this.#frameBytesMax = frameBytesMax
    this.#write = write
  }

  /** The total size of the parts that are queued or being written. */
  get bytes(): number {
    return this.#waitingBytes + this.#writingBytes
  }

  add(part: Uint8Array): void {
    // A part may be a view into a larger buffer. If the part has to wait, queue a copy so that the buffer can be freed.
    this.#parts.push(this.#writingFrames < this.#writingMax ? part : unshared(part))
    this.#waitingBytes += part.length
  }

  /** Sends as many queued parts as flow control allows. The rest are sent automatically later. */
  flush(): void {
    while (this.#parts.length > 0 && this.#writingFrames < this.#writingMax) {
      const frame = this.#nextFrame()
      // A frame becomes empty if it is transferred to another thread.
      const { length } = frame
      this.#waitingBytes -= length
      this.#writingBytes += length
      this.#writingFrames += 1
      this.#write(frame, () => {
        this.#writingBytes -= length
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
    // Avoid copying if the frame has only one part and that part spans its entire `ArrayBuffer`. This is typical of
    // large messages.
    const isWhole = first?.length === bytes && first.buffer.byteLength === bytes
    return isWhole ? Buffer.from(first.buffer) : Buffer.concat(parts, bytes)
  }
}

/** Allow two frames in flight, so that the next frame is ready as soon as the first has been sent. */
const FRAMES_WRITING_MAX = 2
