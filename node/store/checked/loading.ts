import { StoreError } from '../errors.ts'
import { readState, STATE_KEY } from '../format/node-state.ts'
import {
  forEachTable,
  isUnknownRow,
  type Pausable,
  pauseCounter,
  type Row,
  TABLES,
  type Table,
  UNKNOWN_ROW,
} from '../tables.ts'
import {
  type FileChange,
  type FileTable,
  listedChecksum,
  predatesManifest,
  sealedRow,
  storedChecksum,
  verifyChecksum,
} from './checksum.ts'
import type { Item } from './listing.ts'
import { Manifest, SUMMARY_KEY, summaryOf } from './manifest.ts'
import { reconcile } from './reconcile.ts'

export interface LoadedManifest {
  readonly manifest: Manifest
  /** Changes that the next commit must include. Empty unless the manifest was built or repaired. */
  readonly changes: readonly FileChange[]
  /** Whether the file had no manifest, so that nothing confirms that its rows are complete. */
  readonly isNew: boolean
}

type RowsOf = (table: FileTable) => Iterable<Row>

/**
 * Loads the manifest of a file whose stored rows `rowsOf` supplies. Damaged blocks are rebuilt from their rows, and the
 * result must match the stored summary. Pass `blocks` if the table `manifest` has already been read.
 *
 * Throws a StoreError `newer_format`, or `corrupt` if it is impossible to establish which rows should exist.
 */
export function* loadManifest(place: string, rowsOf: RowsOf, blocks?: Manifest): Pausable<LoadedManifest> {
  const stored = (key: Buffer) => [...rowsOf('state')].find((row) => key.equals(row.key))?.value ?? new Uint8Array()
  const state = verifyChecksum('state', STATE_KEY, stored(STATE_KEY))
  // Reject a newer format before relying on its manifest.
  readState({ get: () => state ?? undefined }, place)
  const summaryBytes = verifyChecksum('state', SUMMARY_KEY, stored(SUMMARY_KEY))
  const summary = summaryBytes === null ? null : Buffer.from(summaryBytes).toString()
  const listed = blocks ?? (yield* Manifest.load(rowsOf('manifest')))
  // After a downgrade, an earlier release changes the rows without updating the manifest.
  const isNew = predatesManifest(stored(STATE_KEY)) || (summary === null && listed.counts.state === 0)
  // Several outdated blocks can overlap, and still add up to the summary.
  const hadOverlaps = yield* listed.dropOverlaps()
  if (!isNew && !hadOverlaps && listed.summary === summary) return { manifest: listed, changes: [], isNew }

  const stateRows = state === null ? [] : [sealedRow('state', STATE_KEY, state)]
  if (isNew) {
    const { manifest, changes } = yield* buildManifest(rowsOf)
    return { manifest, changes: [...changes, ...stateRows], isNew }
  }
  const expected = summary ?? (resembles(stored(SUMMARY_KEY), listed.summaryRow.value) ? listed.summary : null)
  if (!(yield* reconcile(listed, (table) => intactRows(table, rowsOf), expected)))
    throw new StoreError('corrupt', `the data file in ${place} is damaged: its rows contradict its manifest.`)
  return { manifest: listed, changes: [...listed.skipped.map(blockDeletion), listed.summaryRow, ...stateRows], isNew }
}

/** Whether a damaged row still has either the content or the checksum of `intact`. */
function resembles(damaged: Uint8Array, intact: Uint8Array): boolean {
  const hasSameContent = Buffer.compare(damaged.subarray(0, -4), intact.subarray(0, -4)) === 0
  return hasSameContent || storedChecksum(damaged) === storedChecksum(intact)
}

function blockDeletion(key: Uint8Array): FileChange {
  return { table: 'manifest', key: Buffer.from(key), value: null }
}

function* intactRows(table: Table, rowsOf: RowsOf): Generator<Item> {
  for (const { key, value: sealed } of rowsOf(table)) {
    const value = table === 'state' && !STATE_KEY.equals(key) ? null : verifyChecksum(table, key, sealed)
    if (value !== null) yield { key, checksum: listedChecksum(table, key, value, sealed) }
  }
}

/** Builds the first manifest of a file. */
function* buildManifest(rowsOf: RowsOf): Pausable<Omit<LoadedManifest, 'isNew'>> {
  const manifest = new Manifest()
  const changes = Array.from(rowsOf('manifest'), ({ key }) => blockDeletion(key))
  const isPauseDue = pauseCounter()
  for (const table of TABLES) {
    const flipped: Uint8Array[] = []
    for (const { key, value: sealed } of rowsOf(table)) {
      if (isPauseDue(sealed)) yield
      if (table === 'state' && !STATE_KEY.equals(key)) continue
      const value = verifyChecksum(table, key, sealed)
      const original = value === null ? originalKey(table, key, sealed) : null
      if (original === null) manifest.set(table, key, listedChecksum(table, key, value, sealed))
      else {
        flipped.push(original)
        changes.push({ table, key: Buffer.from(key), value: null })
      }
    }
    // The key may have been written or deleted since its bit flipped. Unless it has a newer row, its content is unknown.
    for (const key of flipped.filter((each) => manifest.get(table, each) === undefined)) {
      const unknown = sealedRow(table, key, table === 'expiries' ? new Uint8Array() : UNKNOWN_ROW)
      manifest.set(table, key, storedChecksum(unknown.value))
      changes.push(unknown)
    }
  }
  return { manifest, changes }
}

/** Verifies all stored rows of a file, in any order. */
export class RowVerifier {
  readonly #counts = { ...forEachTable(() => 0) }
  #sum = 0

  add(table: Table, { key, value: sealed }: Row): void {
    if (table === 'state' && SUMMARY_KEY.equals(key)) return
    this.#counts[table] += 1
    const value = verifyChecksum(table, key, sealed)
    if (value !== null && !isUnknownRow(value))
      this.#sum = (this.#sum + listedChecksum(table, key, value, sealed)) >>> 0
  }

  /** Throws a StoreError `corrupt` unless the rows were exactly those of the stored manifest, all of them intact. */
  finish(place: string, { manifest, changes, isNew }: LoadedManifest): void {
    if (isNew || changes.length > 0 || summaryOf(this.#counts, this.#sum) !== manifest.summary)
      throw new StoreError('corrupt', `the data file in ${place} is damaged: its rows contradict its manifest.`)
  }
}

/**
 * Returns the key of a damaged row if one bit of that key has flipped, and null otherwise. The first manifest would
 * otherwise list the wrong key, and declare the right one absent.
 */
function originalKey(table: FileTable, key: Uint8Array, sealed: Uint8Array): Uint8Array | null {
  for (let bit = 0; bit < 8 * key.length; bit += 1) {
    const candidate = Buffer.from(key)
    candidate.writeUInt8(candidate.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3)
    if (verifyChecksum(table, candidate, sealed) !== null) return candidate
  }
  return null
}
