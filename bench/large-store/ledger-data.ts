// Writes the history of a ledger directly into a node's tables, which is much faster than making the transfers.

import { setImmediate } from 'node:timers/promises'
import type { Value } from '../../lang/index.ts'
import { prefixesOf } from '../../lang/indexes/catalog.ts'
import { encodeColumn } from '../../lang/indexes/entries.ts'
import { joinKey } from '../../lang/key-parts.ts'
import { encodeEntry } from '../../node/store/format/rows.ts'
import { lmdbStorage } from '../../node/store/index.ts'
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
/** About as many as a node's checkpoint contains. */
const TRANSFERS_PER_COMMIT = 20_000
const SLICE_ROWS = 200

export interface History {
  readonly transfers: number
  readonly hasOrderedIds: boolean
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

/** Yields the rows that the node's checkpoints would write, so the files are merged as in a real ledger. */
function* commitsOf({ transfers, hasOrderedIds }: History): Generator<readonly RowChange[]> {
  const indexes = [sourceOf, targetOf].map((accountOf, index) => ({
    accountOf,
    prefixes: Array.from({ length: ACCOUNTS }, (_, id) => prefixesOf(index + 1).prefix + encodeColumn(BigInt(id))),
  }))
  const balances = new Map<number, number>()
  for (let first = 0; first < transfers; first += TRANSFERS_PER_COMMIT) {
    const end = Math.min(transfers, first + TRANSFERS_PER_COMMIT)
    const rows = [rowOf('total', BigInt(end))]
    const changed = new Set<number>()
    const add = (account: number, cents: number): void => {
      balances.set(account, (balances.get(account) ?? 0) + cents)
      changed.add(account)
    }
    for (let n = first; n < end; n += 1) {
      const key = `entry/${idOf(n, hasOrderedIds)}`
      const record = {
        at: timeOf(n),
        cents: BigInt(centsOf(n)),
        source: BigInt(sourceOf(n)),
        target: BigInt(targetOf(n)),
      }
      rows.push(rowOf(key, new Map(Object.entries(record))))
      for (const { accountOf, prefixes } of indexes)
        rows.push(rowOf(`${prefixes[accountOf(n)]}${encodeColumn(timeOf(n))}${key}`, true))
      add(sourceOf(n), -centsOf(n))
      add(targetOf(n), centsOf(n))
    }
    for (const id of changed)
      rows.push(rowOf(joinKey(['account', id]), new Map([['balance', BigInt(balances.get(id) ?? 0)]])))
    yield rows
  }
}

/** Adds the history to a node that was stopped cleanly, and that contains only the deployed module. */
export async function writeHistory(directory: string, history: History): Promise<void> {
  const storage = await lmdbStorage(directory, { hasThread: true }).open((failure) => {
    throw failure
  })
  const commit = (rows: readonly RowChange[], isPartial: boolean) =>
    new Promise<void>((resolve, reject) =>
      storage.tables.commit(rows, (failure) => (failure === null ? resolve() : reject(failure)), isPartial),
    )
  let previous = Promise.resolve()
  // Each commit is prepared while the storage's thread writes the previous one. Slices let the merges keep up.
  for (const rows of commitsOf(history)) {
    await previous
    for (let start = 0; start < rows.length; start += SLICE_ROWS)
      await commit(rows.slice(start, start + SLICE_ROWS), true)
    previous = commit([], false)
    await setImmediate()
  }
  await previous
  await storage.close(true)
}
