import { fstatSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { join } from 'node:path'
import { loadManifest, RowVerifier } from '../../checked/loading.ts'
import { DATA_FILE, OWNER_ONLY_FILE } from '../../directory/directory.ts'
import { checkReserve, diskSpaceAt, hasSpaceFor } from '../../directory/space.ts'
import { closedError, StoreError } from '../../errors.ts'
import { PASS_TURN_MS, type Pausable, type RowChange, runInTurns, type Tables } from '../../tables.ts'
import type { OfferedFile, ReceivedFile } from '../../transfer/file-transfer.ts'
import { type DataFile, openDataFile } from '../data-file.ts'
import { META_PAGES, read } from '../pages/meta.ts'
import { PageFile } from '../pages/pages.ts'
import { checkAndLoad } from '../pages/structure.ts'
import type { CarryOver, Verified } from './carry-over.ts'
import { RECEIVED_DIRECTORY, Replacement } from './replacement.ts'

/** A received file is synced in steps of this size, because one large sync would stall all other users of the disk. */
const UNSYNCED_BYTES_MAX = 2 * 2 ** 20

/** The offer ends when the file has doubled, and has grown by this much. */
const GROWTH_BYTES_MAX = 2 ** 30

/**
 * Offers the data file as of now, without copying it. While a snapshot is open, lmdb overwrites none of its pages except
 * the meta pages, so only those are kept in memory. Free pages may change, but nothing refers to them.
 */
export function offerDataFile({ lmdb, descriptor, place }: DataFile): OfferedFile {
  const head = read(descriptor, 0, META_PAGES * lmdb.pageBytes) ?? Buffer.alloc(0)
  const snapshot = lmdb.snapshot()
  let handle: Promise<FileHandle> | undefined
  const bytes = fstatSync(descriptor).size
  let grownBytes = 0
  return {
    bytes,
    read: async (offset, length) => {
      handle ??= open(join(place, DATA_FILE), 'r')
      grownBytes = fstatSync((await handle).fd).size - bytes
      if (grownBytes > Math.max(bytes, GROWTH_BYTES_MAX)) throw new Error('the file has doubled during the transfer')
      if (grownBytes > 0) checkReserve(place, 2)
      const { buffer, bytesRead } = await (await handle).read(Buffer.allocUnsafe(length), 0, length, offset)
      if (offset < head.length) head.copy(buffer, 0, offset)
      return buffer.subarray(0, bytesRead)
    },
    release: async () => {
      snapshot.release()
      const [opened] = await Promise.allSettled([handle])
      if (opened.status === 'fulfilled') await opened.value?.close()
    },
  }
}

/** The store that receives a file. */
interface Receiver {
  readonly file: DataFile
  readonly carryOver: CarryOver
}

/** A data file that arrives from another member. */
export class ReceivedDataFile implements ReceivedFile {
  readonly #receiver: Receiver
  readonly #replacement: Replacement
  readonly #handle: FileHandle
  readonly #bytes: number
  #unsyncedBytes = 0
  #pages: PageFile | null = null
  #opening: Promise<Awaited<ReturnType<typeof openDataFile>> & { readonly verified: Verified }> | undefined
  #closing: Promise<void> | undefined
  #discarding: Promise<void> | undefined

  static async create(receiver: Receiver, bytes: number): Promise<ReceivedDataFile> {
    const home = receiver.file.place
    if (!hasSpaceFor(bytes, diskSpaceAt(home)))
      throw new StoreError('unusable', `the disk of ${home} has no space for a file of ${bytes} bytes.`)
    const replacement = Replacement.begin(home, RECEIVED_DIRECTORY)
    const handle = await open(replacement.file, 'w+', OWNER_ONLY_FILE)
    return new ReceivedDataFile(receiver, replacement, handle, bytes)
  }

  private constructor(receiver: Receiver, replacement: Replacement, handle: FileHandle, bytes: number) {
    this.#receiver = receiver
    this.#replacement = replacement
    this.#handle = handle
    this.#bytes = bytes
  }

  get verified(): number {
    return Math.min(1, (this.#pages?.readBytes ?? 0) / this.#bytes)
  }

  async write(offset: number, bytes: Uint8Array): Promise<void> {
    const { bytesWritten } = await this.#handle.write(bytes, 0, bytes.length, offset)
    if (bytesWritten < bytes.length)
      throw new StoreError('unusable', `the disk of ${this.#receiver.file.place} is full.`)
    this.#unsyncedBytes += bytesWritten
    if (this.#unsyncedBytes < UNSYNCED_BYTES_MAX) return
    this.#unsyncedBytes = 0
    await this.#handle.datasync()
  }

  async open(): Promise<Tables> {
    const verifying = Promise.all([this.#verify(), this.#replacement.finish()])
    this.#opening = verifying.then(async ([verified]) => ({
      ...(await openDataFile(this.#replacement.directory, {}, () => undefined, verified)),
      verified,
    }))
    return (await this.#opening).tables
  }

  /** lmdb trusts its pages, so the file is read without lmdb first. */
  async #verify(): Promise<Verified> {
    const place = this.#replacement.directory
    const pages = new PageFile(this.#handle.fd)
    this.#pages = pages
    const check = (): void => {
      if (this.#discarding !== undefined) throw closedError(place)
    }
    const run = <T>(work: Pausable<T>) => runInTurns(work, { turnMs: PASS_TURN_MS, check })
    const verifier = new RowVerifier()
    const { fault, blocks, entryBytes } = await run(checkAndLoad(pages, (table, row) => verifier.add(table, row)))
    if (fault !== null) throw new StoreError('corrupt', `the data file in ${place} ${fault}.`)
    const loaded = await run(loadManifest(place, (table) => pages.rows(table), blocks))
    verifier.finish(place, loaded)
    return { manifest: loaded.manifest, entryBytes }
  }

  async install(changes: readonly RowChange[]): Promise<void> {
    const opened = await this.#opening
    await new Promise<void>((resolve, reject) =>
      opened?.tables.commit(changes, (failure) => (failure === null ? resolve() : reject(failure))),
    )
    await this.#close()
    if (opened === undefined) throw closedError(this.#replacement.directory)
    const { file, carryOver } = this.#receiver
    file.isBeingReplaced = true
    this.#replacement.install()
    carryOver.trust(file.place, { ...opened.verified, entryBytes: opened.file.lmdb.entryBytes })
  }

  discard(): Promise<void> {
    this.#discarding ??= this.#close().finally(() => this.#replacement.discard())
    return this.#discarding
  }

  #close(): Promise<void> {
    this.#closing ??= Promise.allSettled([this.#opening]).then(async ([opened]) => {
      await this.#handle.close()
      if (opened.status === 'fulfilled') await opened.value?.file.close()
    })
    return this.#closing
  }
}
