// Repairs a manifest that does not match its summary.
//
// Where the manifest and the rows disagree, either can be the damaged one, and a large file can have faults of both kinds.
// The differences are therefore grouped into disputes, each of which is decided separately. A set of decisions is accepted
// only if it reproduces the summary, and no other set does.

import { type Pausable, pauseCounter, TABLES, type Table } from '../tables.ts'
import type { Item } from './block.ts'
import type { Listing } from './listing.ts'
import { Manifest, summaryOf } from './manifest.ts'

/** Each attempt with the right numbers of rows matches the sum by accident with a probability of about 2⁻³². */
const ATTEMPTS_MAX = 4_096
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
  count: number
  sum: number
}

/**
 * Corrects `manifest` so that it matches `summary`. Returns false if that is impossible, as when a block and one of its own
 * rows are both damaged. If the summary is lost, the rows must confirm the whole manifest.
 *
 * `intactRowsOf` may repeat rows, and should yield most of them in key order.
 */
export function* reconcile(
  manifest: Manifest,
  intactRowsOf: (table: Table) => Iterable<Item>,
  summary: string | null,
): Pausable<boolean> {
  const [found, unconfirmed, isPauseDue] = [new Manifest(), new Manifest(), pauseCounter()]
  const disputes = new Map<string, Dispute>()
  for (const table of TABLES) {
    yield* manifest.of(table).dropOverlaps()
    yield* compare(manifest.of(table), intactRowsOf(table), found.of(table), unconfirmed.of(table))
  }
  for (const { name, table, kind, key, listed, stored } of differences(manifest, found, unconfirmed)) {
    const dispute = disputes.get(name) ?? { table, kind, count: 0, sum: 0 }
    dispute.count += Number(stored !== undefined) - Number(listed !== undefined)
    dispute.sum = (dispute.sum + (stored ?? 0) - (listed ?? 0)) >>> 0
    disputes.set(name, dispute)
    if (isPauseDue(key)) yield
  }
  if (summary === null) return disputes.size === 0
  const wonByRows = decide(manifest, [...disputes.values()], summary)
  if (wonByRows === null) return false
  // The names of the disputes refer to blocks, so the manifest must not change until all corrections are known.
  const [written, deleted] = [new Manifest(), new Manifest()]
  for (const { name, table, key, stored } of differences(manifest, found, unconfirmed)) {
    const corrections = stored === undefined ? deleted : written
    if (wonByRows.has(disputes.get(name) as Dispute)) corrections.set(table, key, stored ?? 0)
    if (isPauseDue(key)) yield
  }
  for (const table of TABLES) {
    for (const { key } of deleted.of(table).items()) manifest.set(table, key, undefined)
    for (const { key, checksum } of written.of(table).items()) manifest.set(table, key, checksum)
  }
  return manifest.summary === summary
}

/** Adds the rows that match no item to `found`, and the items that match no row to `unconfirmed`. */
function* compare(listing: Listing, rows: Iterable<Item>, found: Listing, unconfirmed: Listing): Pausable<void> {
  const [items, isPauseDue] = [listing.items(), pauseCounter()]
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
  for (; item !== undefined; item = items.next().value) note(item, unconfirmed, found)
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

/** Returns the disputes in which the rows are right, or null unless exactly one attempt reproduces the summary. */
function decide(manifest: Manifest, disputes: readonly Dispute[], summary: string): ReadonlySet<Dispute> | null {
  let solution: readonly Dispute[] | undefined
  for (const attempt of attempts(disputes)) {
    const counts = { ...manifest.counts }
    for (const { table, count } of attempt) counts[table] += count
    const sum = attempt.reduce((total, dispute) => (total + dispute.sum) >>> 0, manifest.sum)
    if (summaryOf(counts, sum) !== summary) continue
    solution ??= attempt
    if (solution.length !== attempt.length || solution.some((dispute, n) => dispute !== attempt[n])) return null
  }
  return solution === undefined ? null : new Set(solution)
}

/** Yields the sets of disputes to try: the likely explanations first, and then more and more exceptions from each. */
function* attempts(disputes: readonly Dispute[]): Generator<readonly Dispute[]> {
  const explanations: readonly ((dispute: Dispute) => boolean)[] = [
    // Blocks are lost, and rows are lost or outdated.
    ({ kind }) => kind === 'beyond',
    // Blocks are lost or outdated, and rows are lost.
    ({ kind }) => kind !== 'missing',
    // All rows are intact.
    () => true,
  ]
  const queue: (readonly number[])[] = [[]]
  for (const exceptions of queue) {
    for (const isWonByRows of explanations)
      yield disputes.filter((dispute, n) => isWonByRows(dispute) !== exceptions.includes(n))
    for (let n = (exceptions.at(-1) ?? -1) + 1; n < disputes.length; n += 1)
      if ((queue.length + 1) * explanations.length <= ATTEMPTS_MAX) queue.push([...exceptions, n])
  }
}
