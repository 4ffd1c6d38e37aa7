import type { Value } from '../../lang/index.ts'
import { BEING_DELETED_EXPIRY } from '../../lang/keys.ts'
import { opened } from '../../lang/value.ts'
import type { Patch, PatchEntry } from '../../node/store/index.ts'
import { Failure } from './failure.ts'
import type { WitnessName } from './witness.ts'

// This file spells out the stored format instead of importing lang/indexes, so that it does not share that code's bugs.

/** The prefix of the indexed records and their owners. */
export const ITEM_PREFIX = 'item'
export const OWNERS = [`${ITEM_PREFIX} owner 1`, `${ITEM_PREFIX} owner 2`]
export const CATALOG = '\0x'
/** The index with counters. */
export const COUNTED = 'stock.byTag'
/** Takes the place of `COUNTED` in some runs. */
const PLAIN_LIST = 'stock.byPlainTag'

export interface Item {
  readonly key: string
  /** Identifies the write that stored this value. */
  readonly id: string
  readonly group: string
  readonly rank: string
  readonly tags: readonly string[]
  readonly mail: string | null
  readonly points: bigint
  /** When the record or its owner expires. Only `itemsAt` sets this field. */
  readonly expiresMs?: number | undefined
}

export interface Listed {
  readonly id: number
  readonly name: string
  readonly state: string
}

/** Returns the entries that an item must have in an index. */
export function entriesOf({ id, name }: Listed, { key, group, rank, tags, mail, points }: Item): [string, Value][] {
  const prefix = `${CATALOG}/${id}/`
  if (name === 'stock.byGroup') return [[`${prefix}s${group}\0s${rank}\0${key}`, true]]
  if (name === COUNTED) return tags.map((tag) => [`${prefix}s${tag}\0${key}`, points])
  if (name === PLAIN_LIST) return tags.map((tag) => [`${prefix}s${tag}\0${key}`, true])
  return mail === null ? [] : [[`${prefix}s${mail}\0`, key]]
}

/** Returns the counters that the entries among `rows` must have. A counter in `rows` contributes only the position of its recount. */
export function countersOf({ id, name }: Listed, rows: ReadonlyMap<string, Value>): [string, string][] {
  const prefix = `${CATALOG}/${id}/`
  const entries = name === COUNTED ? [...rows.keys()].filter((key) => key.startsWith(prefix)) : []
  const totals = (keys: readonly string[]) =>
    `${keys.length} ${keys.reduce((sum, key) => sum + (rows.get(key) as bigint), 0n)}`
  const groups = new Set(entries.map((entry) => entry.slice(prefix.length, entry.lastIndexOf('\0') + 1)))
  return Array.from(groups, (group) => {
    const key = `${CATALOG}/${id}#${group}`
    const all = entries.filter((entry) => entry.startsWith(prefix + group))
    const { position } = recountIn(rows.get(key))
    if (position === undefined) return [key, totals(all)]
    return [key, `${totals(all)} ${totals(all.filter((entry) => entry <= prefix + group + position))} ${position}`]
  })
}

function recountIn(counter: Value | undefined) {
  const [, , count, sum, position] = String(counter).split(' ')
  return { subtotals: `${count} ${sum}`, position }
}

/** Checks the indexes against their records after every chosen decree, and remembers the records of each revision. */
export class IndexTruth {
  readonly #witness: (what: WitnessName) => void
  /** The catalog, the positions, the entries and the counters. */
  readonly #hidden = new Map<string, Value>()
  /** The records and their owners. */
  readonly #stored = new Map<string, PatchEntry>()
  readonly #writes = new Map<string, PatchEntry[]>()
  /** Open intervals of revisions whose records are unknown, because their decree omits overwritten values. */
  readonly #unknown: (readonly [after: number, before: number])[] = []
  #revision = 0

  constructor(witness: (what: WitnessName) => void) {
    this.#witness = witness
  }

  /** Adds the next decree. The indexes need not agree with the records while a restore is in progress. */
  add(slot: number, patch: Patch, isRestoring: boolean): void {
    const { entries, replaced = [], isWhole, revision } = patch
    const listedBefore = this.#listed()
    const storedBefore = new Map(this.#stored)
    for (const [key, entry] of [...replaced, ...entries]) {
      if (!isRecord(key) && !OWNERS.includes(key)) continue
      const writes = this.#writes.get(key) ?? []
      writes.push(entry)
      this.#writes.set(key, writes)
      if (isWhole !== true) this.#unknown.push([this.#revision, entry.revision])
    }
    this.#revision = revision
    for (const [key, entry] of entries) {
      const isHidden = key.startsWith(CATALOG)
      if (isHidden) this.#witnessChange(key, entry.value)
      if (entry.value === null) (isHidden ? this.#hidden : this.#stored).delete(key)
      else if (isHidden) this.#hidden.set(key, entry.value)
      else if (key.startsWith(ITEM_PREFIX)) this.#stored.set(key, entry)
    }
    if (isRestoring) return
    this.#check(slot)
    this.#recordWitnesses(patch, listedBefore, storedBefore)
  }

  /**
   * Returns the records at a chosen revision in key order, or null if the decrees do not show them. An owner and all its
   * records disappear when its deletion begins.
   */
  itemsAt(revision: number): readonly Item[] | null {
    if (this.#unknown.some(([after, before]) => after < revision && revision < before)) return null
    const entryOf = (key: string) => this.#writes.get(key)?.findLast((write) => write.revision <= revision)
    return [...this.#writes.keys()]
      .filter(isRecord)
      .sort()
      .flatMap((key) => {
        const { value = null, owner = key } = entryOf(key) ?? {}
        const expiresMs = entryOf(owner)?.expiresMs
        return value === null || expiresMs === BEING_DELETED_EXPIRY ? [] : { ...itemOf(key, value), expiresMs }
      })
  }

  /** The latest chosen revision. */
  get revision(): number {
    return this.#revision
  }

  /** Returns `itemsAt` for each revision from `first` to the latest. */
  itemsSince(first: number): readonly (readonly Item[] | null)[] {
    return Array.from({ length: this.#revision - first + 1 }, (_, offset) => this.itemsAt(first + offset))
  }

  #listed(): readonly Listed[] {
    return JSON.parse(String(this.#hidden.get(CATALOG) ?? '[]'))
  }

  #check(slot: number): void {
    const fail = (what: string, key: string): never => {
      throw new Failure('indexes', `after slot ${slot}, ${what}: ${JSON.stringify(key)}`)
    }
    const items = [...this.#stored].flatMap(([key, { value }]) => (isRecord(key) ? itemOf(key, value) : []))
    const unexplained = new Set(this.#hidden.keys())
    unexplained.delete(CATALOG)
    for (const index of this.#listed()) {
      const { id, name, state } = index
      const positionKey = `${CATALOG}/${id}`
      if (state !== 'ready' && !unexplained.delete(positionKey)) fail(`${name} has no position`, positionKey)
      if (state === 'removing') {
        for (const key of unexplained)
          if (key.startsWith(`${positionKey}/`) || key.startsWith(`${positionKey}#`)) unexplained.delete(key)
        continue
      }
      for (const [key, expected] of countersOf(index, this.#hidden)) {
        const found = this.#hidden.get(key)
        if (found !== expected) fail(`a counter contains "${String(found)}" instead of "${expected}"`, key)
        unexplained.delete(key)
      }
      for (const item of items) {
        // An owner that is being deleted may have lost its entries already.
        const isLive = this.#stored.get(item.key)?.expiresMs !== BEING_DELETED_EXPIRY
        const isCovered = isLive && (state === 'ready' || item.key <= String(this.#hidden.get(positionKey)))
        for (const [entry, value] of entriesOf(index, item)) {
          const found = this.#hidden.get(entry)
          if (found === value) unexplained.delete(entry)
          else if (isCovered && found === undefined) fail(`${name} is ${state} and lacks an entry`, entry)
          else if (isCovered && name === COUNTED)
            fail(`an entry adds ${String(found)} instead of ${item.points}`, entry)
          else if (isCovered) fail(`${item.key} repeats the unique value of ${String(found)}`, entry)
        }
      }
    }
    for (const key of unexplained) fail('a hidden key belongs to no record or no index', key)
  }

  #witnessChange(key: string, value: Value): void {
    const before = this.#hidden.get(key)
    if (typeof before === 'bigint' && value !== null && value !== before) this.#witness('addend of an entry changed')
    if (!key.includes('#')) return
    const old = recountIn(before)
    const now = recountIn(value)
    if (now.position !== undefined && now.position === old.position && now.subtotals !== old.subtotals)
      this.#witness('write adjusted a recount')
  }

  #recordWitnesses(
    { entries, timeMs, isWhole }: Patch,
    listedBefore: readonly Listed[],
    storedBefore: ReadonlyMap<string, PatchEntry>,
  ): void {
    const listed = this.#listed()
    const has = (from: string, to: string | undefined) =>
      listedBefore.some(({ name, state }) => state === from && listed.find((now) => now.name === name)?.state === to)
    if (has('building', 'ready')) this.#witness('index became ready')
    if (has('removing', undefined)) this.#witness('index removed in several steps')
    const isReady = (index: string) => listed.some(({ name, state }) => name === index && state === 'ready')
    const expiredGroups = [...entries].flatMap(([key, { value, revision }]) => {
      const old = isRecord(key) && value === null ? storedBefore.get(key) : undefined
      const { expiresMs = Number.POSITIVE_INFINITY } = storedBefore.get(old?.owner ?? key) ?? {}
      return old && expiresMs <= timeMs ? [...new Set(itemOf(key, old.value).tags)].map((tag) => revision + tag) : []
    })
    if (isWhole && isReady(COUNTED) && new Set(expiredGroups).size < expiredGroups.length)
      this.#witness('records of one group expired in one revision')
    for (const [key, { value }] of entries) {
      if (!isRecord(key)) continue
      if (isReady(PLAIN_LIST)) this.#witness('list indexed without counters')
      if (has('building', 'building')) this.#witness('write during an index build')
      if (value !== null || !has('ready', 'ready')) continue
      const { expiresMs = Number.POSITIVE_INFINITY, owner } = storedBefore.get(key) ?? {}
      if (expiresMs === BEING_DELETED_EXPIRY) this.#witness('indexed owner deleted in several decrees')
      else if (expiresMs <= timeMs) this.#witness('indexed record expired')
      if (isReady(COUNTED) && expiresMs === BEING_DELETED_EXPIRY)
        this.#witness('counted owner deleted in several decrees')
      if (owner === undefined) continue
      if (!this.#stored.has(owner)) this.#witness('indexed record deleted with its owner')
      if (this.#stored.get(owner)?.expiresMs === BEING_DELETED_EXPIRY)
        this.#witness('indexed record deleted in an earlier decree than its owner')
    }
  }
}

function isRecord(key: string): boolean {
  return key.startsWith(`${ITEM_PREFIX}/`)
}

export function itemOf(key: string, value: Value): Item {
  const { id, group, rank, tags, points, mail = null } = Object.fromEntries(opened(value) as ReadonlyMap<string, Value>)
  return { key, id, group, rank, tags: opened(tags ?? null), mail, points } as Item
}
