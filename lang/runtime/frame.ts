import type { CallContext, OwnedPage } from '../builtins/builtin.ts'
import type { Facts } from '../compile/check.ts'
import { exceeded, TokenError } from '../errors.ts'
import { endOfScan, HIDDEN_OWNER, later } from '../keys.ts'
import { costs, limits } from '../limits.ts'
import { DECODED_RATIO_MAX, decodedBytes, spendRead, valueBytes } from '../size.ts'
import type { Value } from '../value.ts'
import { compareKeys, type Spend, spendBytes, tooDeep } from '../values.ts'
import { checkRead, checkScan, checkWrite } from './guard.ts'
import { NullJoins } from './null-joins.ts'
import { firstIndex, OwnKeys } from './own-keys.ts'
import { Ownership } from './ownership.ts'
import type { Guard, ProgramView, RunOptions, ScanRange, ViewEntry, Written } from './run.ts'
import { RunNotes } from './run-notes.ts'
import type { Lifetime } from './ttl.ts'

/** One execution of a program: its variables, reads, writes and cost. */
export class Frame implements CallContext {
  /** The variables of the innermost call, by slot. An unassigned variable is stored as undefined and reads as null. */
  variables: (Value | undefined)[]
  /** The lists and maps referenced only by their variable, indexed by slot. See `compile/in-place.ts`. */
  owned: (Value | undefined)[]
  /** Indexed by slot. */
  readonly literals: readonly Value[]
  /** Contains every parameter that the text uses. */
  readonly parameters: ReadonlyMap<string, Value>
  /** Whether the strict rules of modules apply. */
  readonly isStrict: boolean
  readonly notes = new RunNotes()
  readonly nowMs: number
  readonly scanEntriesMax: number
  readonly writes = new Map<string, Written>()
  /** Undefined if the program has no `delete scan`. */
  readonly nullJoins: NullJoins | undefined
  /**
   * The deleted owners whose keys are left for later transactions to delete. Undefined if this execution deletes all
   * owned keys together with their owners.
   */
  readonly deferred: Set<string> | undefined
  /** The number of owned keys that this execution has deleted or tried to delete along with their owners. */
  ownedDeleted = 0
  /** Caches type checks. For each call argument, holds the last list or map passed and the result of checking it. */
  checkedArguments: Map<object, { readonly value: Value; readonly checked: Value }> | undefined = undefined
  /** The cost so far. */
  cost = 0
  /** The value passed to `return` or `abort`, or null if there is none. */
  value: Value = null
  /** Whether the program ran `abort`, in which case nothing is written. */
  hasAborted = false
  readonly #view: ProgramView
  readonly #uuid: (() => string) | undefined
  readonly #guard: Guard | undefined
  /** The entries that the view has returned, so that each key is looked up once. */
  readonly #keys = new Map<string, KnownKey>()
  /** Created on first use. */
  #ownership: Ownership | undefined = undefined
  /** The sorted keys of `writes`; undefined until a scan needs them. May contain keys since removed from `writes`. */
  #ownKeys: OwnKeys | undefined = undefined
  /** The shared owners whose keys have already passed the write permission check. Created on first use. */
  #writableOwners: Set<string> | undefined = undefined
  readonly #costMax: number
  readonly #ownedMax: number
  readonly #writeLimit: NonNullable<RunOptions['writeLimit']>
  readonly #onProgress: (() => void) | undefined
  /** The cost threshold for the next progress report or `#costMax` check. */
  #checkAt: number
  #patchBytes = 0
  /** The current token, for errors. */
  #at: number | undefined = undefined

  /** If `defers` is true, the keys of large owners are left for later transactions to delete (see `deferred`). */
  constructor(
    facts: Facts,
    literals: readonly Value[],
    parameters: ReadonlyMap<string, Value>,
    view: ProgramView,
    options: RunOptions,
    defers: boolean,
  ) {
    this.variables = new Array<Value | undefined>(facts.variables.size)
    this.owned = facts.changed.size === 0 ? NONE_OWNED : []
    this.isStrict = facts.isStrict
    this.literals = literals
    this.parameters = parameters
    this.nullJoins = facts.deletesRanges ? new NullJoins() : undefined
    this.deferred = defers ? new Set() : undefined
    this.#ownedMax = options.ownedMax ?? Number.POSITIVE_INFINITY
    this.#writeLimit = options.writeLimit ?? USUAL_WRITE_LIMIT
    this.#view = view
    this.nowMs = options.nowMs ?? 0
    this.scanEntriesMax = options.scanEntriesMax ?? limits.scanEntriesMax
    this.#uuid = options.uuid
    this.#guard = options.guard
    this.#costMax = options.costMax ?? limits.costMax
    this.#onProgress = options.onProgress
    this.#checkAt = Math.min(this.#costMax, PROGRESS_UNITS)
  }

  /** Ends the program with this value. */
  end(value: Value, hasAborted: boolean, at: number): void {
    if (valueBytes(value) === Number.POSITIVE_INFINITY) throw tooDeep('the returned value', at)
    this.value = value
    this.hasAborted = hasAborted
  }

  /** Charges `units` of work (by default, one step) at this token. */
  step(at: number, units: number = costs.step): void {
    this.#at = at
    this.#count(units)
  }

  readonly spend: Spend = (units) => this.#count(units)

  readonly #spendOnScan: Spend = (units) => this.#count(units, READS_TOO_MUCH)

  #count(units: number, advice = DOES_TOO_MUCH): void {
    this.cost += units
    if (this.cost <= this.#checkAt) return
    const bound = this.#costMax
    if (this.cost > bound) throw exceeded('costMax', `a cost of ${this.cost}`, this.cost, this.#at, { bound, advice })
    this.#checkAt = Math.min(bound, this.cost + PROGRESS_UNITS)
    this.#onProgress?.()
  }

  uuid(): string {
    if (this.#uuid === undefined) throw new TokenError('invalid_argument', 'uuid() is not available here', this.#at)
    return this.#uuid()
  }

  /**
   * Returns the key's value as this transaction sees it, and adds the key to the read set. `RunResult.reads` reports
   * the value from before the transaction.
   */
  get(key: string, at: number): Value {
    const entry = this.#entry(key, at)
    this.#known(key).isRead = true
    return entry?.value ?? null
  }

  exists(key: string, at: number): boolean {
    return (this.#entry(key, at)?.value ?? null) !== null
  }

  /** The number of puts since the one that created the key; null if the key does not exist. */
  version(key: string, at: number): Value {
    const entry = this.#entry(key, at)
    return entry === undefined || entry.value === null ? null : BigInt(entry.version)
  }

  /** The revision of the transaction that last wrote the key, which may be this one; 0 if the key does not exist. */
  revision(key: string, at: number): bigint {
    const entry = this.#entry(key, at)
    return entry === undefined || entry.value === null ? 0n : BigInt(this.#revisionOf(entry))
  }

  #revisionOf(entry: Written | ViewEntry): number {
    return 'revision' in entry ? entry.revision : this.#view.revision + 1
  }

  /** The revision of the transaction that created the key; undefined if that is not known. */
  #createdOf(entry: Written | ViewEntry): number | undefined {
    return entry.created ?? (entry.version === 0 ? this.#revisionOf(entry) : undefined)
  }

  /**
   * Returns the value and metadata of a key. Unset properties are omitted, as is `created` if it is unknown. An owner
   * that the program may not read is reported as `HIDDEN_OWNER`, so that the key does not look permanent.
   */
  entry(key: string, at: number): Value {
    const entry = this.#entry(key, at)
    if (entry === undefined || entry.value === null) return null
    const { value, version, expiresMs, owner } = entry
    const created = this.#createdOf(entry)
    const properties = new Map<string, Value>()
    // Insert in name order, because all maps are sorted.
    if (created !== undefined) properties.set('created', BigInt(created))
    if (expiresMs !== undefined) properties.set('expires', BigInt(expiresMs))
    if (owner !== undefined) properties.set('owner', this.#guard?.mayRead(owner) === false ? HIDDEN_OWNER : owner)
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

  /** The entry of the key as this transaction sees it. */
  #entry(key: string, at: number): Written | ViewEntry | undefined {
    this.#at = at
    this.#count(costs.get)
    if (this.#guard !== undefined) checkRead(this.#guard, key, at)
    return this.#visible(this.writes.get(key) ?? this.#known(key).before)
  }

  /** Hides the keys of deferred owners. */
  #visible<T extends Written>(entry: T | undefined): T | undefined {
    return entry?.owner !== undefined && this.deferred?.has(entry.owner) === true ? undefined : entry
  }

  /**
   * Adds a key to the read set for a `get` that appears in the text but may not have run. Costs as much as the `get`.
   */
  addToReadSet(key: string): void {
    if (this.#keys.get(key)?.isRead === true) return
    this.#count(costs.get)
    this.#known(key).isRead = true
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
    const isShown = (each: string) => guard?.mayRead(each) !== false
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
    if (this.#ownershipOf(owner)?.hasKeyOutside(owner, prefixes, () => this.#count(costs.scan)) !== true) return
    throw new TokenError('not_allowed', `the access token may not ${right} all keys of ${JSON.stringify(owner)}`, at)
  }

  /** Each owner is checked only once, because the program can only attach keys that it may write. */
  #checkOwnedWritable(owner: string, guard: Guard, at: number): void {
    this.#writableOwners ??= new Set()
    if (!this.#writableOwners.has(owner)) this.#checkOwned(owner, guard, 'write', at)
    this.#writableOwners.add(owner)
  }

  #ownedBy(owner: string): Iterable<string> {
    return this.#ownershipOf(owner)?.of(owner) ?? NONE
  }

  /** Returns the ownership tracker, or undefined if `owner` is known to have no keys. */
  #ownershipOf(owner: string): Ownership | undefined {
    if (this.#view.owned === undefined && this.#ownership === undefined) return undefined
    if (this.deferred?.has(owner) === true) return undefined
    this.#ownership ??= new Ownership(this.#view, this.#ownerOf)
    return this.#ownership
  }

  /** Returns the current owner of a key and charges for the lookup. */
  readonly #ownerOf = (key: string): string | undefined => {
    this.#count(costs.entry + (this.#keys.has(key) ? 0 : costs.untouched))
    return (this.writes.get(key) ?? this.#known(key).before)?.owner
  }

  /** Writes a value. Null deletes the key and all keys that it owns. */
  put(key: string, value: Value, at: number, lifetime: Lifetime = null): void {
    this.#at = at
    const guard = this.#guard
    if (guard !== undefined) checkWrite(guard, key, at)
    if (guard?.isSharedOwner?.(key) === true) this.#checkOwnedWritable(key, guard, at)
    if (value !== null && this.deferred?.has(key) === true) throw recreatedTooSoon(key, at)
    if (typeof lifetime === 'object' && lifetime !== null && value !== null) {
      if (guard?.isSharedOwner?.(lifetime.owner) === true) this.#checkOwnedWritable(lifetime.owner, guard, lifetime.at)
      // Attaching a key requires write access to the owner, because it makes the owner more expensive to delete.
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
      this.ownedDeleted += 1
      const isBeyondMax = this.ownedDeleted > this.#ownedMax
      if (this.deferred === undefined) {
        if (isBeyondMax)
          throw new TokenError('limit_exceeded', `the deleted keys own more than ${this.#ownedMax} keys`, at)
      } else if (isBeyondMax || count > SMALL_OWNER_KEYS || this.ownedDeleted > SMALL_OWNERS_KEYS) {
        // An owner created by this transaction is never deferred, because it owns only keys that this transaction
        // wrote.
        if (this.#known(owner).before !== undefined) return void this.deferred.add(owner)
      }
      this.#write(key, null, at, null)
    }
  }

  #write(key: string, value: Value, at: number, lifetime: Lifetime): void {
    const own = this.writes.get(key)
    if (own === undefined && !this.#keys.has(key)) this.#count(costs.untouched)
    const { before } = this.#known(key)
    const { keysMax, entryBytes } = this.#writeLimit
    if (own !== undefined) {
      const bytes = valueBytes(own.value)
      spendBytes(bytes, this.spend)
      this.#patchBytes -= Buffer.byteLength(key) + entryBytes + bytes
    }
    // Deleting a key that did not exist before the transaction leaves no trace.
    if (value === null && before === undefined) {
      this.writes.delete(key)
      return
    }
    const bytes = valueBytes(value, limits.valueBytesMax)
    this.#checkWritten(value, bytes, at)
    if (own === undefined && this.writes.size >= keysMax) {
      throw new TokenError('limit_exceeded', `the program writes more than ${keysMax} keys`, at)
    }
    this.#patchBytes += Buffer.byteLength(key) + entryBytes + bytes
    if (this.#patchBytes > limits.patchBytesMax) {
      throw exceeded('patchBytesMax', `writing ${this.#patchBytes} bytes`, this.#patchBytes, at)
    }
    this.writes.set(key, value === null ? DELETED : this.#written(value, this.#visible(own ?? before), lifetime))
    if (own === undefined) this.#ownKeys?.add(key)
  }

  #written(value: Value, latest: Written | ViewEntry | undefined, lifetime: Lifetime): Written {
    const isNew = latest === undefined || latest.value === null
    const created = isNew ? undefined : this.#createdOf(latest)
    const version = isNew ? 0 : latest.version + 1
    // Most entries never expire, so they omit the expiry property.
    const written = created === undefined ? { value, version } : { value, version, created }
    if (lifetime === null) return written
    if (typeof lifetime === 'number') return { ...written, expiresMs: Math.trunc(this.nowMs) + lifetime }
    const { expiresMs, owner } = lifetime === 'keep' ? (latest ?? DELETED) : { ...DELETED, ...lifetime }
    return { ...written, ...(expiresMs !== undefined && { expiresMs }), ...(owner !== undefined && { owner }) }
  }

  #known(key: string): KnownKey {
    const known = this.#keys.get(key)
    if (known !== undefined) return known
    const entry = this.#view.get(key)
    let before = entry === undefined || entry.value === null ? undefined : entry
    // The cost must not reveal the size of a value that the program overwrites but may not read.
    if (before !== undefined && this.#guard?.mayRead(key) !== false) {
      const value = spendRead(before.value, this.spend)
      if (value !== before.value) before = { ...before, value }
    }
    const found: KnownKey = { before, isRead: false }
    this.#keys.set(key, found)
    return found
  }

  /** Returns up to `most` key-value pairs from the start of the range, as this transaction sees them. */
  scan(range: ScanRange, most: number, at: number): readonly Value[] {
    const found: Value[] = []
    this.#each(range, most, at, (key, value) => found.push([key, value]))
    return found
  }

  /** Deletes the first `most` entries in the range, or all of them if `most` is null. */
  deleteAll(range: ScanRange, most: number | null, at: number): void {
    const found: string[] = []
    this.#each(range, most ?? Number.POSITIVE_INFINITY, at, (key, _, before) => {
      found.push(key)
      // Cache the entry to avoid a second read. Keys written by this transaction are already cached.
      if (!this.#keys.has(key)) this.#keys.set(key, { before, isRead: false })
    })
    for (const key of found) {
      this.#count(costs.entry)
      this.put(key, null, at)
    }
  }

  /**
   * Calls `take` for the first `most` entries in the range. Its `before` argument is the entry from before the
   * transaction, if any.
   */
  #each(range: ScanRange, most: number, at: number, take: Take): void {
    const [prefix, from, to = '', isReverse = false] = range
    this.#at = at
    this.#count(costs.scan)
    if (this.#guard !== undefined) checkScan(this.#guard, prefix, at)
    if (most === 0) return
    let left = most
    const own = this.#sortedOwnKeys()
    const step = isReverse ? -1 : 1
    const first = firstIndex(own, later(prefix, from))
    const end = own.length === 0 ? 0 : firstIndex(own, endOfScan(prefix, to))
    let next = isReverse ? end - 1 : first
    const ownKey = () => (next >= first && next < end ? own[next] : undefined)
    for (const [key, entry] of this.#view.scan(...range)) {
      let mine = ownKey()
      for (; mine !== undefined && step * compareKeys(mine, key) < 0; mine = ownKey()) {
        next += step
        if (this.#show(mine, undefined, take)) left -= 1
        if (left === 0) return
      }
      const isOwn = mine === key
      if (isOwn) next += step
      if (this.#show(key, entry, take, isOwn)) left -= 1
      if (left === 0) return
    }
    for (let mine = ownKey(); mine !== undefined && left > 0; mine = ownKey()) {
      next += step
      if (this.#show(mine, undefined, take)) left -= 1
    }
  }

  /**
   * Passes the key's current value to `take`, or returns false if there is none. Keys deleted by this transaction are
   * charged like any other, because there may be many of them.
   */
  #show(key: string, entry: ViewEntry | undefined, take: Take, isOwn = true): boolean {
    this.#spendOnScan(costs.entry)
    const shown = this.#visible((isOwn ? this.writes.get(key) : undefined) ?? entry)?.value ?? null
    if (shown === null) return false
    take(key, spendRead(shown, this.#spendOnScan), entry)
    return true
  }

  #sortedOwnKeys(): readonly string[] {
    if (this.writes.size === 0) return NONE
    this.#ownKeys ??= new OwnKeys(this.writes.keys())
    return this.#ownKeys.sorted()
  }

  #checkWritten(value: Value, bytes: number, at: number): void {
    if (bytes === Number.POSITIVE_INFINITY) throw tooDeep('a value', at)
    // Measuring encoded parts takes time, so it is skipped for values that are certainly small enough.
    const size = bytes * DECODED_RATIO_MAX > limits.valueBytesMax ? decodedBytes(value, limits.valueBytesMax) : bytes
    if (size > limits.valueBytesMax) {
      // For lists and maps, `size` is only a lower bound, because counting stops at the limit.
      const what = `a value of ${size} bytes${typeof value === 'string' ? '' : ' or more'}`
      throw exceeded('valueBytesMax', what, size, at)
    }
    spendBytes(bytes, this.spend)
  }
}

/**
 * An execution that defers deletions still deletes up to `SMALL_OWNER_KEYS` keys per owner, and up to
 * `SMALL_OWNERS_KEYS` keys in total.
 */
const SMALL_OWNER_KEYS = 100
const SMALL_OWNERS_KEYS = 1_000

/** The cost between two calls of `onProgress`. */
const PROGRESS_UNITS = 4_000

const DOES_TOO_MUCH = ': the program does too much; split it into several transactions'
const READS_TOO_MUCH = ': the program reads too much; read fewer entries at a time, with scan prefix after key limit n'

function recreatedTooSoon(owner: string, at: number): TokenError {
  const problem = `${JSON.stringify(owner)} cannot be written again, because this transaction deletes too many owned keys`
  return new TokenError('limit_exceeded', `${problem}; use two transactions`, at)
}

type Take = (key: string, value: Value, before: ViewEntry | undefined) => void

const DELETED: Written = { value: null, version: 0 }

interface KnownKey {
  /** The entry from before the transaction; undefined if the key did not exist. */
  readonly before: ViewEntry | undefined
  /** Whether the key is in the read set, which is returned as `RunResult.reads`. */
  isRead: boolean
}

/** The size of the revision, the version, the time of expiry and the tags of an entry in a patch. */
const ENTRY_BYTES = 40
const USUAL_WRITE_LIMIT = { keysMax: Number.POSITIVE_INFINITY, entryBytes: ENTRY_BYTES }

const NONE: readonly string[] = []
/** Shared by all frames whose program changes no variable in place, so it always stays empty. */
const NONE_OWNED: (Value | undefined)[] = []
