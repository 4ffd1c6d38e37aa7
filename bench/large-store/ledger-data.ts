// Writes the history of a ledger directly into a node's tables, which is much faster than making the transfers.

import { setImmediate } from 'node:timers/promises'
import { promisify } from 'node:util'
import type { Value } from '../../lang/index.ts'
import { prefixesOf } from '../../lang/indexes/catalog.ts'
import { encodeColumn } from '../../lang/indexes/entries.ts'
import { joinKey } from '../../lang/key-parts.ts'
import { encodeEntry } from '../../node/store/format/rows.ts'
import { diskStorage } from '../../node/store/index.ts'
import type { RowChange } from '../../node/store/tables.ts'

export const LEDGER_MODULE = `module ledger;
key account("account", id: int): {balance: int};
key entry("entry", id: string): {source: int, target: int, cents: int, at: int};
key total("total"): int;
index bySource of entry(source, at);
index byTarget of entry(target, at);
export program transfer(id: string, source: int, target: int, cents: int) {
  if get entry(id) != null { abort "duplicate"; }
  put account(source) {balance: (get account(source)?.balance ?? 0) - cents};
  put account(target) {balance: (get account(target)?.balance ?? 0) + cents};
  put entry(id) {source, target, cents, at: now()};
  put total() (get total() ?? 0) + 1;
}`

export const ACCOUNTS = 100_000
/** A transfer adds its record and two index entries. */
export const KEYS_PER_TRANSFER = 3
const FIRST_TRANSFER_MS = Date.UTC(2024, 0)
/** A range has about this many neighbouring keys. */
const RANGE_KEYS = 300
/** A commit has about as many rows as a node's checkpoint. */
const RANGES_PER_CHECKPOINT = 300
const TRANSFERS_PER_CHECKPOINT = 20_000
/** The share of the remaining history that forms the next run of sorted files. With less than half, runs would be merged. */
const RUN_SHARE = 0.6

export interface History {
  readonly transfers: number
  readonly hasOrderedIds: boolean
  /** Whether the files are written and merged one checkpoint at a time, which takes longer. */
  readonly isGrown: boolean
}

/** A random 32-bit number that depends only on the transfer and the field. */
function draw(transfer: number, field: number): number {
  let bits = transfer * 8 + field + 1
  for (const factor of [0x7feb352d, 0x846ca68b]) bits = Math.imul(bits ^ (bits >>> 16), factor)
  return (bits ^ (bits >>> 16)) >>> 0
}

const sourceOf = (n: number): number => draw(n, 4) % ACCOUNTS
const targetOf = (n: number): number => draw(n, 5) % ACCOUNTS
const centsOf = (n: number): number => 1 + (draw(n, 6) % 999)
const timeOf = (n: number): bigint => BigInt(FIRST_TRANSFER_MS + 997 * n)
const ID = Buffer.from('00000000-0000-0000-0000-000000000000')
const DIGIT_OFFSETS = [...ID.keys()].filter((at) => ID[at] === ID[0])

/** An id in the form of a UUID. An ordered one begins with a counter, as version 7 does with the time. */
function idOf(n: number, isOrdered: boolean): string {
  for (let word = 0; word < 4; word += 1) {
    const bits = word === 0 && isOrdered ? n : draw(n, word)
    for (let digit = 0; digit < 8; digit += 1)
      ID[DIGIT_OFFSETS[8 * word + digit] as number] = '0123456789abcdef'.charCodeAt((bits >>> (28 - 4 * digit)) & 15)
  }
  return ID.toString('latin1')
}

/** The arguments of the ledger's transfer number `n`. */
export function transferOf(n: number, isOrdered: boolean) {
  return { id: idOf(n, isOrdered), source: sourceOf(n), target: targetOf(n), cents: centsOf(n) }
}

function rowOf(key: string, value: Value): RowChange {
  return { table: 'entries', key: Buffer.from(key), value: encodeEntry({ slot: 1, revision: 1, version: 0, value }) }
}

type Range = () => readonly RowChange[]

/**
 * Divides the rows of the transfers from `first` up to `end` into ranges of keys. `shareOf` returns the approximate rank
 * of a row, between 0 and 1.
 */
function rangesOf(first: number, end: number, shareOf: (n: number) => number, row: (n: number) => RowChange): Range[] {
  const heads = new Int32Array(Math.ceil((end - first) / RANGE_KEYS)).fill(-1)
  const nexts = new Int32Array(end - first)
  for (let n = end - 1; n >= first; n -= 1) {
    const range = Math.floor(shareOf(n) * heads.length)
    nexts[n - first] = heads[range] as number
    heads[range] = n
  }
  return Array.from(heads, (head) => () => {
    const rows: RowChange[] = []
    for (let n = head; n >= 0; n = nexts[n - first] as number) rows.push(row(n))
    return rows
  })
}

/** The records and index entries of the transfers from `first` up to `end`. */
function periodOf(first: number, end: number, hasOrderedIds: boolean): Range[] {
  const keyOf = (n: number) => `entry/${idOf(n, hasOrderedIds)}`
  const recordOf = (n: number) =>
    new Map([
      ['at', timeOf(n)],
      ['cents', BigInt(centsOf(n))],
      ['source', BigInt(sourceOf(n))],
      ['target', BigInt(targetOf(n))],
    ])
  const shareOf = (n: number) => (hasOrderedIds ? (n - first) / (end - first) : draw(n, 0) / 2 ** 32)
  const { value } = rowOf('', true)
  const indexes = [sourceOf, targetOf].flatMap((accountOf, index) => {
    const prefixes = Array.from(
      { length: ACCOUNTS },
      (_, id) => prefixesOf(index + 1).prefix + encodeColumn(BigInt(id)),
    )
    const entryOf = (n: number): RowChange => {
      const key = Buffer.from(`${prefixes[accountOf(n)]}${encodeColumn(timeOf(n))}${keyOf(n)}`)
      return { table: 'entries', key, value }
    }
    return rangesOf(first, end, (n) => accountOf(n) / ACCOUNTS, entryOf)
  })
  return [...rangesOf(first, end, shareOf, (n) => rowOf(keyOf(n), recordOf(n))), ...indexes]
}

function* inGroups(ranges: readonly Range[], size: number): Generator<readonly RowChange[]> {
  for (let first = 0; first < ranges.length; first += size)
    yield ranges.slice(first, first + size).flatMap((rowsOf) => rowsOf())
}

/** Lays the rows out as in a ledger that has grown by transfers, but writes each file only about once. */
function* commitsOf({ transfers, hasOrderedIds, isGrown }: History): Generator<readonly RowChange[]> {
  for (let first = 0, end = 0; first < transfers; first = end) {
    const share = isGrown ? 0 : Math.floor(RUN_SHARE * (transfers - first))
    end = Math.min(transfers, first + Math.max(TRANSFERS_PER_CHECKPOINT, share))
    yield* inGroups(periodOf(first, end, hasOrderedIds), RANGES_PER_CHECKPOINT)
  }
  const balances = new Map<number, number>()
  const add = (account: number, cents: number) => balances.set(account, (balances.get(account) ?? 0) + cents)
  for (let n = 0; n < transfers; n += 1) {
    add(sourceOf(n), -centsOf(n))
    add(targetOf(n), centsOf(n))
  }
  yield Array.from(balances, ([id, cents]) => rowOf(joinKey(['account', id]), new Map([['balance', BigInt(cents)]])))
  yield [rowOf('total', BigInt(transfers))]
}

/** Adds the history to a node that was stopped cleanly, and that contains only the deployed module. */
export async function writeHistory(directory: string, history: History): Promise<void> {
  const storage = await diskStorage(directory, { hasThread: true }).open((failure) => {
    throw failure
  })
  const commit = promisify((rows: readonly RowChange[], done: (failure: unknown) => void) =>
    storage.tables.commit(rows, done),
  )
  let previous = Promise.resolve()
  for (const rows of commitsOf(history)) {
    // The next commit is prepared while the storage's thread writes this one.
    const current = commit(rows)
    await previous
    await setImmediate()
    previous = current
  }
  await previous
  await storage.close(true)
}
