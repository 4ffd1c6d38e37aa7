import { reasonOf } from '../../proto/util/reason.ts'
import { type Core, DEFAULT_OPTIONS, isMemberOf, type NodeId } from '../core/index.ts'
import type { FileBody } from '../peer/index.ts'
import type { ReceivedFile } from '../store/index.ts'
import type { EngineOptions, FileHost } from './host.ts'

type State = Core['state']
type FilePart = Extract<FileBody, { type: 'filePart' }>
type Options = Pick<EngineOptions, 'id' | 'log' | 'core' | 'seed' | 'receivesFile'>

/** The number of parts that may be requested but not yet written. It hides the round trips of a distant link. */
const WINDOW_PARTS = 32
/** A source that is silent for this many election timeouts is presumed dead. */
const SILENT_TIMEOUTS_MAX = 3
/** A source that has responded gets at least 3 s, because its disk may stall, and the next source starts over. */
const PATIENCE_TICKS_MIN = 300
/** A source may take this many election timeouts to write its checkpoint, which is 45 s by default. */
const PREPARING_TIMEOUTS_MAX = 150

/** How long a receiver waits for the next part on a fast link. It sends two probes in that time. */
export function patienceTicksOf({ core }: Pick<Options, 'core'>): number {
  return Math.max(PATIENCE_TICKS_MIN, SILENT_TIMEOUTS_MAX * (core?.suspectTicksMax ?? DEFAULT_OPTIONS.suspectTicksMax))
}

/** The attempt to get the file from one member. */
interface Attempt {
  readonly source: NodeId
  readonly id: number
  hasResponded: boolean
  silentTicks: number
  /** The longest wait for a part so far. */
  slowestTicks: number
  ticks: number
  /** Null until the source has offered its file. */
  download: Download | null
}

interface Download extends Pick<FilePart, 'tag' | 'fileBytes' | 'keys'> {
  readonly creating: Promise<ReceivedFile>
  /** The offsets of the parts that have not arrived, each with the number of probes that preceded its request. */
  readonly awaited: Map<number, number>
  probes: number
  nextOffset: number
  writtenBytes: number
  /** Set once all parts are written. */
  complete: ReceivedFile | null
}

/**
 * Fetches another member's files, as one long file, for a joining node that has no data yet. It asks the members in turn, and becomes
 * inactive if none of them supplies a sound file. The node then catches up by rows.
 *
 * Silence does not distinguish a lost part from a slow link, so the receiver sends probes: requests for zero bytes, whose
 * offset is a serial number. The source responds in order, so a part is lost if a later probe overtakes it.
 *
 * The file replaces all of the node's rows. While this object is active, the node must therefore neither vote nor merge.
 */
export class FileReceiver {
  readonly #options: Options
  readonly #files: FileHost
  readonly #send: (to: NodeId, body: FileBody) => void
  readonly #timeoutTicks: number
  /** The members that have not been asked yet. Null until the first attempt. */
  #sources: NodeId[] | null
  #attempt: Attempt | null = null

  constructor(options: Options, state: State, files: FileHost, send: (to: NodeId, body: FileBody) => void) {
    this.#options = options
    this.#files = files
    this.#send = send
    this.#timeoutTicks = options.core?.suspectTicksMax ?? DEFAULT_OPTIONS.suspectTicksMax
    this.#sources = options.receivesFile === true && files.mayReceive() && isLearner(state) ? null : []
  }

  get isActive(): boolean {
    return this.#sources === null || this.#attempt !== null
  }

  /** The number of keys that corresponds to the progress so far, which is half transfer and half verification. */
  get keys(): number {
    const { keys = 0, writtenBytes = 0, fileBytes = 1, complete } = this.#attempt?.download ?? {}
    return Math.floor((keys * (writtenBytes / fileBytes + (complete?.verified ?? 0))) / 2)
  }

  tick(state: State): void {
    if (!this.isActive) return
    if (!isLearner(state)) return this.stop()
    if (this.#sources === null && (state.leader !== null || state.tick > this.#timeoutTicks)) {
      this.#sources = sourcesOf(state)
      this.#askNext()
    }
    const attempt = this.#attempt
    if (attempt === null || attempt.download?.awaited.size === 0) return
    const { download, hasResponded, slowestTicks } = attempt
    const timeout = this.#timeoutTicks
    const ticks = ++attempt.ticks
    const silentTicks = ++attempt.silentTicks
    const patienceTicks = patienceTicksOf(this.#options)
    if (silentTicks >= (hasResponded ? patienceTicks + 2 * slowestTicks : SILENT_TIMEOUTS_MAX * timeout))
      return this.#giveUp(attempt, 'it does not respond')
    if (download === null && ticks >= timeout * PREPARING_TIMEOUTS_MAX) return this.#askNext()
    if (download === null && ticks % Math.ceil(timeout / 3) === 0) this.#request(attempt, 0)
    if (download !== null && ticks % Math.ceil(patienceTicks / 2) === 0) this.#request(attempt, ++download.probes, 0)
  }

  receive(from: NodeId, body: Exclude<FileBody, { type: 'fileRequest' }>): void {
    const attempt = this.#attempt
    if (attempt?.source !== from || attempt.id !== body.id || attempt.download?.complete != null) return
    if (body.type === 'fileDeclined') return this.#giveUp(attempt, 'it has stopped sending')
    attempt.hasResponded = true
    const { download } = attempt
    if (download === null) attempt.silentTicks = 0
    // The size is 0 while the source writes a checkpoint.
    if (download === null && body.fileBytes > 0) this.#begin(attempt, body)
    if (download?.tag !== body.tag) return
    if (body.chunk.length === 0) {
      for (const [offset, probes] of download.awaited)
        if (probes < body.offset) this.#requestPart(attempt, download, offset)
      return
    }
    if (!download.awaited.delete(body.offset)) return
    attempt.slowestTicks = Math.max(attempt.slowestTicks, attempt.silentTicks)
    attempt.silentTicks = 0
    this.#write(attempt, download, body).catch((error: unknown) => this.#giveUp(attempt, reasonOf(error)))
  }

  #begin(attempt: Attempt, { tag, fileBytes, keys }: FilePart): void {
    this.#options.log.info({ from: attempt.source, bytes: fileBytes }, 'copying the data files of another member')
    const creating = this.#files.receive(fileBytes)
    const progress = { awaited: new Map<number, number>(), probes: 0, nextOffset: 0, writtenBytes: 0, complete: null }
    const download = { tag, fileBytes, keys, creating, ...progress }
    attempt.download = download
    creating.catch((error: unknown) => this.#giveUp(attempt, reasonOf(error)))
    for (let count = 0; count < WINDOW_PARTS; count += 1) this.#requestNext(attempt, download)
  }

  async #write(attempt: Attempt, download: Download, { offset, chunk }: FilePart): Promise<void> {
    const { fileBytes } = download
    if (chunk.length !== Math.min(this.#files.partBytes, fileBytes - offset)) throw new Error('its file has shrunk')
    const file = await download.creating
    await file.write(offset, chunk)
    if (attempt !== this.#attempt) return
    download.writtenBytes += chunk.length
    if (download.writtenBytes < fileBytes) return this.#requestNext(attempt, download)
    download.complete = file
    // A request beyond the end lets the source release its file.
    this.#request(attempt, fileBytes)
    await this.#files.install(file)
  }

  #requestNext(attempt: Attempt, download: Download): void {
    if (download.nextOffset >= download.fileBytes) return
    this.#requestPart(attempt, download, download.nextOffset)
    download.nextOffset += this.#files.partBytes
  }

  #requestPart(attempt: Attempt, { awaited, probes }: Download, offset: number): void {
    awaited.set(offset, probes)
    this.#request(attempt, offset)
  }

  #request({ source, id, download }: Attempt, offset: number, length = this.#files.partBytes): void {
    this.#send(source, { type: 'fileRequest', id, tag: download?.tag ?? '', offset, length, takesSorted: true })
  }

  #giveUp(attempt: Attempt, why: string): void {
    if (attempt !== this.#attempt) return
    if (attempt.download !== null)
      this.#options.log.warn({ from: attempt.source, why }, 'could not copy the data files of another member')
    this.#askNext()
  }

  #askNext(): void {
    this.#endAttempt()
    const source = this.#sources?.shift()
    if (source === undefined) return
    const id = (this.#options.seed % 2 ** 31) * 2 ** 8 + (this.#sources?.length ?? 0)
    this.#attempt = { source, id, hasResponded: false, silentTicks: 0, slowestTicks: 0, ticks: 0, download: null }
    this.#request(this.#attempt, 0)
  }

  #endAttempt(): void {
    const attempt = this.#attempt
    this.#attempt = null
    if (attempt?.download == null) return
    this.#request(attempt, attempt.download.fileBytes)
    this.#files.discard().catch((err: unknown) => this.#options.log.warn({ err }, 'deleting a received file failed'))
  }

  stop(): void {
    this.#sources = []
    this.#endAttempt()
  }
}

/**
 * Returns the members to ask, with the leader last. A member that is being replaced is probably down, and waiting for it
 * would delay the fallback to rows, so it is asked only if it is the only member.
 */
function sourcesOf({ config: { members, change }, leader }: State): NodeId[] {
  const ids = members.map(({ id }) => id).filter((id) => id !== change?.remove || members.length === 1)
  return ids.sort((a, b) => Number(a === leader) - Number(b === leader))
}

function isLearner({ id, config }: State): boolean {
  return config.change?.add?.id === id && !isMemberOf(config, id)
}
