import { exceeded, TokenError } from '../errors.ts'
import { endOfScan, FIRST_USER_KEY, maxKey } from '../keys.ts'
import { costs, limits, PAGING_RECIPE } from '../limits.ts'
import { spendRead } from '../size.ts'
import type { Value } from '../value.ts'
import { compareKeys, type Spend } from '../value-operations.ts'
import { checkScan } from './guard.ts'
import { firstIndex, OwnKeys } from './own-keys.ts'
import type { Guard, ProgramView, RunOptions, ScanRange, ViewEntry, Written } from './run.ts'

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

/** The store with one transaction's writes on top. Enforces the limits on writes. Callers must check access to keys. */
export class BufferedView {
  readonly view: ProgramView
  readonly account: CostAccount
  readonly writes = new Map<string, Written>()
  /**
   * The owners whose cascading delete was too large for this transaction. Later transactions delete the remaining keys.
   * Undefined if this transaction must delete everything itself.
   */
  readonly deferred: Set<string> | undefined
  /** Caches the entries read from the view, so that each key is looked up only once. */
  readonly keys = new Map<string, KnownKey>()
  readonly writeLimit: NonNullable<RunOptions['writeLimit']>
  patchBytes = 0
  readonly #guard: Guard | undefined
  /**
   * The written keys in sorted order, built when a scan first needs them. May include keys that have since been removed
   * from `writes`.
   */
  #writtenKeys: OwnKeys | undefined = undefined
  /** Reverses each change since the outermost open savepoint, oldest first. Undefined outside `try`. */
  undoLog: (() => void)[] | undefined = undefined
  /**
   * The number of writes in `undoLog`. Only these are charged, because the other entries can depend on values that the
   * program may not read.
   */
  loggedWrites = 0
  /** The keys whose uncommitted revision was read inside `try`. */
  #revealed: Set<string> | undefined = undefined
  readonly #onDiscarded: RunOptions['onDiscarded']

  constructor(view: ProgramView, account: CostAccount, options: RunOptions, defers: boolean) {
    this.view = view
    this.account = account
    this.deferred = defers ? new Set() : undefined
    this.writeLimit = options.writeLimit ?? DEFAULT_WRITE_LIMIT
    this.#guard = options.guard
    this.#onDiscarded = options.onDiscarded
  }

  readonly #spendOnScan: Spend = (units) => this.account.charge(units, READS_TOO_MUCH)

  mayRead(key: string): boolean {
    return this.#guard?.mayRead(key) !== false
  }

  lookUp(key: string): KnownKey {
    const known = this.keys.get(key)
    if (known !== undefined) return known
    const entry = this.view.get(key)
    let before = entry === undefined || entry.value === null ? undefined : entry
    // Charge by value size only if the program may read the key. Otherwise a program with write-only access could infer
    // the value's size from the cost.
    if (before !== undefined && this.mayRead(key)) {
      const value = spendRead(before.value, this.account.spend)
      if (value !== before.value) before = withValue(before, value)
    }
    const found: KnownKey = { before, isRead: false }
    this.keys.set(key, found)
    return found
  }

  /** Returns the transaction's write to the key, or else the stored entry. See also `visible`. */
  latest(key: string): Written | ViewEntry | undefined {
    return this.writes.get(key) ?? this.lookUp(key).before
  }

  /**
   * Returns the entry, or undefined if this transaction has deleted the entry's owner. Such an entry must read as
   * absent, even though its deletion is deferred to a later transaction.
   */
  visible<T extends Written>(entry: T | undefined): T | undefined {
    return entry?.owner !== undefined && this.deferred?.has(entry.owner) === true ? undefined : entry
  }

  addWrite(key: string, written: Written, bytes: number, at: number | undefined): void {
    const { keysMax, entryBytes } = this.writeLimit
    const isNew = !this.writes.has(key)
    if (isNew && this.writes.size >= keysMax) {
      throw new TokenError('limit_exceeded', `the program writes more than ${keysMax} keys`, at)
    }
    this.patchBytes += Buffer.byteLength(key) + entryBytes + bytes
    if (this.patchBytes > limits.patchBytesMax) {
      throw exceeded('patchBytesMax', `writing ${this.patchBytes} bytes`, this.patchBytes, at)
    }
    this.#logWrite(key)
    this.writes.set(key, written)
    if (isNew) this.#writtenKeys?.add(key)
  }

  /** Drops the transaction's write to the key, and returns whether there was one. */
  removeWrite(key: string): boolean {
    this.#logWrite(key)
    return this.writes.delete(key)
  }

  /** Records that the program has read the key's revision. See `RunOptions.onDiscarded`. */
  revealRevision(key: string): void {
    if (this.undoLog === undefined || !this.writes.has(key)) return
    this.#revealed ??= new Set()
    this.#revealed.add(key)
  }

  #logWrite(key: string): void {
    if (this.undoLog === undefined) return
    const old = this.writes.get(key)
    this.loggedWrites += 1
    this.undoLog.push(() => {
      if (old === undefined) {
        this.writes.delete(key)
        this.#writtenKeys?.delete(key)
        if (this.#revealed?.delete(key) === true) this.#onDiscarded?.(key)
      } else {
        if (!this.writes.has(key)) this.#writtenKeys?.add(key)
        this.writes.set(key, old)
      }
    })
  }

  /**
   * Calls `take` for each key in the range, and stops after `most` calls have returned true. `take` receives the key,
   * the current value, and the entry that was stored before the transaction, if any.
   */
  forEachInRange(range: ScanRange, most: number, at: number, take: ScanVisitor, guard: Guard | undefined): void {
    const [prefix, from, to = '', isReverse = false] = range
    this.account.at = at
    this.account.charge(costs.scan)
    if (guard !== undefined) checkScan(guard, prefix, at)
    if (most === 0) return
    let left = most
    const own = this.#sortedWrittenKeys()
    const step = isReverse ? -1 : 1
    const first = firstIndex(own, maxKey(prefix || FIRST_USER_KEY, from))
    const end = own.length === 0 ? 0 : firstIndex(own, endOfScan(prefix, to))
    let next = isReverse ? end - 1 : first
    const ownKey = () => (next >= first && next < end ? own[next] : undefined)
    for (const [key, entry] of this.view.scan(...range)) {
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
    const shown = this.visible((isOwn ? this.writes.get(key) : undefined) ?? entry)?.value ?? null
    if (shown === null) return false
    return take(key, spendRead(shown, this.#spendOnScan), entry)
  }

  #sortedWrittenKeys(): readonly string[] {
    if (this.writes.size === 0) return NONE
    this.#writtenKeys ??= new OwnKeys(this.writes.keys())
    return this.#writtenKeys.sorted()
  }
}

const READS_TOO_MUCH = `: the program reads too much (--profile shows where); read fewer entries at a time, with scan prefix after key limit n; see ${PAGING_RECIPE}`

/** Spreading is slow here, because entries have many shapes. */
function withValue({ version, revision, expiresMs, owner, created }: ViewEntry, value: Value): ViewEntry {
  return { value, version, revision, expiresMs, owner, created } as ViewEntry
}

export function deferredError(what: string, at: number): TokenError {
  const problem = `${what}, because this transaction deletes too many owned keys`
  return new TokenError('limit_exceeded', `${problem}; use two transactions`, at)
}

type ScanVisitor = (key: string, value: Value, before: ViewEntry | undefined) => boolean

export const DELETED: Written = { value: null, version: 0 }

interface KnownKey {
  /** The key's entry as it was before the transaction, or undefined if the key did not exist. */
  readonly before: ViewEntry | undefined
  /** Whether the key is in the read set, which is returned as `RunResult.reads`. */
  isRead: boolean
}

/** The per-entry overhead in an encoded patch: the revision, version, expiry time and protobuf tags. */
const ENTRY_BYTES = 40
const DEFAULT_WRITE_LIMIT = { keysMax: Number.POSITIVE_INFINITY, entryBytes: ENTRY_BYTES }

export const NONE: readonly string[] = []
