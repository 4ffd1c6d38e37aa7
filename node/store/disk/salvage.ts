import { isDeepStrictEqual } from 'node:util'
import { LogRecord, Decree as WireDecree } from '../../../proto/gen/decree/v1/record.ts'
import { unshared } from '../../../proto/wire/encode.ts'
import { isModuleKey } from '../../../proto/wire/entries-format.ts'
import { ACCESS_KEY } from '../../access/index.ts'
import { decodeAccepted, decodeDecree } from '../../codec/records.ts'
import type { ChosenDecree } from '../../core/index.ts'
import { EVENT_LOOP } from '../../shared/event-loop.ts'
import { type Keyed, mergeScans } from '../../shared/merge-scans.ts'
import { SortedKeys } from '../../shared/sorted-keys.ts'
import { throwIfLocked } from '../directory/lock.ts'
import { StoreError, unreadable } from '../errors.ts'
import { decodeChunk } from '../format/chunk.ts'
import { decodeWrite } from '../format/log-record.ts'
import { readState, type StoreLog } from '../format/node-state.ts'
import { decodePatch } from '../format/patch.ts'
import { decodeEntryMetadata, type Entry, encodeEntry, isDeadRow, slotOf } from '../format/rows.ts'
import type { Row } from '../tables.ts'
import { DirectorySegmentFiles } from '../wal/files.ts'
import { decodeHead, encodeHead, Framing, HEAD_BYTES, LOG_FORMAT } from '../wal/frame.ts'
import { SegmentLogPlace } from '../wal/segments.ts'
import { INCONSISTENT, OUTDATED, type SalvagedTables, salvageTables } from './salvaged-tables.ts'

const NOTHING = new Uint8Array()
const CHUNK_BYTES = 256 * 1024

type Checkpoint = ReturnType<typeof readState>

/**
 * The readable entries of a stopped node's directory, which is never modified. Unlike `StateOverlay`, this class needs no
 * particular row or file to be intact. It keeps only the log's writes in memory.
 */
export class Salvage {
  /**
   * The reasons why the entries may differ from what the cluster has acknowledged, as sentences. Like `head`, they are
   * complete after one pass over the entries.
   */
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
  readonly #directory: string
  readonly #tables: SalvagedTables
  /** The latest row of each key in the log. */
  readonly #logged = new Map<string, Uint8Array>()
  #hadTokens = false

  /** Throws if the directory is in use, has a newer format, or contains nothing readable. */
  static async open(directory: string): Promise<Salvage> {
    await throwIfLocked(directory)
    const salvage = new Salvage(directory)
    try {
      const checkpoint = readState({ get: () => salvage.#tables.state }, directory)
      if (checkpoint.log === null) salvage.warnings.add(`The record of the node’s own state is damaged. ${OUTDATED}`)
      salvage.#replay(checkpoint)
      const [first] = salvage.head.slot === 0 ? salvage.#tables.entries() : [true]
      if (first === undefined) throw new StoreError('corrupt', 'it contains no readable data')
      return salvage
    } catch (thrown) {
      salvage.close()
      throw thrown
    }
  }

  private constructor(directory: string) {
    this.#directory = directory
    this.#tables = salvageTables(directory, this.warnings)
  }

  /** Like `StoreSnapshot.entries`. */
  *entries(onDamaged: (key: string) => void): Iterable<readonly Row[]> {
    const logged = new SortedKeys([...this.#logged.keys()]).toArray().map((key): Keyed<null> => [key, null])
    const rows: Row[] = []
    let bytes = 0
    for (const [name, stored] of mergeScans([this.#tables.entries(), logged])) {
      const written = this.#logged.get(name)
      const value = written !== undefined && (stored === null || slotOf(stored) < slotOf(written)) ? written : stored
      if (value === null) onDamaged(name)
      if (value === null || isDeadRow('entries', value)) continue
      this.#note(name, decodeEntryMetadata(value))
      rows.push({ key: Buffer.from(name), value })
      bytes += name.length + value.length
      if (bytes < CHUNK_BYTES) continue
      yield rows.splice(0)
      bytes = 0
    }
    // The tokens' entry is never deleted, so it was in an unreadable range.
    if ((this.#hadTokens || this.#tables.mayHaveHadTokens()) && !this.head.tokens) onDamaged(ACCESS_KEY)
    yield rows
  }

  close(): void {
    this.#tables.close()
  }

  #replay({ state, accepted: mark, log }: Checkpoint): void {
    let { config, marks } = state
    let isCopying = state.sync !== null
    const stored = this.#tables.accepted
    const isNeeded = mark !== undefined && mark.slot > marks.complete
    const found = stored ? WireDecree.decode(stored) : isNeeded && this.#findInLog(mark, log)
    let accepted = mark && found ? decodeAccepted(mark, decodeDecree(found, 'accepted decree')) : null
    this.#hadTokens = state.features.has('tokens')
    if (accepted === null && isNeeded) this.warnings.add(`An accepted decree is unreadable. ${OUTDATED}`)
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

  /** The log usually still has the accepted decree, before the position of the checkpoint. */
  #findInLog({ slot, origin }: NonNullable<Checkpoint['accepted']>, log: StoreLog | null): WireDecree | undefined {
    const beginning = log && { ...log, position: { ...log.position, segment: 0 } }
    // Damage before the checkpoint is harmless otherwise, so it needs no warning.
    for (const record of this.#readLog(beginning, new Set()))
      for (const { write } of LogRecord.decode(record).writes)
        if (write?.$case === 'accepted' && write.value.slot === slot && isDeepStrictEqual(write.value.origin, origin))
          return write.value.decree
    return undefined
  }

  /** Yields the log's records up to the first damaged one. Starts at the oldest segment if `start` is lost. */
  *#readLog(start: StoreLog | null, warnings = this.warnings): Iterable<Uint8Array> {
    try {
      const files = new DirectorySegmentFiles(this.#directory, () => undefined)
      const read = files.read.bind(files)
      const segment = files.list()[0] ?? 1
      const storeId = start?.storeId ?? decodeHead(read(segment))?.storeId ?? NOTHING
      let position = start?.position
      if (position === undefined || position.segment < segment) {
        if (start !== null) warnings.add(`The beginning of the write-ahead log is missing. ${INCONSISTENT}`)
        const first = new Framing(storeId, segment).decode(read(segment), HEAD_BYTES)
        position = { segment, offset: HEAD_BYTES, sequence: (first?.frame.sequence ?? 1) - 1 }
      }
      // Frames have their own checksums, so they are usable even if their segment is truncated or has no header.
      files.read = (number) => {
        const bytes = read(number)
        if (bytes.length >= (decodeHead(bytes)?.bytes ?? Number.POSITIVE_INFINITY)) return bytes
        warnings.add(`Segment ${number} of the write-ahead log is damaged. ${OUTDATED}`)
        return Buffer.concat([
          encodeHead({ format: LOG_FORMAT, storeId, segment: number, bytes: 0 }),
          bytes.subarray(HEAD_BYTES),
        ])
      }
      yield* new SegmentLogPlace(files, EVENT_LOOP.soon).read(storeId, position).records()
    } catch (thrown) {
      const error = unreadable('the write-ahead log', thrown)
      if (error.code === 'newer_format') throw error
      warnings.add(`${error.message} ${OUTDATED}`)
    }
  }

  #merge(key: string, entry: Entry): void {
    const earlier = this.#logged.get(key)
    if (earlier === undefined || slotOf(earlier) < entry.slot) this.#logged.set(key, unshared(encodeEntry(entry)))
  }

  #note(key: string, { slot, revision, expiresMs, created, owner }: Entry): void {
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
