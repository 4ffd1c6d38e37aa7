import { LogRecord } from '../../proto/gen/decree/v1/record.ts'
import { reasonOf } from '../../proto/util/reason.ts'
import type { TimeBudget } from '../../proto/util/time-budget.ts'
import { encoded } from '../../proto/wire/encode.ts'
import { isOfKind } from '../codec/session-name.ts'
import { assert } from '../core/assert.ts'
import type { Config, Write } from '../core/index.ts'
import { assertMarks, assertPromise, assertVote, voteOf } from '../core/invariants.ts'
import { StoreError, unreadable, WriteError } from './errors.ts'
import { type Chunk, decodeChunk } from './format/chunk.ts'
import { coveredBy, cursorOf, positionOf, rangesOf } from './format/cursor.ts'
import { decodeWrite, encodeWrite } from './format/log-record.ts'
import { type NodeState, readState, type StoreLog, stateChange } from './format/node-state.ts'
import { decodePatch, type Patch, type PatchEntry } from './format/patch.ts'
import { decodeEntryMetadata, type Entry, isLostRow, withAttributes } from './format/rows.ts'
import { newestSlotIn } from './merged/changed-keys.ts'
import { CollectedRevision } from './merged/collected-revision.ts'
import { Entries } from './merged/entries.ts'
import type { MergeObserver } from './merged/merge-observer.ts'
import { PendingPatches } from './merged/pending-patches.ts'
import { Sessions } from './merged/sessions.ts'
import { RecentDecrees } from './recent-decrees.ts'
import type { IdentityWrite, ReadView, Restored } from './store.ts'
import {
  type FrozenRows,
  type Pausable,
  pauseCounter,
  type RowChange,
  type Rows,
  type Snapshot,
  type Tables,
} from './tables.ts'
import { type MergedRows, mergedRows } from './transfer/merged-rows.ts'

type ChunkWrite = Extract<Write, { type: 'chunk' }>

/** A write whose payload has already been decoded, so that applying it cannot fail with a format error. */
type PreparedWrite =
  | { readonly write: Exclude<Write | IdentityWrite, { type: 'merge' | 'chunk' }> }
  | { readonly write: Extract<Write, { type: 'merge' }>; readonly patch: Patch }
  | { readonly write: ChunkWrite; readonly chunk: Chunk }

/**
 * The rows that one checkpoint writes to the tables. Write `changes` first, in any order and in any number of commits.
 * Then commit `state`.
 */
export interface Checkpoint extends FrozenRows {
  /** The rows to write last, in one atomic commit. After that commit, the log up to the checkpoint can be discarded. */
  readonly state: readonly RowChange[]
}

/**
 * Holds a node's state as an in-memory layer on top of the stored tables. The overlay applies the core's writes, encodes
 * them as log records, and prepares rows for checkpoints. The overlay is synchronous and never writes to disk; the
 * caller must write the log and the tables.
 */
export class StateOverlay {
  /** Set by `open`. */
  restored!: Restored
  readonly view: ReadView
  readonly merged: MergedRows
  /** The write-ahead log's id and replay position; null if the store has no log yet. */
  readonly log: StoreLog | null
  /** The store's name in error messages. */
  readonly place: string
  readonly #recentDecrees: RecentDecrees
  readonly #entries: Entries
  readonly #sessions: Sessions
  readonly #collected: CollectedRevision
  readonly #state: { -readonly [name in keyof NodeState]: NodeState[name] }
  #observer: MergeObserver | undefined
  #lineageChanges = 0
  /** The patches of chosen decrees that have not been merged into the rows yet. See `mergePending`. */
  readonly #pending = new PendingPatches({
    entry: (slot, key, entry) => {
      const isLeftToSync = entry.value !== null && coveredBy(this.#state.sync, slot)('entries', key)
      if (!isLeftToSync) this.#entries.merge(key, toStoredEntry(slot, entry), this.#observer)
    },
    session: (slot, timeMs, id, { dropped, acked, results }) => {
      const isLeftToSync = !dropped && coveredBy(this.#state.sync, slot)('sessions', id)
      if (!isLeftToSync) this.#sessions.merge(id, { slot, timeMs, dropped, acked, results })
    },
  })

  /**
   * Recovers the durable state by loading the tables and replaying the subsequent log records, which `read` supplies.
   * Writes nothing.
   *
   * Throws a StoreError `newer_format` or `corrupt` if the data cannot be read.
   */
  static *open(tables: Tables, read: (log: StoreLog) => Iterable<Uint8Array>): Pausable<StateOverlay> {
    const snapshot = tables.snapshot()
    try {
      const overlay = new StateOverlay(tables, snapshot)
      overlay.restored = yield* overlay.#restore(overlay.log === null ? [] : read(overlay.log))
      overlay.#state.newestSlot ??= yield* newestSlotIn(snapshot)
      return overlay
    } catch (thrown) {
      throw unreadable(`a record in ${tables.place}`, thrown)
    } finally {
      snapshot.release()
    }
  }

  private constructor(tables: Tables, snapshot: Snapshot) {
    const { state, accepted, log } = readState(snapshot, tables.place)
    this.log = log
    this.place = tables.place
    this.#state = { ...state }
    this.#recentDecrees = new RecentDecrees(snapshot, accepted)
    this.#entries = new Entries(tables, state.marks, state.features, lostKeysOf(state, tables))
    this.#sessions = new Sessions(tables, state.marks)
    this.#collected = new CollectedRevision(state.collectedRevision, state.revision)
    const settled = (): this => {
      this.mergePending()
      return this
    }
    this.merged = mergedRows(
      () => {
        this.mergePending()
        return { entries: this.#entries, sessions: this.#sessions, collectedRevision: this.#collected.revision }
      },
      (observer) => {
        this.#observer = observer
      },
      (bytes) => tables.scrub?.(bytes),
    )
    const entries = this.#entries
    const pending = this.#pending
    const current = this.#state
    const lineageChanges = () => this.#lineageChanges
    this.view = {
      get: (key) => {
        this.#pending.mergeEntry(key)
        return this.#entries.get(key)
      },
      isLost: (key) => entries.lost.has(key),
      scan: (prefix, from, to = '', isReverse = false, isReplaced) =>
        settled().#entries.scanLiving([prefix, from, to, isReverse], isReplaced),
      session: (id) => {
        this.#pending.mergeSession(id)
        return this.#sessions.get(id)
      },
      sessionTimes: (after) => {
        this.#pending.mergeSessions()
        return this.#sessions.times(after)
      },
      expiring: (timeMs, isSkipped) => settled().#entries.expiring(timeMs, isSkipped),
      mergePending: (budget) => this.mergePending(budget),
      owned: (owner, from) => settled().#entries.expiries.ownedBy(owner, from),
      get isMerging() {
        return !pending.isEmpty
      },
      features: entries.features,
      get lineageChanges() {
        return lineageChanges()
      },
      get rowCounts() {
        const { living, dead: tombstones } = settled().#entries
        const { living: sessions, dead: expiredSessions } = settled().#sessions
        return { entries: living, tombstones, sessions, expiredSessions }
      },
      get revision() {
        return current.revision
      },
      get timeMs() {
        return current.timeMs
      },
    }
  }

  /**
   * Applies the writes so that they are visible in `view`, and returns the log record that makes them durable.
   *
   * If any write cannot be decoded, throws a WriteError and applies none of them.
   */
  apply(writes: readonly (Write | IdentityWrite)[]): Uint8Array {
    // Decode everything before the first change, so that a write in an unknown format changes nothing.
    const prepared = writes.map(prepare)
    const records = prepared.map((one) => {
      this.#assertValid(one.write)
      const record = encodeWrite(one.write, this.#recentDecrees.accepted)
      this.#apply(one)
      return record
    })
    return encoded(LogRecord, { writes: records })
  }

  /**
   * The slot up to which all changes have been written to the tables. The tables may also contain some later changes.
   */
  get storedThrough(): number {
    return this.#entries.storedThrough
  }

  /** Whether the node has neither voted nor received any data. */
  get isBlank(): boolean {
    const { marks, sync } = this.#state
    return marks.applied === 0 && this.#newestSlot === 0 && sync === null && this.#recentDecrees.accepted === null
  }

  /** No merged row comes from a later slot. */
  get #newestSlot(): number {
    return Math.max(this.#state.newestSlot ?? 0, this.#entries.newestSlot, this.#sessions.newestSlot)
  }

  /** Starts to list the keys that checkpoints write, with `bytesMax` of memory for each table. See `ChangedKeys`. */
  listChangedKeys(bytesMax: number): void {
    // A release up to 0.9.0 may have stored a repaired row that its log does not mention.
    const since = Math.max(this.#newestSlot, this.#state.marks.applied)
    this.#state.newestSlot = since
    for (const { changedKeys } of [this.#entries, this.#sessions]) changedKeys.begin(since, bytesMax)
  }

  /** Starts to cache the entries that are read from the tables, using at most `bytesMax` of memory. */
  cacheRows(bytesMax: number): void {
    this.#entries.cacheBytes = bytesMax
  }

  /** The number of reads that the cache has answered. */
  get cacheHits(): number {
    return this.#entries.cacheHits
  }

  /** Whether any chosen decree has yet to be merged into the entries and sessions. See `mergePending`. */
  get isUnsettled(): boolean {
    return !this.#pending.isEmpty
  }

  /**
   * Merges the patches of chosen decrees into the rows until `budget` runs out. Returns true if no patches remain.
   *
   * Merging is deferred to reduce response latency, so the rows may be out of date. Call this method before a scan or
   * any other multi-row read.
   */
  mergePending(budget?: Pick<TimeBudget, 'isSpent' | 'charge'>): boolean {
    if (this.#pending.isEmpty) return true
    this.#pending.merge(budget)
    if (!this.#pending.isEmpty) return false
    this.#collect()
    this.#observer?.settled()
    return true
  }

  /** The number of changed rows waiting for the next checkpoint. Excludes patches that have not been merged yet. */
  get changes(): number {
    const { changes: expiries } = this.#entries.expiries
    return this.#entries.changes + this.#sessions.changes + this.#recentDecrees.changes + expiries
  }

  /**
   * A score for how urgently deleted rows and tombstones need to be cleaned up to keep scans fast. A higher score
   * triggers the next checkpoint sooner.
   */
  get urgency(): number {
    return this.#entries.urgency + this.#sessions.urgency
  }

  /**
   * Starts a checkpoint by capturing the current state. `log` is the position at which recovery will start its replay.
   * Call `thaw` after writing the checkpoint, because only one can be in progress at a time.
   */
  freeze(log: StoreLog): Checkpoint {
    this.mergePending()
    const { complete } = this.#state.marks
    const entries = this.#entries.freeze(complete)
    const sessions = this.#sessions.freeze(complete)
    const recentDecrees = this.#recentDecrees.freeze()
    const expiries = this.#entries.expiries.freeze()
    const { revision: collectedRevision } = this.#collected
    const state = {
      ...this.#state,
      features: this.#entries.features,
      collectedRevision,
      damaged: [...this.#entries.lost].map((key) => cursorOf({ table: 'entries', key })),
      newestSlot: this.#newestSlot,
    }
    return {
      size: entries.size + sessions.size + recentDecrees.size + expiries.size,
      changes: chain(entries.changes, sessions.changes, recentDecrees.changes, expiries.changes),
      state: [
        recentDecrees.accepted,
        ...this.#entries.expiries.mark,
        stateChange(state, this.#recentDecrees.accepted, log),
      ],
    }
  }

  /** Lets the next checkpoint delete the stored copies of chosen decrees, which may contain deleted values. */
  forgetDecrees(): void {
    this.#recentDecrees.forget(Number.POSITIVE_INFINITY)
  }

  thaw(): void {
    this.#entries.thaw()
    this.#entries.expiries.thaw()
    this.#sessions.thaw()
  }

  /** A live view of the entry and session rows, including writes that are not checkpointed yet. */
  get rows(): Rows {
    return this.rowsAfter(-1)
  }

  /** The lowest slot for which `rowsAfter` avoids reading all rows of the table. */
  listedAfter(table: 'entries' | 'sessions'): number {
    this.mergePending()
    return (table === 'entries' ? this.#entries : this.#sessions).listedAfter
  }

  /** Like `rows`, but only the rows that were written after `slot` are reliable. The caller must skip the others. */
  rowsAfter(slot: number): Rows {
    return {
      rows: (table, after) => {
        this.mergePending()
        if (table === 'entries') return this.#entries.rows(after, slot)
        if (table === 'sessions') return this.#sessions.rows(after, slot)
        throw new Error(`the rows of ${table} are not reported`)
      },
    }
  }

  /**
   * Asserts that a write satisfies the consensus core's invariants, given the stored state. This keeps invalid writes
   * out of the log.
   */
  #assertValid(write: Write | IdentityWrite): void {
    const { identity, promised, marks } = this.#state
    if (write.type === 'promised') assertPromise(promised, write.ballot)
    else if (write.type === 'accepted') assertVote(voteOf(this.#recentDecrees.accepted), voteOf(write))
    else if (write.type === 'marks') assertMarks(marks, write)
    else if (write.type === 'identity') assert(identity === null, 'a node gets one id', { identity, id: write.id })
  }

  *#restore(records: Iterable<Uint8Array>): Pausable<Restored> {
    const isPauseDue = pauseCounter()
    for (const record of records) {
      this.#replay(record)
      if (isPauseDue(record)) yield
    }
    this.mergePending()
    const { identity, pledge, config, promised, marks, sync } = this.#state
    const recent = this.#recentDecrees.takeRestored()
    return { identity, pledge, config, promised, accepted: this.#recentDecrees.accepted, marks, sync, recent }
  }

  #replay(record: Uint8Array): void {
    this.mergePending()
    for (const each of LogRecord.decode(record).writes) {
      const write = decodeWrite(each, this.#recentDecrees.accepted)
      this.#apply(prepare(write))
    }
  }

  #apply(prepared: PreparedWrite): void {
    if ('patch' in prepared) {
      const { slot, decree } = prepared.write
      this.#pending.add(slot, prepared.patch)
      this.#observer?.chosen(slot, prepared.patch, decree.body.length)
      this.#advance(prepared.patch.revision, prepared.patch.timeMs)
      for (const [key, entry] of prepared.patch.entries) this.#entries.noteFeatures(key, entry)
      this.#collected.merged(slot, prepared.patch.revision)
      this.#noteSessions(prepared.patch)
      this.#learnConfig(decree.header.next ?? decree.header.config)
      return this.#recentDecrees.choose(slot, decree)
    }
    if ('chunk' in prepared) {
      this.#observer?.close()
      this.mergePending()
      this.#collected.received(prepared.chunk.revision)
      this.#noteSessions(prepared.chunk)
      this.#mergeChunk(prepared.chunk, prepared.write)
      this.#state.sync = prepared.write.sync
      return
    }
    const { write } = prepared
    switch (write.type) {
      case 'identity':
        this.#state.identity = write.id
        return
      case 'pledge':
        this.#state.pledge = write.config
        return
      case 'formed':
        this.#state.config = write.config
        return
      case 'promised':
        this.#state.promised = write.ballot
        return
      case 'marks': {
        const { complete, from, applied, floor } = write
        if (floor > this.#state.marks.floor) this.#collected.raise(floor)
        this.#state.marks = { complete, from, applied, floor }
        // A pending patch may hold an older write to a deleted key. Without the key's tombstone, that write would bring
        // the key back. So drop tombstones only when no patches are pending.
        if (!this.isUnsettled) this.#collect()
        return
      }
      case 'accepted': {
        const { ballot, slot, origin, decree } = write
        this.#learnConfig(decree.header.config)
        return this.#recentDecrees.accept({ ballot, slot, origin, decree })
      }
      case 'forget':
        return this.#recentDecrees.forget(write.through)
      default:
        return write satisfies never
    }
  }

  /**
   * Forces watchers to reload the full state if this write is part of restoring a backup. Restored entries keep their
   * old revisions, so watchers would otherwise miss them.
   *
   * Raising `#collected` to `revision` prevents watchers from resuming at an earlier revision. Also counts
   * `lineageChanges`.
   */
  #noteSessions({ revision, sessions }: Pick<Patch | Chunk, 'revision' | 'sessions'>): void {
    for (const [id] of sessions) {
      if (isOfKind('restore', id)) this.#collected.raiseTo(revision)
      else if (isOfKind('epoch', id) || isOfKind('source', id)) this.#lineageChanges += 1
    }
  }

  #learnConfig(config: Config): void {
    const { config: known } = this.#state
    if (known === null || config.version > known.version) this.#state.config = config
  }

  #mergeChunk({ revision, timeMs, entries, sessions }: Chunk, { after, whole }: ChunkWrite): void {
    if (whole !== null) {
      const ranges = rangesOf(whole)
      if (ranges.entries !== null) this.#entries.dropAbsent(ranges.entries, entries, decodeEntryMetadata)
      if (ranges.sessions !== null) this.#sessions.dropAbsent(ranges.sessions, sessions)
    }
    for (const [key, entry] of entries) if (entry.slot > after) this.#entries.merge(key, entry)
    for (const [id, session] of sessions) if (session.slot > after) this.#sessions.merge(id, session)
    this.#advance(revision, timeMs)
  }

  #collect(): void {
    const { floor } = this.#state.marks
    this.#entries.collect(floor)
    this.#sessions.collect(floor)
  }

  #advance(revision: number, timeMs: number): void {
    this.#state.revision = Math.max(this.#state.revision, revision)
    this.#state.timeMs = Math.max(this.#state.timeMs, timeMs)
  }
}

/**
 * Returns the keys that a conversion has marked as lost. Throws for any other damage that an earlier release has recorded.
 * Another member may have a copy of such a row, and a session without its results could run a request twice.
 */
function lostKeysOf({ damaged }: NodeState, tables: Tables): readonly string[] {
  return damaged.map(positionOf).map(({ table, key }) => {
    const row = table === 'entries' ? tables.get(table, Buffer.from(key)) : undefined
    if (row !== undefined && isLostRow(row)) return key
    const advice = 'run the previous release until its status reports no damage'
    throw new StoreError('corrupt', `${tables.place} has damaged records, such as ${JSON.stringify(key)}; ${advice}.`)
  })
}

/**
 * Creates a stored entry from a patch entry and its slot. The fields are listed explicitly because object spread is
 * five times slower.
 */
export function toStoredEntry(slot: number, entry: PatchEntry): Entry {
  const { revision, version, value, expiresMs = 0, created = 0, owner = '' } = entry
  return withAttributes({ slot, revision, version, value }, expiresMs, created, owner)
}

function* chain<T>(...parts: readonly Iterable<T>[]): Iterable<T> {
  for (const part of parts) yield* part
}

/** Decodes the patch or snapshot chunk in a write, if any. Throws a WriteError if decoding fails. */
function prepare(write: Write | IdentityWrite): PreparedWrite {
  if (write.type === 'merge') {
    return { write, patch: decodeOrThrow(`the decree of slot ${write.slot}`, () => decodePatch(write.decree.body)) }
  }
  if (write.type === 'chunk') {
    return { write, chunk: decodeOrThrow('a chunk of a snapshot', () => decodeChunk(write.chunk)) }
  }
  return { write }
}

/**
 * Calls `decode` and wraps any failure in a WriteError. The likely cause is data from a newer version of Decree, so the
 * message suggests that.
 */
function decodeOrThrow<T>(what: string, decode: () => T): T {
  try {
    return decode()
  } catch (thrown) {
    const message = `${what} cannot be read: ${reasonOf(thrown)}; a newer node may have written it.`
    throw new WriteError(message, { cause: thrown })
  }
}
