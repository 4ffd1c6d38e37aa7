import type { Core, NodeId } from '../core/index.ts'
import type { FileBody } from '../peer/index.ts'
import type { Log } from './event-log.ts'
import { patienceTicksOf } from './file-receiver.ts'
import type { EngineOptions, FileHost } from './host.ts'

type FileRequest = Extract<FileBody, { type: 'fileRequest' }>

/**
 * The file is released if the new node has sent no request for this multiple of its own patience. A new node also stops
 * requesting parts while its disk is busy.
 */
const IDLE_FACTOR = 4
const PART_BYTES_MAX = 2 ** 20
const NOTHING = new Uint8Array()

interface Transfer {
  readonly to: NodeId
  readonly id: number
  /** Identifies the file's contents, so that a receiver never combines the parts of two files. */
  readonly tag: string
  /** Null until a checkpoint has finished. */
  file: Awaited<ReturnType<FileHost['offer']>>
  /** The offsets of the parts that wait to be sent. They are sent in order, which the receiver's probes rely on. */
  readonly queued: Set<number>
  sending: Promise<void>
  requestedAt: number
  /** The free disk space when the transfer began. */
  readonly freeBytes: number
}

interface Host {
  readonly files: FileHost
  send(to: NodeId, body: FileBody): void
  uuid(): string
  freeBytes(): number
}

/** Sends this node's files to a joining node, as one long file, in the parts that it requests. See `FileReceiver`. */
export class FileSource {
  readonly #log: Log
  readonly #host: Host
  readonly #idleTicksMax: number
  #transfer: Transfer | null = null

  constructor(options: Pick<EngineOptions, 'log' | 'core'>, host: Host) {
    this.#log = options.log
    this.#idleTicksMax = IDLE_FACTOR * patienceTicksOf(options)
    this.#host = host
  }

  receive(from: NodeId, request: FileRequest, state: Core['state']): void {
    // This node may not have heard of the join yet. The request is repeated.
    if (state.config.change?.add?.id !== from) return
    const { id, tag, offset } = request
    const isKnown = this.#transfer?.to === from && this.#transfer.id === id
    const isCurrent = state.sync === null && state.syncMark === null && state.marks.complete > 0
    if (!isKnown && tag === '' && isCurrent && request.takesSorted) this.#begin(from, id)
    const transfer = this.#transfer
    if (transfer?.to !== from || transfer.id !== id || (tag !== '' && tag !== transfer.tag))
      return this.#host.send(from, { type: 'fileDeclined', id })
    transfer.requestedAt = state.tick
    const { file, queued } = transfer
    if (file === null || tag === '') return this.#send(transfer, 0, NOTHING)
    if (offset >= file.bytes) return this.stop()
    if (queued.has(offset)) return
    queued.add(offset)
    const length = Math.min(request.length, PART_BYTES_MAX, file.bytes - offset)
    const sendPart = async (): Promise<void> => {
      if (transfer === this.#transfer) this.#send(transfer, offset, await file.read(offset, length))
      queued.delete(offset)
    }
    transfer.sending = transfer.sending
      .then(() => this.#host.files.paced(sendPart))
      .catch((error: unknown) => this.#abandon(transfer, error))
  }

  #begin(to: NodeId, id: number): void {
    this.stop()
    const tag = this.#host.uuid()
    const freeBytes = this.#host.freeBytes()
    const sending = Promise.resolve()
    const transfer: Transfer = { to, id, tag, file: null, queued: new Set(), sending, requestedAt: 0, freeBytes }
    this.#transfer = transfer
    this.#host.files
      .offer()
      .then((file) => {
        if (transfer !== this.#transfer) return file?.release()
        if (file === null) return this.#abandon(transfer)
        transfer.file = file
        this.#log.info({ to, bytes: file.bytes }, 'sending the data files to a new node')
        this.#send(transfer, 0, NOTHING)
      })
      .catch((error: unknown) => this.#abandon(transfer, error))
  }

  #send(transfer: Transfer, offset: number, chunk: Uint8Array): void {
    if (transfer !== this.#transfer) return
    const { to, id, tag, file } = transfer
    this.#host.send(to, {
      type: 'filePart',
      id,
      tag,
      offset,
      fileBytes: file?.bytes ?? 0,
      keys: file?.keys ?? 0,
      chunk,
    })
  }

  #abandon(transfer: Transfer, err?: unknown): void {
    if (transfer !== this.#transfer) return
    if (err !== undefined) this.#log.warn({ err }, 'stopped sending the data files to a new node')
    this.#host.send(transfer.to, { type: 'fileDeclined', id: transfer.id })
    this.stop()
  }

  tick(tick: number): void {
    const transfer = this.#transfer
    if (transfer === null) return
    // The offered files stay on the disk even after they have been merged.
    if (this.#host.freeBytes() < transfer.freeBytes / 2) this.#abandon(transfer, new Error('the disk is filling up'))
    else if (tick - transfer.requestedAt > this.#idleTicksMax) this.stop()
  }

  stop(): void {
    this.#transfer?.file?.release().catch((err: unknown) => this.#log.warn({ err }, 'closing a file failed'))
    this.#transfer = null
  }
}
