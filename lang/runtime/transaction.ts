import type { DeclaredIndex } from '../ast.ts'
import type { OwnedPage } from '../builtins/builtin.ts'
import { exceeded, TokenError } from '../errors.ts'
import { Catalog } from '../indexes/catalog.ts'
import { COUNTER_BYTES_MAX, writeCounted } from '../indexes/counters.ts'
import type { Index } from '../indexes/entries.ts'
import { type IndexGap, intendedIndex } from '../indexes/gaps.ts'
import { endOfScan, FIRST_USER_KEY, HIDDEN_OWNER, maxKey } from '../keys.ts'
import { costs, limits, PAGING_RECIPE } from '../limits.ts'
import { DECODED_RATIO_MAX, decodedBytes, spendRead, valueBytes } from '../size.ts'
import type { Value } from '../value.ts'
import { compareKeys, type Spend, spendBytes, tooDeep } from '../values.ts'
import { checkRead, checkScan, checkWrite } from './guard.ts'
import { IndexReader } from './index-reader.ts'
import { type IndexedState, maintainIndexes } from './index-upkeep.ts'
import { LOST, orLost } from './lost.ts'
import { firstIndex, OwnKeys } from './own-keys.ts'
import { mayOwnUnder, Ownership } from './ownership.ts'
import type { Guard, ProgramView, RunOptions, ScanRange, ViewEntry, Written } from './run.ts'
import type { Lifetime } from './ttl.ts'

/** What a transaction needs from the interpreter, mainly the cost that they share. */
export interface CostAccount {
  readonly cost: number
  readonly costMax: number
  /** The token at which an exceeded limit is reported. */
  at: number | undefined
  /** The keys that came from a declaration. */
  readonly keyTypes: ReadonlyMap<string, unknown> | undefined
  readonly spend: Spend
  /** Like `spend`. `advice` ends the error message. */
  charge(units: number, advice?: string): void
}

/** The reads and writes of one execution. Checks the caller's access, enforces the limits on writes, and maintains indexes. */
export class Transaction {
  readonly indexes: Catalog
  readonly writes = new Map<string, Written>()
  /** The indexes that did not apply to a write. */
  gaps: IndexGap[] | undefined = undefined
  /**
   * The owners whose cascading delete was too large for this transaction. Later transactions delete the remaining keys.
   * Undefined if this transaction must delete everything itself.
   */
  readonly deferred: Set<string> | undefined
  /** The number of owned keys that cascading deletes have visited so far. */
  #ownedDeleted = 0
  readonly #account: CostAccount
  readonly #nowMs: number
  readonly #view: ProgramView
  readonly #options: RunOptions
  readonly #guard: Guard | undefined
  /** Caches the entries read from the view, so that each key is looked up only once. */
  readonly #keys = new Map<string, KnownKey>()
  /** Tracks which keys belong to which owner. Created on first use. */
  #ownership: Ownership | undefined = undefined
  /**
   * The written keys in sorted order, built when a scan first needs them. May include keys that have since been removed
   * from `writes`.
   */
  #writtenKeys: OwnKeys | undefined = undefined
  /** The owners that have already passed `#checkOwnedWritable`. Created on first use. */
  #writableOwners: Set<string> | undefined = undefined
  readonly #ownedMax: number | undefined
  readonly #writeLimit: NonNullable<RunOptions['writeLimit']>
  #patchBytes = 0
  #hasWrittenEntries = false
  #indexedState: IndexedState | undefined = undefined

  /** `defers` allows a large cascading delete to finish in later transactions. See `deferred`. */
  constructor(view: ProgramView, account: CostAccount, options: RunOptions, defers: boolean) {
    this.deferred = defers ? new Set() : undefined
    this.#ownedMax = options.ownedMax
    this.#writeLimit = options.writeLimit ?? DEFAULT_WRITE_LIMIT
    this.#view = view
    this.indexes = options.indexes ?? Catalog.EMPTY
    this.#account = account
    this.#nowMs = options.nowMs ?? 0
    this.#options = options
    this.#guard = options.guard
  }

  /** See `RunUsage`. */
  get isCostElastic(): boolean {
    return this.#ownedDeleted > 0 && this.#ownedMax !== undefined
  }

  readonly #spendOnScan: Spend = (units) => this.#account.charge(units, READS_TOO_MUCH)

  /**
   * Returns the key's current value, taking this transaction's writes into account. Also adds the key to the read set.
   * The read set always holds the value that the key had before the transaction.
   */
  get(key: string, at: number): Value {
    const entry = this.#entry(key, at)
    this.#lookUp(key).isRead = true
    return entry?.value ?? null
  }

  exists(key: string, at: number): boolean {
    return (this.#entry(key, at)?.value ?? null) !== null
  }

  /** Returns how many times the key has been overwritten since it was created, or null if the key does not exist. */
  version(key: string, at: number): Value {
    const entry = this.#entry(key, at)
    return entry === undefined || entry.value === null ? null : BigInt(entry.version)
  }

  /**
   * Returns the revision at which the key was last written, or 0 if the key does not exist. If this transaction has
   * written the key, the result is the revision at which this transaction will commit.
   */
  revision(key: string, at: number): bigint {
    const entry = this.#entry(key, at)
    return entry === undefined || entry.value === null ? 0n : BigInt(this.#revisionOf(entry))
  }

  #revisionOf(entry: Written | ViewEntry): number {
    return 'revision' in entry ? entry.revision : this.#view.revision + 1
  }

  /**
   * Returns the revision at which the key was created, if known. An entry at version 0 has never been overwritten, so
   * its own revision is the answer.
   */
  #createdOf(entry: Written | ViewEntry): number | undefined {
    return entry.created ?? (entry.version === 0 ? this.#revisionOf(entry) : undefined)
  }

  /**
   * Returns a key's value and metadata as a map. Missing metadata is left out, e.g. `expires` for a key with no TTL.
   *
   * If the program has no read access to the key's owner, we report the owner as `HIDDEN_OWNER`. Omitting the field
   * would make the key look permanent, when in fact it will be deleted along with its owner.
   */
  entry(key: string, at: number): Value {
    const entry = this.#entry(key, at)
    if (entry === undefined || entry.value === null) return null
    const { value, version, expiresMs, owner } = entry
    const created = this.#createdOf(entry)
    const properties = new Map<string, Value>()
    // Insert the properties in alphabetical order, because the language's maps must be sorted by key.
    if (created !== undefined) properties.set('created', BigInt(created))
    if (expiresMs !== undefined) properties.set('expires', BigInt(expiresMs))
    if (owner !== undefined) properties.set('owner', this.#mayRead(owner) ? owner : HIDDEN_OWNER)
    properties.set('revision', BigInt(this.#revisionOf(entry)))
    properties.set('value', value)
    properties.set('version', BigInt(version))
    return properties
  }

  /** When the key expires, in ms since 1970; null if it does not exist or does not expire. */
  expires(key: string, at: number): Value {
    const entry = this.#entry(key, at)
    return entry === undefined || entry.value === null || entry.expiresMs === undefined ? null : BigInt(entry.expiresMs)
  }

  /** Returns the key's entry, taking this transaction's own writes into account. */
  #entry(key: string, at: number): Written | ViewEntry | undefined {
    this.#account.at = at
    this.#account.charge(costs.get)
    if (this.#guard !== undefined) checkRead(this.#guard, key, at)
    return this.#visible(this.writes.get(key) ?? this.#lookUp(key).before)
  }

  /**
   * Returns the entry, or undefined if this transaction has deleted the entry's owner. Such an entry must read as
   * absent, even though its deletion is deferred to a later transaction.
   */
  #visible<T extends Written>(entry: T | undefined): T | undefined {
    return entry?.owner !== undefined && this.deferred?.has(entry.owner) === true ? undefined : entry
  }

  /**
   * Adds a key to the read set and charges for one `get`.
   *
   * The language guarantees that a key known in advance, as in `get "k"` or `get $key`, is in the read set even if the
   * `get` is never reached. We use this method to add such keys after the program has run.
   */
  addToReadSet(key: string): void {
    if (this.#keys.get(key)?.isRead === true) return
    this.#account.charge(costs.get)
    this.#lookUp(key).isRead = true
  }

  /** Returns the entries in the read set as they were before the transaction, in key order. */
  readEntries(): readonly (readonly [key: string, before: ViewEntry])[] {
    const entries: [string, ViewEntry][] = []
    for (const [key, { before, isRead }] of this.#keys) if (isRead && before !== undefined) entries.push([key, before])
    return entries.length > 1 ? entries.sort(([a], [b]) => compareKeys(a, b)) : entries
  }

  /** The keys owned by `key`, in order, excluding those that the program may not read. */
  keysOwnedBy(key: string, at: number, page?: OwnedPage): readonly string[] {
    this.#entry(key, at)
    const guard = this.#guard
    if (guard?.isSharedOwner?.(key) === true) this.#checkOwned(key, guard, 'read', at)
    const isShown = (each: string) => this.#mayRead(each)
    if (page !== undefined) return this.#ownershipOf(key)?.page(key, page, isShown) ?? NONE
    const owned = new Set<string>()
    for (const each of this.#ownedBy(key)) if (isShown(each)) owned.add(each)
    return [...owned].sort(compareKeys)
  }

  /**
   * Throws a TokenError unless the program has `right` on every key that `owner` owns. The message must not reveal the
   * inaccessible key.
   */
  #checkOwned(owner: string, guard: Guard, right: 'read' | 'write', at: number): void {
    const prefixes = (right === 'read' ? guard.readable : guard.writable) ?? NONE
    if (this.#ownershipOf(owner)?.hasKeyOutside(owner, prefixes, () => this.#account.charge(costs.scan)) !== true)
      return
    throw new TokenError('not_allowed', `the access token may not ${right} all keys of ${JSON.stringify(owner)}`, at)
  }

  /**
   * Throws a TokenError unless the program may write all of `owner`'s keys. One check per owner is enough, because keys
   * that are attached later are checked as they are written.
   */
  #checkOwnedWritable(owner: string, guard: Guard, at: number): void {
    this.#writableOwners ??= new Set()
    if (!this.#writableOwners.has(owner)) this.#checkOwned(owner, guard, 'write', at)
    this.#writableOwners.add(owner)
  }

  #ownedBy(owner: string): Iterable<string> {
    return this.#ownershipOf(owner)?.of(owner) ?? NONE
  }

  /** Returns the ownership tracker, or undefined if we already know that no keys belong to `owner`. */
  #ownershipOf(owner: string): Ownership | undefined {
    if (this.#view.owned === undefined && this.#ownership === undefined) return undefined
    if (this.deferred?.has(owner) === true) return undefined
    this.#ownership ??= new Ownership(this.#view, this.#ownerOf)
    return this.#ownership
  }

  /** Returns the current owner of a key and charges for the lookup. */
  readonly #ownerOf = (key: string): string | undefined => {
    this.#account.charge(costs.entry + (this.#keys.has(key) ? 0 : costs.untouched))
    return (this.writes.get(key) ?? this.#lookUp(key).before)?.owner
  }

  /** Writes a value. Null deletes the key and all keys that it owns. */
  put(key: string, value: Value, at: number, lifetime: Lifetime = null): void {
    this.#account.at = at
    const guard = this.#guard
    if (guard !== undefined) checkWrite(guard, key, at)
    if (guard?.isSharedOwner?.(key) === true) this.#checkOwnedWritable(key, guard, at)
    if (value !== null && this.deferred?.has(key) === true)
      throw deferredError(`${JSON.stringify(key)} cannot be written again`, at)
    if (typeof lifetime === 'object' && lifetime !== null && value !== null) {
      if (guard?.isSharedOwner?.(lifetime.owner) === true) this.#checkOwnedWritable(lifetime.owner, guard, lifetime.at)
      // Attaching a key to an owner requires write access to that owner, because each attached key makes the owner more
      // expensive to delete.
      else if (guard !== undefined) checkWrite(guard, lifetime.owner, lifetime.at)
      this.#ownership ??= new Ownership(this.#view, this.#ownerOf)
      this.#ownership.add(lifetime.owner, this.#entry(lifetime.owner, lifetime.at), key, lifetime.at)
    }
    this.#write(key, value, at, lifetime)
    if (value === null) this.#deleteOwned(key, at)
  }

  #deleteOwned(owner: string, at: number): void {
    let count = 0
    for (const key of this.#ownedBy(owner)) {
      count += 1
      this.#ownedDeleted += 1
      const isBeyondMax = this.#ownedDeleted > (this.#ownedMax ?? Number.POSITIVE_INFINITY)
      if (this.deferred === undefined) {
        if (isBeyondMax)
          throw new TokenError('limit_exceeded', `the deleted keys own more than ${this.#ownedMax} keys`, at)
      } else if (isBeyondMax || count > CASCADE_KEYS_PER_OWNER_MAX || this.#isCascadeSpent) {
        // The cascading delete is too large, so leave the remaining keys to later transactions. This works only if the
        // owner is already in the store. If this transaction created the owner, we must delete all of its keys now.
        if (this.#lookUp(owner).before !== undefined) return void this.deferred.add(owner)
      }
      this.#write(key, null, at, null)
    }
  }

  /** The number of keys does not bound the upkeep of their indexes. */
  get #isCascadeSpent(): boolean {
    const isHeavy = this.#account.cost > this.#account.costMax / 2 || this.#patchBytes > limits.patchBytesMax / 4
    return this.#ownedDeleted > CASCADE_KEYS_TOTAL_MAX || (this.#hasWrittenEntries && isHeavy)
  }

  #write(key: string, value: Value, at: number, lifetime: Lifetime): void {
    const own = this.writes.get(key)
    if (own === undefined && !this.#keys.has(key)) this.#account.charge(costs.untouched)
    const replaced = orLost(() => this.#lookUp(key).before)
    const before = replaced === LOST ? undefined : replaced
    const { entryBytes } = this.#writeLimit
    const derive = this.indexes.deriverFor(key)
    if (derive !== undefined)
      maintainIndexes(this.#unchecked(), derive, [key, (own ?? before)?.value ?? null, value], at)
    else if (value !== null) {
      const index = intendedIndex(this.indexes, key, value, this.#account.keyTypes?.has(key) === true)
      if (index !== undefined) this.reportGap({ cause: 'key', index, at })
    }
    if (own !== undefined) {
      const bytes = valueBytes(own.value)
      spendBytes(bytes, this.#account.spend)
      this.#patchBytes -= Buffer.byteLength(key) + entryBytes + bytes
    }
    // The key did not exist before the transaction, so drop any pending write instead of recording a deletion.
    if (value === null && replaced === undefined) {
      if (this.writes.delete(key)) this.#options.onDiscarded?.(key)
      return
    }
    const bytes = valueBytes(value, limits.valueBytesMax)
    this.#checkWritten(value, bytes, at)
    this.#addWrite(
      key,
      value === null ? DELETED : this.#buildEntry(value, this.#visible(own ?? before), lifetime),
      bytes,
      at,
    )
  }

  #addWrite(key: string, written: Written, bytes: number, at: number | undefined): void {
    const { keysMax, entryBytes } = this.#writeLimit
    const isNew = !this.writes.has(key)
    if (isNew && this.writes.size >= keysMax) {
      throw new TokenError('limit_exceeded', `the program writes more than ${keysMax} keys`, at)
    }
    this.#patchBytes += Buffer.byteLength(key) + entryBytes + bytes
    if (this.#patchBytes > limits.patchBytesMax) {
      throw exceeded('patchBytesMax', `writing ${this.#patchBytes} bytes`, this.#patchBytes, at)
    }
    this.writes.set(key, written)
    if (isNew) this.#writtenKeys?.add(key)
  }

  reportGap(gap: IndexGap): void {
    this.gaps ??= []
    const isKnown = this.gaps.some(({ cause, index }) => cause === gap.cause && index.text === gap.index.text)
    if (!isKnown && this.gaps.length < GAPS_MAX) this.gaps.push(gap)
  }

  #mayRead(key: string): boolean {
    return this.#guard?.mayRead(key) !== false
  }

  /**
   * Returns a reader for the entries whose records have the key `start`, or else that prefix. Throws a TokenError unless
   * the program may read those records and the index is ready.
   */
  openIndex(declared: DeclaredIndex, start: string, isKey: boolean, at: number): IndexReader {
    if (this.#guard !== undefined) (isKey ? checkRead : checkScan)(this.#guard, start, at)
    return new IndexReader(this.#unchecked(), this.indexes, declared, start, at)
  }

  /** The methods that skip access checks. Only the code that maintains and reads indexes receives them. */
  #unchecked(): IndexedState {
    this.#indexedState ??= {
      spend: this.#account.spend,
      readAhead: this.#view.readAhead,
      mayRead: (key) => this.#mayRead(key),
      peek: (key) => this.#visible(this.writes.get(key) ?? this.#lookUp(key).before)?.value ?? null,
      forEachEntry: (range, most, at, take) => this.#forEachInRange(range, most, at, take, undefined),
      writeEntry: (entry, assumed, value, isSecret) => this.#writeEntry(entry, assumed, value, isSecret),
      writeCounted: (index, entry, value, isSecret) => this.#writeCounted(index, entry, value, isSecret),
      isExpired: (key) =>
        !this.writes.has(key) && (this.#options.isExpired?.(key) ?? this.#lookUp(key).before === undefined),
      checkDeletions: (prefix, at) => this.#checkDeletions(prefix, at),
      finishDeletion: (key, at) => this.#finishDeletion(key, at),
      reportGap: (gap) => this.reportGap(gap),
    }
    return this.#indexedState
  }

  #writeEntry(entry: string, assumed: Value, value: Value, isSecret: boolean, bytes = valueBytes(value)): void {
    this.#hasWrittenEntries = true
    let known = this.#keys.get(entry)
    if (known === undefined) {
      known = { before: assumed === null ? undefined : { value: assumed, version: 0, revision: 0 }, isRead: false }
      this.#keys.set(entry, known)
    }
    this.#addWrite(entry, value === null ? DELETED : { value, version: 0 }, bytes, this.#account.at)
    if (!isSecret && value === (known.before?.value ?? null)) this.writes.delete(entry)
  }

  /** The cost and the size are fixed, because the counter also summarizes records that the caller may not read. */
  #writeCounted(index: Index, entry: string, value: Value, isSecret: boolean): void {
    this.#account.charge(costs.counter)
    const read = (key: string) => orLost(() => this.#unchecked().peek(key))
    // Only a lost row is still unknown after `read`. It must be replaced, so its assumed value equals no other.
    const write = (key: string, written: Value) => this.#writeEntry(key, false, written, isSecret, COUNTER_BYTES_MAX)
    writeCounted({ read, write }, index, entry, value)
  }

  #checkDeletions(prefix: string, at: number): void {
    this.#options.awaitDeletions?.(prefix)
    for (const owner of this.deferred ?? NONE) {
      this.#account.charge(costs.scan + costs.step * this.writes.size)
      const hasAttached = [...this.writes].some(([key, written]) => written.owner === owner && key.startsWith(prefix))
      if (hasAttached || mayOwnUnder(this.#view, owner, prefix))
        throw deferredError(`the keys of ${JSON.stringify(owner)} cannot be counted or listed`, at)
    }
  }

  #finishDeletion(key: string, at: number): void {
    const entry = this.writes.get(key) ?? this.#lookUp(key).before
    if (entry !== this.#visible(entry)) this.#write(key, null, at, null)
  }

  #buildEntry(value: Value, latest: Written | ViewEntry | undefined, lifetime: Lifetime): Written {
    const isNew = latest === undefined || latest.value === null
    const created = isNew ? undefined : this.#createdOf(latest)
    const version = isNew ? 0 : latest.version + 1
    const written = created === undefined ? { value, version } : { value, version, created }
    if (lifetime === null) return written
    if (typeof lifetime === 'number') return { ...written, expiresMs: Math.trunc(this.#nowMs) + lifetime }
    const { expiresMs, owner } = lifetime === 'keep' ? (latest ?? DELETED) : { ...DELETED, ...lifetime }
    return { ...written, ...(expiresMs !== undefined && { expiresMs }), ...(owner !== undefined && { owner }) }
  }

  #lookUp(key: string): KnownKey {
    const known = this.#keys.get(key)
    if (known !== undefined) return known
    const entry = this.#view.get(key)
    let before = entry === undefined || entry.value === null ? undefined : entry
    // Charge by value size only if the program may read the key. Otherwise a program with write-only access could infer
    // the value's size from the cost.
    if (before !== undefined && this.#mayRead(key)) {
      const value = spendRead(before.value, this.#account.spend)
      if (value !== before.value) before = withValue(before, value)
    }
    const found: KnownKey = { before, isRead: false }
    this.#keys.set(key, found)
    return found
  }

  /** Returns up to `most` key-value pairs from the start of the range, as this transaction sees them. */
  scan(range: ScanRange, most: number, at: number): readonly (readonly [key: string, value: Value])[] {
    const found: [string, Value][] = []
    this.#forEachInRange(range, most, at, (key, value) => found.push([key, value]) > 0, this.#guard)
    return found
  }

  /** Deletes entries from the start of the range. `most` is the maximum number to delete, or null for no limit. */
  deleteAll(range: ScanRange, most: number | null, at: number): void {
    const found: string[] = []
    this.#forEachInRange(
      range,
      most ?? Number.POSITIVE_INFINITY,
      at,
      (key, _, before) => {
        found.push(key)
        // Cache the entry to avoid a second read. Keys written by this transaction are already cached.
        if (!this.#keys.has(key)) this.#keys.set(key, { before, isRead: false })
        return true
      },
      this.#guard,
    )
    for (const key of found) {
      this.#account.charge(costs.entry)
      this.put(key, null, at)
    }
  }

  /**
   * Calls `take` for each key in the range, and stops after `most` calls have returned true. `take` receives the key,
   * the current value, and the entry that was stored before the transaction, if any.
   */
  #forEachInRange(range: ScanRange, most: number, at: number, take: ScanVisitor, guard: Guard | undefined): void {
    const [prefix, from, to = '', isReverse = false] = range
    this.#account.at = at
    this.#account.charge(costs.scan)
    if (guard !== undefined) checkScan(guard, prefix, at)
    if (most === 0) return
    let left = most
    const own = this.#sortedWrittenKeys()
    const step = isReverse ? -1 : 1
    const first = firstIndex(own, maxKey(prefix || FIRST_USER_KEY, from))
    const end = own.length === 0 ? 0 : firstIndex(own, endOfScan(prefix, to))
    let next = isReverse ? end - 1 : first
    const ownKey = () => (next >= first && next < end ? own[next] : undefined)
    for (const [key, entry] of this.#view.scan(...range)) {
      let mine = ownKey()
      for (; mine !== undefined && step * compareKeys(mine, key) < 0; mine = ownKey()) {
        next += step
        if (this.#visitKey(mine, undefined, take)) left -= 1
        if (left === 0) return
      }
      const isOwn = mine === key
      if (isOwn) next += step
      if (this.#visitKey(key, entry, take, isOwn)) left -= 1
      if (left === 0) return
    }
    for (let mine = ownKey(); mine !== undefined && left > 0; mine = ownKey()) {
      next += step
      if (this.#visitKey(mine, undefined, take)) left -= 1
    }
  }

  /**
   * Passes a scanned key to `take` and returns its result. For a deleted key, skips `take` and returns false. We charge for
   * deleted keys too, because skipping them takes time.
   */
  #visitKey(key: string, entry: ViewEntry | undefined, take: ScanVisitor, isOwn = true): boolean {
    this.#spendOnScan(costs.entry)
    const shown = this.#visible((isOwn ? this.writes.get(key) : undefined) ?? entry)?.value ?? null
    if (shown === null) return false
    return take(key, spendRead(shown, this.#spendOnScan), entry)
  }

  #sortedWrittenKeys(): readonly string[] {
    if (this.writes.size === 0) return NONE
    this.#writtenKeys ??= new OwnKeys(this.writes.keys())
    return this.#writtenKeys.sorted()
  }

  #checkWritten(value: Value, bytes: number, at: number): void {
    if (bytes === Number.POSITIVE_INFINITY) throw tooDeep('a value', at)
    // `decodedBytes` is slow, so call it only if the value might exceed the limit.
    const size = bytes * DECODED_RATIO_MAX > limits.valueBytesMax ? decodedBytes(value, limits.valueBytesMax) : bytes
    if (size > limits.valueBytesMax) {
      // For a list or map, `size` is only a lower bound, because `decodedBytes` stops once the limit is exceeded.
      const what = `a value of ${size} bytes${typeof value === 'string' ? '' : ' or more'}`
      throw exceeded('valueBytesMax', what, size, at)
    }
    spendBytes(bytes, this.#account.spend)
  }
}

/**
 * Deleting an owner also deletes the keys that it owns. If deleting them all would exceed a limit, the program is rerun
 * with the caps below, and later transactions delete the remaining keys (see `RunOptions.ownedMax`).
 */
const CASCADE_KEYS_PER_OWNER_MAX = 100
const CASCADE_KEYS_TOTAL_MAX = 1_000

const GAPS_MAX = 5

const READS_TOO_MUCH = `: the program reads too much; read fewer entries at a time, with scan prefix after key limit n; see ${PAGING_RECIPE}`

/** Spreading is slow here, because entries have many shapes. */
function withValue({ version, revision, expiresMs, owner, created }: ViewEntry, value: Value): ViewEntry {
  return { value, version, revision, expiresMs, owner, created } as ViewEntry
}

function deferredError(what: string, at: number): TokenError {
  const problem = `${what}, because this transaction deletes too many owned keys`
  return new TokenError('limit_exceeded', `${problem}; use two transactions`, at)
}

type ScanVisitor = (key: string, value: Value, before: ViewEntry | undefined) => boolean

const DELETED: Written = { value: null, version: 0 }

interface KnownKey {
  /** The key's entry as it was before the transaction, or undefined if the key did not exist. */
  readonly before: ViewEntry | undefined
  /** Whether the key is in the read set, which is returned as `RunResult.reads`. */
  isRead: boolean
}

/** The per-entry overhead in an encoded patch: the revision, version, expiry time and protobuf tags. */
const ENTRY_BYTES = 40
const DEFAULT_WRITE_LIMIT = { keysMax: Number.POSITIVE_INFINITY, entryBytes: ENTRY_BYTES }

const NONE: readonly string[] = []
