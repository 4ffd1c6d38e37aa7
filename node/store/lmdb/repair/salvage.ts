import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { LogRecord, Decree as WireDecree } from '../../../../proto/gen/decree/v1/record.ts'
import { unshared } from '../../../../proto/wire/encode.ts'
import { isModuleKey } from '../../../../proto/wire/entries-format.ts'
import { ACCESS_KEY } from '../../../access/index.ts'
import { decodeAccepted, decodeDecree } from '../../../codec/records.ts'
import type { ChosenDecree } from '../../../core/index.ts'
import { EVENT_LOOP } from '../../../shared/event-loop.ts'
import { checksumOf, type FileTable, storedChecksum, verifyChecksum } from '../../checked/checksum.ts'
import { isReadable } from '../../checked/compare-rows.ts'
import { Manifest } from '../../checked/manifest.ts'
import { DATA_FILE } from '../../directory/directory.ts'
import { throwIfLocked } from '../../directory/lock.ts'
import { StoreError, unreadable } from '../../errors.ts'
import { decodeChunk } from '../../format/chunk.ts'
import { decodeWrite } from '../../format/log-record.ts'
import { readState, STATE_KEY, type StoreLog } from '../../format/node-state.ts'
import { decodePatch } from '../../format/patch.ts'
import { decodeEntryMetadata, type Entry, encodeEntry } from '../../format/rows.ts'
import { ACCEPTED_KEY } from '../../recent-decrees.ts'
import { type Row, runToCompletion, textOf } from '../../tables.ts'
import { DirectorySegmentFiles } from '../../wal/files.ts'
import { decodeHead, encodeHead, Framing, HEAD_BYTES, LOG_FORMAT } from '../../wal/frame.ts'
import { SegmentLogPlace } from '../../wal/segments.ts'
import { checkMetaPages } from '../pages/meta.ts'
import { PageFile } from '../pages/pages.ts'
import { checkAndLoad } from '../pages/structure.ts'
import { LatestVersions } from './latest-versions.ts'
import { recoverManifest } from './recover-manifest.ts'

const NOTHING = new Uint8Array()
const CHUNK_BYTES = 256 * 1024
const OUTDATED = 'The backup may lack recent writes.'
const INCONSISTENT = 'Entries and access tokens may be missing or outdated, and deleted keys may reappear.'

type Checkpoint = ReturnType<typeof readState>

/**
 * The readable entries of a stopped node's directory, which is never modified. Unlike `StateOverlay`, this class needs no
 * particular row or page to be intact. It keeps the keys and the log's writes in memory, but not the stored values.
 */
export class Salvage {
  /** The reasons why the entries may differ from what the cluster has acknowledged, as sentences. */
  readonly warnings = new Set<string>()
  readonly head = {
    cluster: '',
    slot: 0,
    revision: 0,
    timeMs: 0,
    expires: false,
    tokens: false,
    tracked: false,
    modules: false,
  }
  readonly #latest: LatestVersions
  readonly #directory: string
  readonly #descriptor: number
  readonly #pages: PageFile

  /** Throws if the directory is in use, has a newer format, or contains nothing readable. */
  static async open(directory: string): Promise<Salvage> {
    await throwIfLocked(directory)
    const descriptor = openSync(join(directory, DATA_FILE), 'r')
    try {
      return new Salvage(directory, descriptor)
    } catch (thrown) {
      closeSync(descriptor)
      throw thrown
    }
  }

  private constructor(directory: string, descriptor: number) {
    this.#directory = directory
    this.#descriptor = descriptor
    const pages = new PageFile(descriptor)
    const hasTables = !pages.rows('state').next().done || !pages.rows('entries').next().done
    this.#pages = hasTables ? pages : pages.previous()
    const fault = checkMetaPages(descriptor) ?? (hasTables ? null : 'has a damaged list of tables')
    const checkpoint = readState({ get: (table, key) => this.#get(table, key) }, directory)
    if (checkpoint.log === null) this.warnings.add(`The record of the node’s own state is damaged. ${OUTDATED}`)
    const { manifest, isWhole } = this.#loadManifest()
    this.#latest = new LatestVersions(manifest.of('entries'))
    this.#replay(this.#scanPages(checkpoint, fault, manifest, isWhole), manifest)
    if (this.head.slot === 0) throw new StoreError('corrupt', 'it contains no readable data')
  }

  /** Like `StoreSnapshot.entries`. */
  *entries(onDamaged: (key: string) => void): Iterable<readonly Row[]> {
    const rows: Row[] = []
    let bytes = 0
    for (const [name, source] of this.#latest.inKeyOrder()) {
      const key = Buffer.from(name)
      const value = typeof source === 'number' ? this.#readEntry(source, key) : source
      if (value instanceof Uint8Array) {
        rows.push({ key, value })
        bytes += key.length + value.length
      } else if (value !== 'deleted') onDamaged(name)
      if (bytes < CHUNK_BYTES) continue
      yield rows.splice(0)
      bytes = 0
    }
    yield rows
  }

  close(): void {
    closeSync(this.#descriptor)
  }

  #readEntry(position: number, key: Uint8Array): Uint8Array | null {
    return verifyChecksum('entries', key, this.#pages.rowAt(position)?.value ?? NOTHING)
  }

  #get(table: FileTable, key: Uint8Array): Uint8Array | undefined {
    const row = [...this.#pages.rows(table)].find((each) => Buffer.compare(each.key, key) === 0)
    return verifyChecksum(table, key, row?.value ?? NOTHING) ?? undefined
  }

  /** Returns what remains of the manifest, and whether it is known to list every entry. */
  #loadManifest(): { readonly manifest: Manifest; readonly isWhole: boolean } {
    const pages = this.#pages
    try {
      const checked = runToCompletion(checkAndLoad(pages))
      const { manifest, isNew } = runToCompletion(recoverManifest(this.#directory, pages, checked))
      return {
        manifest,
        isWhole: !isNew || (manifest.counts.state > 0 && checked.fault === null),
      }
    } catch {
      // Without the summary, the entries can still confirm the manifest.
      const manifest = runToCompletion(Manifest.load(pages.rows('manifest')))
      runToCompletion(manifest.of('entries').dropOverlaps())
      let count = 0
      for (const { key, value } of pages.rows('entries')) {
        if (manifest.get('entries', key) !== storedChecksum(value)) return { manifest, isWhole: false }
        count += 1
      }
      return { manifest, isWhole: count > 0 && count === manifest.counts.entries && !this.#get('state', STATE_KEY) }
    }
  }

  /** Collects entries from all pages, including free ones. Returns `current`, or if it is lost, its latest copy. */
  #scanPages(current: Checkpoint, fault: string | null, manifest: Manifest, isWhole: boolean): Checkpoint {
    if (!isWhole) this.warnings.add(`The data file's list of keys is damaged. ${INCONSISTENT}`)
    if (fault !== null) this.warnings.add(`The data file ${fault}. ${OUTDATED}`)
    // After such a fault, the manifest may be one commit old, and may not list the latest rows.
    const listedThrough =
      fault !== null && current.log !== null ? current.state.marks.applied : Number.POSITIVE_INFINITY
    let newest = current
    for (const rows of this.#pages.allRows()) {
      for (const { key, value, position } of rows) {
        if (current.log === null && STATE_KEY.equals(key)) {
          const copy = readState({ get: () => verifyChecksum('state', key, value) ?? undefined }, this.#directory)
          if ((copy.log?.position.sequence ?? -1) > (newest.log?.position.sequence ?? -1)) newest = copy
        }
        const row = verifyChecksum('entries', key, value) ?? verifyChecksum('deletedEntries', key, value)
        if (row === null || !isReadable('entries', row)) continue
        const entry = decodeEntryMetadata(row)
        const listed = manifest.get('entries', key) ?? manifest.get('deletedEntries', key)
        const isCurrent = listed === undefined ? !isWhole : listed === storedChecksum(value)
        if (isCurrent || entry.slot > listedThrough) this.#merge(textOf(key), entry, position)
      }
    }
    return newest
  }

  #replay({ state, accepted: mark, log }: Checkpoint, manifest: Manifest): void {
    let { config, marks } = state
    let isCopying = state.sync !== null
    // The stored decree belongs to `mark` only if both rows are current.
    const stored = this.#get('state', STATE_KEY) && this.#get('journal', ACCEPTED_KEY)
    const isListed = stored && manifest.get('journal', ACCEPTED_KEY) === checksumOf('journal', ACCEPTED_KEY, stored)
    let accepted =
      mark && stored && isListed
        ? decodeAccepted(mark, decodeDecree(WireDecree.decode(stored), 'accepted decree'))
        : null
    if (accepted === null && (mark?.slot ?? 0) > marks.complete)
      this.warnings.add(`An accepted decree is unreadable. ${OUTDATED}`)
    const apply = ({ slot, decree }: ChosenDecree): void => {
      const patch = decodePatch(decree.body)
      for (const [key, entry] of patch.entries) this.#merge(key, { ...entry, slot })
      this.#advance(slot, patch)
      config = decree.header.next ?? decree.header.config
    }
    this.#advance(marks.applied, state)
    for (const record of this.#readLog(log)) {
      for (const each of LogRecord.decode(record).writes) {
        const vote = each.write?.$case === 'merge' || each.write?.$case === 'accepted' ? each.write.value : null
        // Skip a reference to a decree that is lost. That loss has already caused a warning.
        if (vote !== null && vote.decree === undefined && vote.slot !== accepted?.slot) continue
        const write = decodeWrite(each, accepted)
        if (write.type === 'accepted') accepted = write
        else if (write.type === 'merge') apply(write)
        else if (write.type === 'marks') marks = write
        else if (write.type === 'chunk') {
          for (const [key, entry] of decodeChunk(write.chunk).entries) this.#merge(key, entry)
          isCopying = true
        }
      }
    }
    // A single node acknowledges a decree once it has accepted it, and logs the merge only later.
    if (accepted?.decree.header.config.members.length === 1 && accepted.slot > marks.complete) apply(accepted)
    if ((config?.members.length ?? 0) > 1) this.warnings.add(`Other members may have newer data. ${OUTDATED}`)
    if (isCopying || marks.complete < marks.applied) this.warnings.add(`The node was catching up. ${INCONSISTENT}`)
    this.head.cluster = config?.cluster ?? ''
  }

  /** Yields the log's records up to the first damaged one. Starts at the oldest segment if `start` is lost. */
  *#readLog(start: StoreLog | null): Iterable<Uint8Array> {
    try {
      const files = new DirectorySegmentFiles(this.#directory, () => undefined)
      const read = files.read.bind(files)
      const segment = files.list()[0] ?? 1
      const storeId = start?.storeId ?? decodeHead(read(segment))?.storeId ?? NOTHING
      let position = start?.position
      if (position === undefined || position.segment < segment) {
        if (start !== null) this.warnings.add(`The beginning of the write-ahead log is missing. ${INCONSISTENT}`)
        const first = new Framing(storeId, segment).decode(read(segment), HEAD_BYTES)
        position = { segment, offset: HEAD_BYTES, sequence: (first?.frame.sequence ?? 1) - 1 }
      }
      // Frames have their own checksums, so they are usable even if their segment is truncated or has no header.
      files.read = (number) => {
        const bytes = read(number)
        if (bytes.length >= (decodeHead(bytes)?.bytes ?? Number.POSITIVE_INFINITY)) return bytes
        this.warnings.add(`Segment ${number} of the write-ahead log is damaged. ${OUTDATED}`)
        return Buffer.concat([
          encodeHead({ format: LOG_FORMAT, storeId, segment: number, bytes: 0 }),
          bytes.subarray(HEAD_BYTES),
        ])
      }
      yield* new SegmentLogPlace(files, EVENT_LOOP.soon).read(storeId, position).records()
    } catch (thrown) {
      const error = unreadable('the write-ahead log', thrown)
      if (error.code === 'newer_format') throw error
      this.warnings.add(`${error.message} ${OUTDATED}`)
    }
  }

  #merge(key: string, entry: Entry, position?: number): void {
    const { slot, revision, value, expiresMs, created, owner } = entry
    const source = value === null ? 'deleted' : (position ?? unshared(encodeEntry(entry)))
    if (!this.#latest.offer(Buffer.from(key), slot, source)) return
    this.#advance(slot, { revision, timeMs: 0 })
    this.head.expires ||= expiresMs !== undefined
    this.head.tracked ||= created !== undefined || owner !== undefined
    this.head.tokens ||= key === ACCESS_KEY
    this.head.modules ||= isModuleKey(key)
  }

  #advance(slot: number, { revision, timeMs }: { readonly revision: number; readonly timeMs: number }): void {
    this.head.slot = Math.max(this.head.slot, slot)
    this.head.revision = Math.max(this.head.revision, revision)
    this.head.timeMs = Math.max(this.head.timeMs, timeMs)
  }
}
