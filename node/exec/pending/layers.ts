import { compareKeys, type Guard, LOST, orLost, type ProgramView, type ScanRange } from '../../../lang/index.ts'
import { CATALOG_KEY, Catalog, isIndexEntry } from '../../../lang/indexes/catalog.ts'
import { BEING_DELETED_EXPIRY, lifecycleOf } from '../../../lang/keys.ts'
import { assert } from '../../core/assert.ts'
import { Gaps, scanLive } from '../../shared/gaps.ts'
import { type Keyed, mergeScans } from '../../shared/merge-scans.ts'
import { FIRST_USER_KEY, isInternalKey, SortedKeys } from '../../shared/sorted-keys.ts'
import {
  decodePatch,
  encodePatch,
  type Patch,
  type PatchEntry,
  type ReadView,
  type ReplacedEntry,
} from '../../store/index.ts'
import type { Respond, Response } from '../requests.ts'
import { MetadataCache } from './metadata-cache.ts'
import { FIELD_BYTES, NUMBER_BYTES } from './patch-size.ts'

/** A response that is held back until it is safe to send, for example until the request's writes have committed. */
export interface HeldResponse {
  readonly respond: Respond
  readonly response: Response
  /** The encoded result, if it has already been encoded. */
  readonly encoded?: Uint8Array
}

/** The changes that one layer makes to a session. */
export interface LayerSession {
  dropped: boolean
  acked: number
  readonly results: Map<number, Uint8Array>
  /** Total size of all results ever added to `results`, including those that the client has since acknowledged. */
  bytes: number
}

/** An in-memory overlay that holds one batch's changes until they are merged into the store. */
export class Layer implements Patch {
  /** The slot for which the batch is proposed; null while it is being built. */
  slot: number | null = null
  /** Whether the batch has been chosen in this leader's current ballot. */
  chosen = false
  /** Number of transactions. */
  count = 0
  /** An upper bound on the number of sessions that the batch opened. Used to pace the cleanup of idle sessions. */
  opened = 0
  /** Upper bound on the size of the encoded patch. */
  bytes = 2 * NUMBER_BYTES + FIELD_BYTES
  /**
   * The number of reads that arrived before we proposed the batch. Once the batch is chosen, we know that we were still
   * the leader when those reads arrived, so they need no separate leadership check.
   */
  readsBefore = 0
  revision: number
  timeMs: number
  /** The revision and the time of the state that the batch builds on. */
  readonly base: { readonly revision: number; readonly timeMs: number }
  readonly sessions: Map<string, LayerSession>
  /**
   * Whether any client has a watch open. Watches must see every write, so we save overwritten entries in `replaced`.
   */
  isWatched = false
  /**
   * Whether every member receives the votes for this batch. If so, a follower may report a commit to a client before
   * the leader knows the outcome. The client's next read must see that commit, so the leader delays all reads until it
   * learns that the batch is chosen.
   */
  isLearnedByAll = false
  /**
   * Whether the layer modifies any access token, any stored module, the list of indexes or the status of a restore. Such a change can affect
   * any program, so all reads must wait for the layer to be chosen.
   */
  changesRules = false
  readonly replaced: ReplacedEntry[] = []
  isWhole = true
  /** A lower bound on the expiry times of the entries. */
  earliestExpiryMs = Number.POSITIVE_INFINITY
  /** The number of writes with an expiry time or an owner, each of which expiry may have to delete later. */
  expiring = 0
  /** The responses to send to clients once the batch is chosen. */
  responses: HeldResponse[] = []
  /** Approximate memory used by `responses`. */
  responsesBytes = 0
  readonly #entries = new Map<string, PatchEntry>()
  /** The keys that this layer has attached to each owner. A key stays listed even if its owner changes later. */
  readonly #owned = new Map<string, Set<string>>()
  /** The keys of `#entries` in sorted order; null until the first scan. */
  #keys: SortedKeys | null = null

  constructor(revision: number, timeMs: number) {
    this.revision = revision
    this.timeMs = timeMs
    this.base = { revision, timeMs }
    this.sessions = new Map()
  }

  get entries(): ReadonlyMap<string, PatchEntry> {
    return this.#entries
  }

  /**
   * Sets a key's entry. The caller must add the entry's size to `bytes`, even when overwriting a key, because we may
   * keep the old entry for watches. Of several writes in one revision, only the last is ever visible, so only it is kept.
   */
  put(key: string, entry: PatchEntry): void {
    const replaced = this.#entries.get(key)
    if (replaced === undefined) this.#keys?.add(key)
    else if (replaced.revision !== entry.revision) {
      if (this.isWatched) this.replaced.push([key, replaced])
      else this.isWhole = false
    }
    this.#entries.set(key, entry)
    if (isInternalKey(key) && !isIndexEntry(key)) this.changesRules = true
    if (entry.expiresMs !== undefined) this.earliestExpiryMs = Math.min(this.earliestExpiryMs, entry.expiresMs)
    if (entry.expiresMs !== undefined || entry.owner !== undefined) this.expiring += 1
    if (entry.owner === undefined) return
    const owned = this.#owned.get(entry.owner)
    if (owned === undefined) this.#owned.set(entry.owner, new Set([key]))
    else owned.add(key)
  }

  get hasOwners(): boolean {
    return this.#owned.size > 0
  }

  /** The keys that this layer has attached to `owner`. Some may have been detached since. */
  keysAssignedTo(owner: string): Iterable<string> {
    return this.#owned.get(owner) ?? []
  }

  /** The entries in the range, in key order or in reverse. Deleted keys yield undefined. */
  *scan(...range: ScanRange): IterableIterator<Keyed<PatchEntry | undefined>> {
    this.#keys ??= new SortedKeys(this.#entries.keys())
    for (const key of this.#keys.scan(...range)) {
      const entry = this.#entries.get(key)
      yield [key, entry?.value === null ? undefined : entry]
    }
  }

  /**
   * Builds a layer from a decree that is re-proposed for `slot`. `below` describes the state before that decree. An
   * empty body yields a layer with no changes.
   */
  static decode(body: Uint8Array, slot: number, below: { readonly revision: number; readonly timeMs: number }): Layer {
    const layer = new Layer(below.revision, below.timeMs)
    layer.slot = slot
    if (body.byteLength === 0) return layer
    const patch = decodePatch(body)
    layer.revision = Math.max(below.revision, patch.revision)
    layer.timeMs = Math.max(below.timeMs, patch.timeMs)
    for (const [key, entry] of patch.entries) layer.put(key, entry)
    for (const [id, { dropped, acked, results }] of patch.sessions) {
      let bytes = 0
      for (const result of results.values()) bytes += result.byteLength
      layer.sessions.set(id, { dropped, acked, results: new Map(results), bytes })
    }
    return layer
  }

  encode(): Uint8Array {
    return encodePatch(this)
  }

  /** Returns the mutable record of this layer's changes to a session. Creates the record on first use. */
  session(id: string): LayerSession {
    let session = this.sessions.get(id)
    if (session === undefined) {
      session = { dropped: false, acked: 0, results: new Map(), bytes: 0 }
      this.sessions.set(id, session)
      this.bytes += sessionBytes(id)
    }
    return session
  }

  /** Drops a session. Call this only if no layer contains changes to the session. */
  drop(id: string): void {
    this.session(id).dropped = true
  }
}

/** Upper bound on the bytes added to the encoded patch when a batch first changes a session. */
export function sessionBytes(id: string): number {
  return 2 * FIELD_BYTES + Buffer.byteLength(id) + 2 * NUMBER_BYTES
}

/** Upper bound on the bytes that a recorded result adds to the encoded patch. */
export function resultBytes(result: Uint8Array): number {
  return 2 * FIELD_BYTES + NUMBER_BYTES + result.byteLength
}

/**
 * The state that programs see, as a stack of overlays. At the bottom is the store's merged view. Above it are the
 * chosen but unmerged layers in slot order, then the layer in flight, and finally the layer being built.
 */
export class Layers implements ProgramView {
  readonly view: ReadView
  readonly metadata: MetadataCache
  readonly #markedOwners = new Set<string>()
  readonly #chosen: Layer[] = []
  #flight: Layer | null
  #building: Layer
  #applied = 0
  /** Key ranges that are known to be empty, taking all layers and the store into account. */
  readonly #gaps = new Gaps()
  /** Cached list of all layers, newest first. Reset to null whenever the list changes. */
  #fromTop: readonly Layer[] | null = null
  #isWatched = false
  /**
   * Whether the current read may have seen changes that are not chosen yet. Any scan sets this flag, and `beginRead`
   * clears it.
   */
  #hasReadUnchosen = false
  #unexpiredMs = Number.NEGATIVE_INFINITY
  #indexes: Catalog | null = null

  /**
   * Creates the layer stack for a new leader. If the leader must re-propose an earlier decree for `slot`, `reproposed`
   * is that decree's body.
   */
  constructor(view: ReadView, slot: number, reproposed: Uint8Array | null) {
    this.view = view
    this.metadata = new MetadataCache(view)
    this.#flight = reproposed === null ? null : Layer.decode(reproposed, slot, view)
    const below = this.#flight ?? view
    this.#building = new Layer(below.revision, below.timeMs)
    for (const owner of view.expiring(BEING_DELETED_EXPIRY)) this.#markedOwners.add(owner)
    for (const [key, entry] of this.#flight?.entries ?? []) this.#trackMark(key, entry)
  }

  /** The owner keys that are currently being deleted over several transactions; see `expiry/owner-deletion.ts`. */
  get markedOwners(): ReadonlySet<string> {
    return this.#markedOwners
  }

  #trackMark(key: string, entry: PatchEntry): void {
    if (lifecycleOf(entry) === 'beingDeleted') this.#markedOwners.add(key)
    else if (this.#markedOwners.size > 0) this.#markedOwners.delete(key)
  }

  /** No key expires at or before this time. */
  get unexpiredMs(): number {
    return this.#unexpiredMs
  }

  /** Raises `unexpiredMs` to `timeMs`, unless a key may expire by then. */
  checkUnexpired(timeMs: number): void {
    if (timeMs <= this.#unexpiredMs || this.fromTop.some((layer) => layer.earliestExpiryMs <= timeMs)) return
    // The callback sees each row of the index, without a lookup of its entry.
    let isIndexed = false
    const note = (): boolean => {
      isIndexed = true
      return false
    }
    const [first] = this.view.expiring(timeMs, note)
    if (first === undefined && !isIndexed) this.#unexpiredMs = timeMs
  }

  /** The layer that has been proposed in our current ballot but not yet chosen, or null if there is none. */
  get flight(): Layer | null {
    return this.#flight
  }

  get building(): Layer {
    return this.#building
  }

  /** The newest layer that contains changes and is not yet known to be chosen; null if there is none. */
  get newestUnchosen(): Layer | null {
    return this.#building.count > 0 ? this.#building : this.#flight
  }

  /**
   * Starts tracking whether a read depends on unchosen layers (see `layerReadAwaits`). Call this before running a read-only
   * program.
   */
  beginRead(): void {
    this.#hasReadUnchosen = false
  }

  /**
   * The layer that must be chosen before we can answer the current read, or null if there is none.
   *
   * Without this wait, the read could reveal changes that never commit. The read could also be stale, because a
   * follower may report a commit to a client before the leader learns of the commit.
   */
  get layerReadAwaits(): Layer | null {
    const mayDepend = [this.#building, this.#flight].some((layer) => layer?.changesRules || layer?.isLearnedByAll)
    return this.#hasReadUnchosen || mayDepend ? this.newestUnchosen : null
  }

  /**
   * Sets whether clients are watching for changes. If so, a batch keeps every transaction's writes, not just the final
   * value of each key.
   */
  set isWatched(isWatched: boolean) {
    this.#isWatched = isWatched
    this.#building.isWatched = isWatched
  }

  /** The current indexes. A lost catalog is not cached, because a member may still return with a copy. */
  get indexes(): Catalog {
    if (this.#indexes !== null) return this.#indexes
    const entry = orLost(() => this.get(CATALOG_KEY))
    if (entry === LOST) return Catalog.LOST
    this.#indexes = Catalog.decode(entry?.value ?? null)
    return this.#indexes
  }

  /** The latest revision assigned. */
  get revision(): number {
    return this.#building.revision
  }

  /** The revision of the latest chosen transaction. */
  get chosenRevision(): number {
    return this.#chosen.at(-1)?.revision ?? this.view.revision
  }

  /** Returns the latest entry for a key. For a deleted key, returns either undefined or an entry with a null value. */
  get(key: string): PatchEntry | undefined {
    return this.changed(key) ?? this.view.get(key)
  }

  /** Returns the entry that a write to the key replaces. Unlike `get`, treats a lost entry as absent. */
  replacedEntry(key: string): PatchEntry | undefined {
    const entry = orLost(() => this.get(key))
    return entry === LOST ? undefined : entry
  }

  /** Like `get`, for a caller that does not need the value. See `MetadataCache`. */
  head(key: string): PatchEntry | undefined {
    return this.changed(key) ?? this.metadata.get(key)
  }

  /** Returns the latest entry of a key in the layers, or undefined if no layer has changed the key. */
  changed(key: string): PatchEntry | undefined {
    const entry = this.#building.entries.get(key) ?? this.#flight?.entries.get(key)
    if (entry !== undefined) {
      this.#hasReadUnchosen = true
      return entry
    }
    for (let index = this.#chosen.length - 1; index >= 0; index--) {
      const chosen = this.#chosen[index]?.entries.get(key)
      if (chosen !== undefined) return chosen
    }
    return undefined
  }

  /**
   * Returns the view for a program whose access is restricted by `guard`. If the program is not allowed to read a key,
   * `get` still returns the key's metadata, but the value may be a placeholder, unless an index needs it.
   */
  guardedBy(guard: Guard): ProgramView {
    const isIndexed = (key: string) => isIndexEntry(key) || this.indexes.deriverFor(key) !== undefined
    return {
      revision: this.revision,
      get: (key) => (guard.mayRead(key) || isIndexed(key) ? this.get(key) : this.head(key)),
      scan: (...range) => this.scan(...range),
      owned: this.owned,
    }
  }

  /**
   * A function that lists an owner's keys. Undefined if there are no owners at all, so that deletes can skip the
   * lookup.
   */
  get owned(): ProgramView['owned'] {
    if (!this.view.features.has('expiry') && !this.fromTop.some(({ hasOwners }) => hasOwners)) return undefined
    return (owner, from) => (from === undefined ? this.#owned(owner) : this.#ownedFrom(owner, from))
  }

  *#owned(owner: string): Iterable<string> {
    for (const layer of this.fromTop) yield* layer.keysAssignedTo(owner)
    yield* this.view.owned(owner)
  }

  *#ownedFrom(owner: string, from: string): Iterable<string> {
    const given = this.fromTop
      .flatMap((layer) => [...layer.keysAssignedTo(owner)])
      .filter((key) => compareKeys(key, from) >= 0)
    // Sort in descending order, so that `pop` returns the next key.
    given.sort((a, b) => compareKeys(b, a))
    for (const stored of this.view.owned(owner, from)) {
      for (let key = given.at(-1); key !== undefined && compareKeys(key, stored) < 0; key = given.at(-1)) {
        given.pop()
        yield key
      }
      yield stored
    }
    yield* given.reverse()
  }

  /** Puts an entry into the layer being built. */
  put(key: string, entry: PatchEntry): void {
    this.#building.put(key, entry)
    if (key === CATALOG_KEY) this.#indexes = null
    this.metadata.invalidate(key)
    this.#trackMark(key, entry)
    if (entry.expiresMs !== undefined) this.#unexpiredMs = Math.min(this.#unexpiredMs, entry.expiresMs - 1)
    if (entry.value !== null) this.#gaps.fill(key)
  }

  /**
   * Lazily yields the current entry of each key in the range, in key order or in reverse. Deleted keys are skipped. No
   * layer may change during the iteration. An entry of a non-unique index may lack its value, revision and version.
   */
  scan(...range: ScanRange): Iterable<Keyed<PatchEntry>> {
    return this.#scanLive(range, true)
  }

  /** Like `scan`, but reads the entries of indexes too. */
  scanWhole(...range: ScanRange): Iterable<Keyed<PatchEntry>> {
    return this.#scanLive(range, false)
  }

  #scanLive(
    [prefix, from, end = '', isReverse = false]: ScanRange,
    skipsEntries: boolean,
  ): Iterable<Keyed<PatchEntry>> {
    this.#hasReadUnchosen = true
    const first = prefix === '' && from === '' ? FIRST_USER_KEY : from
    return scanLive(this.#gaps, [prefix, first, end, isReverse], (range) => this.#scan(range, skipsEntries))
  }

  #scan(range: ScanRange, skipsEntries: boolean): Iterable<Keyed<PatchEntry | undefined>> {
    const scans = this.fromTop.filter(({ entries }) => entries.size > 0).map((layer) => layer.scan(...range))
    const [prefix, from, to, isReverse] = range
    const index =
      skipsEntries && isIndexEntry(prefix) ? this.indexes.all.find((each) => prefix.startsWith(each.prefix)) : undefined
    // A non-unique index has all its information in the keys. But a lost entry may have missed its deletion.
    const isKeyEnough = (key: string): boolean =>
      index?.definition.isUnique === false && this.view.isLost?.(key) === false
    const stored = this.view.scan(
      prefix,
      from,
      to,
      isReverse,
      (key) => isKeyEnough(key) || this.changed(key) !== undefined,
    )
    return scans.length === 0 ? stored : mergeScans<PatchEntry | undefined>([...scans, stored], isReverse)
  }

  /** All layers from the top down. */
  get fromTop(): readonly Layer[] {
    this.#fromTop ??= [this.#building, ...(this.#flight === null ? [] : [this.#flight]), ...this.#chosen.toReversed()]
    return this.#fromTop
  }

  /** Seals the layer being built, makes it the in-flight layer, and starts a new layer on top of it. */
  seal(): Layer {
    assert(this.#flight === null, 'only one batch is in flight', { slot: this.#flight?.slot })
    const sealed = this.#building
    assertSealable(sealed)
    this.#fromTop = null
    this.#flight = sealed
    this.#building = new Layer(sealed.revision, sealed.timeMs)
    this.#building.isWatched = this.#isWatched
    return sealed
  }

  /** Marks the layer in flight as chosen and returns it. Returns null if no layer is in flight. */
  choose(): Layer | null {
    const layer = this.#flight
    if (layer === null) return null
    const { slot, revision } = layer
    assert(slot !== null, 'a batch is proposed before it is chosen', { revision })
    const next = this.#building.base.revision
    assert(revision === next, 'the next batch builds on the chosen one', { slot, revision, next })
    this.#fromTop = null
    layer.chosen = true
    this.#flight = null
    if (slot > this.#applied) this.#chosen.push(layer)
    return layer
  }

  /** Drops the layers for slots up to `applied`, because the store has now merged them. */
  merged(applied: number): void {
    if (applied <= this.#applied) return
    this.#applied = applied
    this.#fromTop = null
    while (this.#chosen[0] !== undefined && (this.#chosen[0].slot ?? 0) <= applied) {
      const { slot, revision } = this.#chosen[0]
      const stored = this.view.revision
      assert(revision <= stored, 'the store contains a batch before its layer is dropped', { slot, revision, stored })
      this.#chosen.shift()
    }
  }
}

function assertSealable({ base, revision, timeMs, count, entries, responses }: Layer): void {
  const values = { base, revision, timeMs, count, entries: entries.size, responses: responses.length }
  assert(revision >= base.revision && timeMs >= base.timeMs, 'revisions and times never decrease', values)
  // Watches would skip the writes.
  assert(entries.size === 0 || revision > base.revision, 'a batch with writes has a new revision', values)
  // Reads would not wait for the batch. See `newestUnchosen`.
  assert(count > 0 || entries.size + responses.length === 0, 'a batch counts its transactions', values)
}
