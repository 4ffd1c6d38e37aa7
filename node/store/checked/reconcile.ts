// Repairs a manifest that does not match its summary.
//
// Where the manifest and the rows disagree, either can be the damaged one, and a large file can have faults of both kinds.
// The differences are therefore grouped into disputes, each of which is decided separately. A set of decisions is accepted
// only if it reproduces the summary, and no other set does.

import { type Pausable, pauseCounter, TABLES, type Table } from '../tables.ts'
import { type Item, type Listing, successorOf } from './listing.ts'
import { Manifest, summaryOf } from './manifest.ts'

/** Each attempt with the right numbers of rows matches the sum by accident with a probability of about 2⁻³². */
const ATTEMPTS_MAX = 4_096
/** Bounds the memory. More disputes mean that hundreds of megabytes of the file are damaged. */
const DISPUTES_MAX = 100_000
/** The listing advances by at most this many keys for each row, so that a misplaced page cannot make it skip ahead. */
const STEPS_MAX = 4

/**
 * - `beyond`: rows after the last key of a block. Most likely, the next block is lost.
 * - `unlisted`: other rows that the block does not list.
 * - `changed`: rows that the block lists with another checksum.
 * - `missing`: listed keys without an intact row.
 */
type Kind = 'beyond' | 'unlisted' | 'changed' | 'missing'

/** The differences of one kind in one block. `count` and `sum` are what the summary gains if the rows are right. */
interface Dispute {
  readonly table: Table
  readonly kind: Kind
  readonly firstKey: Uint8Array
  lastKey: Uint8Array
  count: number
  sum: number
}

/**
 * Corrects `manifest` so that it matches `summary`. Returns false if that is impossible, as when a block and one of its own
 * rows are both damaged. If the summary is lost, the rows must confirm the whole manifest.
 *
 * The manifest's blocks must not overlap. `intactRowsOf` may repeat rows, and should yield most of them in key order.
 */
export function* reconcile(
  manifest: Manifest,
  intactRowsOf: (table: Table) => Iterable<Item>,
  summary: string | null,
): Pausable<boolean> {
  const found = new Manifest()
  const unconfirmed = new Manifest()
  const isPauseDue = pauseCounter()
  const disputes = new Map<string, Dispute>()
  for (const table of TABLES)
    yield* compare(manifest.of(table), intactRowsOf(table), found.of(table), unconfirmed.of(table))
  for (const { name, table, kind, key, listed, stored } of differences(manifest, found, unconfirmed)) {
    const dispute = disputes.get(name) ?? { table, kind, firstKey: key, lastKey: key, count: 0, sum: 0 }
    dispute.lastKey = key
    dispute.count += Number(stored !== undefined) - Number(listed !== undefined)
    dispute.sum = (dispute.sum + (stored ?? 0) - (listed ?? 0)) >>> 0
    if (disputes.set(name, dispute).size > DISPUTES_MAX) return false
    if (isPauseDue(key)) yield
  }
  if (summary === null) return disputes.size === 0
  const wonByRows = decide(manifest, [...disputes.values()], summary)
  if (wonByRows === null) return false
  for (const { table, kind, firstKey, lastKey } of wonByRows) {
    const source = kind === 'missing' ? unconfirmed : found
    for (const { key } of source.of(table).items(firstKey, successorOf(lastKey))) {
      // The range can also contain differences of other kinds.
      const stored = found.get(table, key)
      const isListed = manifest.get(table, key) !== undefined
      if (kind === 'missing' ? stored === undefined : isListed === (kind === 'changed'))
        manifest.set(table, key, stored)
      if (isPauseDue(key)) yield
    }
  }
  return manifest.summary === summary
}

/** Adds the rows that match no item to `found`, and the items that match no row to `unconfirmed`. */
function* compare(listing: Listing, rows: Iterable<Item>, found: Listing, unconfirmed: Listing): Pausable<void> {
  const items = listing.items()
  const isPauseDue = pauseCounter()
  const note = ({ key, checksum }: Item, own: Listing, other: Listing): void => {
    if (other.get(key) === checksum) other.set(key, undefined)
    else own.set(key, checksum)
  }
  let item = items.next().value
  for (const row of rows) {
    if (isPauseDue(row.key)) yield
    for (let steps = 0; steps < STEPS_MAX && item !== undefined && Buffer.compare(item.key, row.key) < 0; steps += 1) {
      note(item, unconfirmed, found)
      item = items.next().value
    }
    if (item?.checksum === row.checksum && Buffer.compare(item.key, row.key) === 0) item = items.next().value
    else note(row, found, unconfirmed)
  }
  for (; item !== undefined; item = items.next().value) {
    note(item, unconfirmed, found)
    if (isPauseDue(item.key)) yield
  }
}

/** Yields each key about which the manifest and the rows disagree, with the name of its dispute. */
function* differences(manifest: Manifest, found: Manifest, unconfirmed: Manifest) {
  for (const table of TABLES) {
    const listing = manifest.of(table)
    const difference = (kind: Kind, key: Uint8Array, listed?: number, stored?: number) => {
      return { name: `${kind} ${listing.blockOf(key)}`, table, kind, key, listed, stored }
    }
    for (const { key, checksum } of found.of(table).items()) {
      const listed = listing.get(key)
      const kind = listed !== undefined ? 'changed' : listing.isBeyondBlock(key) ? 'beyond' : 'unlisted'
      if (listed !== checksum) yield difference(kind, key, listed, checksum)
    }
    for (const { key, checksum } of unconfirmed.of(table).items())
      if (found.get(table, key) === undefined) yield difference('missing', key, checksum)
  }
}

/** The likely causes of a mismatch. Each says whether the rows win a dispute. */
const EXPLANATIONS: readonly ((dispute: Dispute) => boolean)[] = [
  // Blocks are lost, and rows are lost or outdated.
  ({ kind }) => kind === 'beyond',
  // Blocks are lost or outdated, and rows are lost.
  ({ kind }) => kind !== 'missing',
  // All rows are intact.
  () => true,
]

/**
 * Tries each explanation with more and more exceptions. Returns the disputes in which the rows are right, or null unless
 * exactly one such set reproduces the summary.
 */
function decide(manifest: Manifest, disputes: readonly Dispute[], summary: string): readonly Dispute[] | null {
  let solution: readonly Dispute[] | null = null
  for (const isWonByRows of EXPLANATIONS) {
    const explained = disputes.filter(isWonByRows).reduce<Totals>((totals, each) => plus(totals, each, 1), manifest)
    for (const exceptions of smallestSubsets(disputes, ATTEMPTS_MAX / EXPLANATIONS.length)) {
      const { counts, sum } = exceptions.reduce(
        (totals, each) => plus(totals, each, isWonByRows(each) ? -1 : 1),
        explained,
      )
      if (summaryOf(counts, sum) !== summary) continue
      const won = disputes.filter((each) => isWonByRows(each) !== exceptions.includes(each))
      solution ??= won
      if (solution.length !== won.length || solution.some((each, n) => each !== won[n])) return null
    }
  }
  return solution
}

type Totals = Pick<Manifest, 'counts' | 'sum'>

function plus({ counts, sum }: Totals, dispute: Dispute, sign: 1 | -1): Totals {
  const { table } = dispute
  return { counts: { ...counts, [table]: counts[table] + sign * dispute.count }, sum: (sum + sign * dispute.sum) >>> 0 }
}

function smallestSubsets<T>(all: readonly T[], countMax: number): readonly (readonly T[])[] {
  const subsets: (readonly number[])[] = [[]]
  for (const indexes of subsets)
    for (let n = (indexes.at(-1) ?? -1) + 1; n < all.length && subsets.length < countMax; n += 1)
      subsets.push([...indexes, n])
  return subsets.map((indexes) => indexes.map((n) => all[n] as T))
}
