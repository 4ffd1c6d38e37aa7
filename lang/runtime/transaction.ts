import type { DeclaredIndex } from '../ast.ts'
import type { OwnedPage } from '../builtins/builtin.ts'
import { exceeded, TokenError } from '../errors.ts'
import { Catalog } from '../indexes/catalog.ts'
import { type IndexGap, intendedIndex } from '../indexes/gaps.ts'
import { HIDDEN_OWNER } from '../keys.ts'
import { costs, limits } from '../limits.ts'
import { DECODED_RATIO_MAX, decodedBytes, valueBytes } from '../size.ts'
import type { Value } from '../value.ts'
import { compareKeys, spendBytes, tooDeep } from '../value-operations.ts'
import { BufferedView, type CostAccount, DELETED, deferredError, NONE } from './buffered-view.ts'
import { checkRead, checkScan, checkWrite } from './guard.ts'
import { IndexReader } from './index-reader.ts'
import { maintainIndexes } from './index-upkeep.ts'
import { IndexedState } from './indexed-state.ts'
import { LOST, orLost } from './lost.ts'
import { Ownership } from './ownership.ts'
import type { Guard, ProgramView, RunOptions, ScanRange, ViewEntry, Written } from './run.ts'
import type { Lifetime } from './ttl.ts'

/** The reads and writes of one execution. Checks the caller's access, and applies the rules for owners and lifetimes. */
export class Transaction {
  readonly indexes: Catalog
  readonly #buffer: BufferedView
  /** The number of owned keys that cascading deletes have visited so far. */
  #ownedVisited = 0
  /** The same, without the deletes that were undone. */
  #ownedDeleted = 0
  readonly #account: CostAccount
  readonly #nowMs: number
  readonly #view: ProgramView
  readonly #options: RunOptions
  readonly #guard: Guard | undefined
  /** Tracks which keys belong to which owner. Created on first use. */
  #ownership: Ownership | undefined = undefined
  /** The owners that have already passed `#checkOwnedWritable`. Created on first use. */
  #writableOwners: Set<string> | undefined = undefined
  readonly #ownedMax: number | undefined
  #indexedState: IndexedState | undefined = undefined

  /** `defers` allows a large cascading delete to finish in later transactions. See `BufferedView.deferred`. */
  constructor(view: ProgramView, account: CostAccount, options: RunOptions, defers: boolean) {
    this.#buffer = new BufferedView(view, account, options, defers)
    this.#ownedMax = options.ownedMax
    this.#view = view
    this.indexes = options.indexes ?? Catalog.EMPTY
    this.#account = account
    this.#nowMs = options.nowMs ?? 0
    this.#options = options
    this.#guard = options.guard
  }

  get writes(): Map<string, Written> {
    return this.#buffer.writes
  }

  get deferred(): ReadonlySet<string> | undefined {
    return this.#buffer.deferred
  }

  get gaps(): IndexGap[] | undefined {
    return this.#indexedState?.gaps
  }

  /** See `RunUsage`. */
  get isCostElastic(): boolean {
    return this.#ownedVisited > 0 && this.#ownedMax !== undefined
  }

  /**
   * Calls `act`, and undoes its writes if it returns undefined. Its reads remain, because they have decided the outcome.
   * If `act` throws, the transaction must be abandoned.
   */
  withSavepoint<T>(act: () => T | undefined): T | undefined {
    const buffer = this.#buffer
    const { undoLog: outer, patchBytes, loggedWrites } = buffer
    const ownedDeleted = this.#ownedDeleted
    const log = outer ?? []
    const { length } = log
    buffer.undoLog = log
    const result = act()
    buffer.undoLog = outer
    if (result !== undefined) return result
    this.#account.charge(costs.step * (buffer.loggedWrites - loggedWrites))
    for (const undo of log.splice(length).reverse()) undo()
    buffer.patchBytes = patchBytes
    buffer.loggedWrites = loggedWrites
    this.#ownedDeleted = ownedDeleted
    return undefined
  }

  /**
   * Returns the key's current value, taking this transaction's writes into account. Also adds the key to the read set.
   * The read set always holds the value that the key had before the transaction.
   */
  get(key: string, at: number): Value {
    const entry = this.#entry(key, at)
    this.#buffer.lookUp(key).isRead = true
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
    this.#buffer.revealRevision(key)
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
    this.#buffer.revealRevision(key)
    const { value, version, expiresMs, owner } = entry
    const created = this.#createdOf(entry)
    const properties = new Map<string, Value>()
    // Insert the properties in alphabetical order, because the language's maps must be sorted by key.
    if (created !== undefined) properties.set('created', BigInt(created))
    if (expiresMs !== undefined) properties.set('expires', BigInt(expiresMs))
    if (owner !== undefined) properties.set('owner', this.#buffer.mayRead(owner) ? owner : HIDDEN_OWNER)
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
    return this.#buffer.visible(this.#buffer.latest(key))
  }

  /**
   * Adds a key to the read set and charges for one `get`.
   *
   * The language guarantees that a key known in advance, as in `get "k"` or `get $key`, is in the read set even if the
   * `get` is never reached. We use this method to add such keys after the program has run.
   */
  addToReadSet(key: string): void {
    if (this.#buffer.keys.get(key)?.isRead === true) return
    this.#account.charge(costs.get)
    this.#buffer.lookUp(key).isRead = true
  }

  /** Returns the entries in the read set as they were before the transaction, in key order. */
  readEntries(): readonly (readonly [key: string, before: ViewEntry])[] {
    const entries: [string, ViewEntry][] = []
    for (const [key, { before, isRead }] of this.#buffer.keys)
      if (isRead && before !== undefined) entries.push([key, before])
    return entries.length > 1 ? entries.sort(([a], [b]) => compareKeys(a, b)) : entries
  }

  /** The keys owned by `key`, in order, excluding those that the program may not read. */
  keysOwnedBy(key: string, at: number, page?: OwnedPage): readonly string[] {
    this.#entry(key, at)
    const guard = this.#guard
    if (guard?.isSharedOwner?.(key) === true) this.#checkOwned(key, guard, 'read', at)
    const isShown = (each: string) => this.#buffer.mayRead(each)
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
    if (this.#buffer.deferred?.has(owner) === true) return undefined
    this.#ownership ??= new Ownership(this.#view, this.#ownerOf)
    return this.#ownership
  }

  /** Returns the current owner of a key and charges for the lookup. */
  readonly #ownerOf = (key: string): string | undefined => {
    this.#account.charge(costs.entry + (this.#buffer.keys.has(key) ? 0 : costs.untouched))
    return this.#buffer.latest(key)?.owner
  }

  /** Writes a value. Null deletes the key and all keys that it owns. */
  put(key: string, value: Value, at: number, lifetime: Lifetime = null): void {
    this.#account.at = at
    const guard = this.#guard
    if (guard !== undefined) checkWrite(guard, key, at)
    if (guard?.isSharedOwner?.(key) === true) this.#checkOwnedWritable(key, guard, at)
    if (value !== null && this.#buffer.deferred?.has(key) === true)
      throw deferredError(`${JSON.stringify(key)} cannot be written again`, at)
    if (typeof lifetime === 'object' && lifetime !== null && value !== null) {
      if (guard?.isSharedOwner?.(lifetime.owner) === true) this.#checkOwnedWritable(lifetime.owner, guard, lifetime.at)
      // Attaching a key to an owner requires write access to that owner, because each attached key makes the owner more
      // expensive to delete.
      else if (guard !== undefined) checkWrite(guard, lifetime.owner, lifetime.at)
      this.#ownership ??= new Ownership(this.#view, this.#ownerOf)
      const entry = this.#entry(lifetime.owner, lifetime.at)
      this.#ownership.add(lifetime.owner, entry, key, lifetime.at, this.#buffer.undoLog)
    }
    this.#write(key, value, at, lifetime)
    if (value === null) this.#deleteOwned(key, at)
  }

  #deleteOwned(owner: string, at: number): void {
    let count = 0
    for (const key of this.#ownedBy(owner)) {
      count += 1
      this.#ownedVisited += 1
      this.#ownedDeleted += 1
      const isBeyondMax = this.#ownedDeleted > (this.#ownedMax ?? Number.POSITIVE_INFINITY)
      if (this.#buffer.deferred === undefined) {
        if (isBeyondMax)
          throw new TokenError('limit_exceeded', `the deleted keys own more than ${this.#ownedMax} keys`, at)
      } else if (isBeyondMax || count > CASCADE_KEYS_PER_OWNER_MAX || this.#isCascadeSpent) {
        // The cascading delete is too large, so leave the remaining keys to later transactions. This works only if the
        // owner is already in the store. If this transaction created the owner, we must delete all of its keys now.
        if (this.#buffer.lookUp(owner).before !== undefined) {
          this.#buffer.undoLog?.push(() => this.#buffer.deferred?.delete(owner))
          return void this.#buffer.deferred.add(owner)
        }
      }
      this.#write(key, null, at, null)
    }
  }

  /** The number of keys does not bound the upkeep of their indexes. */
  get #isCascadeSpent(): boolean {
    const isHeavy = this.#account.cost > this.#account.costMax / 2 || this.#buffer.patchBytes > limits.patchBytesMax / 4
    return this.#ownedVisited > CASCADE_KEYS_TOTAL_MAX || (this.#indexedState?.hasWritten === true && isHeavy)
  }

  #write(key: string, value: Value, at: number, lifetime: Lifetime): void {
    const own = this.#buffer.writes.get(key)
    if (own === undefined && !this.#buffer.keys.has(key)) this.#account.charge(costs.untouched)
    const replaced = orLost(() => this.#buffer.lookUp(key).before)
    const before = replaced === LOST ? undefined : replaced
    const { entryBytes } = this.#buffer.writeLimit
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
      this.#buffer.patchBytes -= Buffer.byteLength(key) + entryBytes + bytes
    }
    // The key did not exist before the transaction, so drop any pending write instead of recording a deletion.
    if (value === null && replaced === undefined) {
      if (this.#buffer.removeWrite(key)) this.#options.onDiscarded?.(key)
      return
    }
    const bytes = valueBytes(value, limits.valueBytesMax)
    this.#checkWritten(value, bytes, at)
    this.#buffer.addWrite(
      key,
      value === null ? DELETED : this.#buildEntry(value, this.#buffer.visible(own ?? before), lifetime),
      bytes,
      at,
    )
  }

  reportGap(gap: IndexGap): void {
    this.#unchecked().reportGap(gap)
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
    this.#indexedState ??= new IndexedState(this.#buffer, this.#options, (key, at) => this.#write(key, null, at, null))
    return this.#indexedState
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

  /** Returns up to `most` key-value pairs from the start of the range, as this transaction sees them. */
  scan(range: ScanRange, most: number, at: number): readonly (readonly [key: string, value: Value])[] {
    const found: [string, Value][] = []
    this.#buffer.forEachInRange(range, most, at, (key, value) => found.push([key, value]) > 0, this.#guard)
    return found
  }

  /** Deletes entries from the start of the range. `most` is the maximum number to delete, or null for no limit. */
  deleteAll(range: ScanRange, most: number | null, at: number): void {
    const found: string[] = []
    this.#buffer.forEachInRange(
      range,
      most ?? Number.POSITIVE_INFINITY,
      at,
      (key, _, before) => {
        found.push(key)
        // Cache the entry to avoid a second read. Keys written by this transaction are already cached.
        if (!this.#buffer.keys.has(key)) this.#buffer.keys.set(key, { before, isRead: false })
        return true
      },
      this.#guard,
    )
    for (const key of found) {
      this.#account.charge(costs.entry)
      this.put(key, null, at)
    }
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
