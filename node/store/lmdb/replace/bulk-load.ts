import type { FeatureName } from '../../../../proto/wire/features.ts'
import { assert } from '../../../core/assert.ts'
import { BlockBuilder } from '../../../shared/byte-map/block.ts'
import { checksumOf, type FileRow, sealedRow, storedChecksum } from '../../checked/checksum.ts'
import { Manifest, rowOfBlock } from '../../checked/manifest.ts'
import { checkReserve } from '../../directory/space.ts'
import { readState, stateChange } from '../../format/node-state.ts'
import type { PatchEntry } from '../../format/patch.ts'
import { encodeEntry, lifetimeOf } from '../../format/rows.ts'
import { addFeaturesOf } from '../../merged/entries.ts'
import { PRESENT, rowOf } from '../../merged/expiries.ts'
import { ACCEPTED_KEY } from '../../recent-decrees.ts'
import { toStoredEntry } from '../../state-overlay.ts'
import type { Table } from '../../tables.ts'
import { openDataFile } from '../data-file.ts'
import { openTables } from '../opening.ts'
import type { LmdbTables } from '../tables.ts'
import { Replacement } from './replacement.ts'

/**
 * The entries count as the writes of the cluster's first decree. The real decree is deleted, so a new member cannot replay it,
 * and must copy the rows.
 */
const SLOT = 1
const ROWS_PER_COMMIT = 1_000
const NOTHING = new Uint8Array()

type Base = Awaited<ReturnType<typeof readBase>>

/**
 * Adds sorted entries to the empty store of a stopped single node, by writing a new data file from start to end. Only the keys
 * that expire or have an owner stay in memory.
 */
export class BulkLoad {
  readonly #replacement: Replacement
  readonly #base: Base
  readonly #file: LmdbTables
  readonly #features: Set<FeatureName>
  /** Has only the totals of the table `entries`, whose blocks are written as they fill up. */
  readonly #manifest = new Manifest()
  readonly #blocks = new BlockBuilder()
  #closing: Promise<void> | undefined

  static async open(directory: string): Promise<BulkLoad> {
    const base = await readBase(directory)
    const replacement = Replacement.begin(directory)
    return new BulkLoad(replacement, base, await openTables(replacement.directory, true))
  }

  private constructor(replacement: Replacement, base: Base, file: LmdbTables) {
    this.#replacement = replacement
    this.#base = base
    this.#file = file
    this.#features = new Set(base.state.features)
  }

  /** The store's revision, which the entries must not exceed. */
  get revision(): number {
    return this.#base.state.revision
  }

  /** Each key must be greater than all earlier ones. */
  add(entries: Iterable<readonly [string, PatchEntry]>): void {
    const rows = [] as FileRow[]
    const totals = this.#manifest.of('entries')
    for (const [key, entry] of entries) {
      const row = sealedRow('entries', Buffer.from(key), encodeEntry(toStoredEntry(SLOT, entry)))
      const full = this.#blocks.add(row.key, storedChecksum(row.value))
      rows.push(row)
      if (full !== null) rows.push(rowOfBlock('entries', full))
      totals.count += 1
      totals.sum = (totals.sum + storedChecksum(row.value)) >>> 0
      addFeaturesOf(this.#features, key, entry)
      const lifetime = lifetimeOf(entry)
      if (lifetime !== undefined) this.#list('expiries', Buffer.from(rowOf(lifetime, key)), NOTHING)
    }
    this.#write(rows)
  }

  /** Makes the new file durable, and replaces the store's data file with it. */
  async finish(): Promise<void> {
    const rows: FileRow[] = []
    for (const row of this.#remainingRows()) if (rows.push(row) === ROWS_PER_COMMIT) this.#write(rows.splice(0))
    this.#write(rows)
    await this.close()
    await this.#replacement.finish()
    this.#replacement.install()
  }

  close(): Promise<void> {
    this.#closing ??= this.#file.close()
    return this.#closing
  }

  *#remainingRows(): Generator<FileRow> {
    const { rows, state, accepted, log } = this.#base
    for (const { table, key, value } of [...rows, stateChange({ ...state, features: this.#features }, accepted, log)]) {
      this.#list(table, key, value)
      yield sealedRow(table, key, value)
    }
    if (this.#features.has('expiry')) this.#list('expiries', PRESENT, NOTHING)
    for (const { key } of this.#manifest.of('expiries').items()) yield sealedRow('expiries', key, NOTHING)
    if (this.#manifest.counts.entries > 0) yield rowOfBlock('entries', this.#blocks.current)
    yield* this.#manifest.rows()
  }

  #list(table: Table, key: Uint8Array, value: Uint8Array): void {
    this.#manifest.set(table, key, checksumOf(table, key, value))
  }

  #write(rows: readonly FileRow[]): void {
    checkReserve(this.#replacement.directory, 1)
    this.#file.append(rows)
  }
}

/** Reads everything that the new file keeps of the old one. */
async function readBase(directory: string) {
  const { file, tables } = await openDataFile(directory, {}, (failure) => {
    throw failure
  })
  try {
    const { state, accepted, log } = readState(tables, directory)
    const facts = { entries: tables.count('entries'), members: state.config?.members.length, ...state.marks }
    const isFit = facts.entries === 0 && facts.members === 1 && facts.complete > SLOT
    assert(
      isFit && log !== null && accepted !== undefined && accepted.slot > SLOT,
      'entries are loaded into an idle, empty node',
      facts,
    )
    const rowsOf = (table: Table) =>
      Array.from(tables.scan(table, NOTHING, NOTHING), ({ key, value }) => ({ table, key, value }))
    const vote = rowsOf('journal').filter(({ key }) => ACCEPTED_KEY.equals(key))
    return { state, accepted, log, rows: [...vote, ...rowsOf('sessions'), ...rowsOf('deletedSessions')] }
  } finally {
    await file.close()
  }
}
