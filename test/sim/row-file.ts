import { FILE_TABLES, type FileChange, type FileTable, verifyChecksum } from '../../node/store/checked/checksum.ts'
import { loadManifest, RowVerifier } from '../../node/store/checked/loading.ts'
import { SUMMARY_KEY } from '../../node/store/checked/manifest.ts'
import { CheckedTables, type RowFile } from '../../node/store/checked/tables.ts'
import { StoreError } from '../../node/store/errors.ts'
import type { MemoryTables } from '../../node/store/memory/memory-tables.ts'
import type { Row } from '../../node/store/tables.ts'
import { isUnknownRow, runToCompletion, TABLES } from '../../node/store/tables.ts'
import type { Random } from '../support/random.ts'
import { type FileRows, rowsOfFile } from './file-copy.ts'
import type { LongReader } from './long-reader.ts'

export const ROW_DAMAGES = ['value damaged', 'key damaged', 'row hidden', 'row outdated', 'row resurrected'] as const
export type RowDamage = (typeof ROW_DAMAGES)[number]

/** Simulates a write. `land` is called if the write reaches the disk, and `done` if the process is still running. */
export type ScheduleWrite = (land: () => void, done: (failure: unknown) => void) => void

/** Rows by table and key. Keys are Latin-1 strings, and an undefined value is an absent row. */
type Rows = Readonly<Record<FileTable, Map<string, Uint8Array | undefined>>>

/** A simulated data file, which returns wrong data for a damaged row until that row is written again. */
export class SimRowFile {
  /** Receives the same writes, but is never damaged. The checkers read these tables. */
  readonly #intact: MemoryTables
  readonly #random: Random
  readonly #written: Rows
  /** The previous version of each row that was replaced or deleted. */
  readonly #previous = copyOf()
  /** What reads return instead of the written rows. */
  readonly #wrong: Rows
  readonly #blank: Rows
  /** Whether the damage also affects the file's structure. Commits then fail until the file has been rewritten. */
  #isBroken = false

  constructor(intact: MemoryTables, random: Random, original: SimRowFile | null = null) {
    this.#intact = intact
    this.#random = random
    this.#written = copyOf(original === null ? undefined : original.#written)
    this.#wrong = copyOf(original === null ? undefined : original.#wrong)
    this.#blank = copyOf(original === null ? undefined : original.#blank)
  }

  /** Opens the file for a new process. Throws a StoreError `corrupt` if the manifest cannot be recovered. */
  open(write: ScheduleWrite, failed: (failure: unknown) => void, reader: LongReader): CheckedTables {
    const { place, bytes } = this.#intact
    const file: RowFile = {
      place,
      bytes,
      get: (table, key) => this.#read(table, nameOf(key)),
      scratch: () => reader.scratch(),
      commit: (changes, done) => {
        reader.step(tables, this.#isIntact)
        if (!this.#isBroken) return write(() => this.#apply(changes), done)
        const reject = () => done(new StoreError('corrupt', `the data file in ${place} is damaged.`))
        write(() => undefined, reject)
      },
      mend: (manifest, unwritten, done) =>
        write(() => {
          if (this.#isBroken) this.#rewrite([...unwritten, ...manifest.rows()])
        }, done),
    }
    const { changes, ...loaded } = runToCompletion(loadManifest(place, (table) => this.#rows(table)))
    // A repair replaces the damaged blocks. The node cannot see the hidden ones, so we delete them on its behalf.
    const obsolete =
      changes.length === 0 ? [] : this.unreadable('manifest').filter((key) => this.#read('manifest', key) === undefined)
    const deletions = obsolete.map(
      (key): FileChange => ({ table: 'manifest', key: Buffer.from(key, 'latin1'), value: null }),
    )
    const tables = new CheckedTables(file, { ...loaded, changes: [...deletions, ...changes] }, failed)
    return tables
  }

  get #isIntact(): boolean {
    return TABLES.every((table) => this.#wrong[table].size + this.#blank[table].size === 0)
  }

  /** The rows as a read of the whole file returns them, including any damage. */
  export(): FileRows {
    return rowsOfFile((table) => this.#rows(table))
  }

  /** Whether the file contains a row that fails its checksum. */
  get hasGarbledRow(): boolean {
    return TABLES.some((table) =>
      [...this.#rows(table)].some((row) => verifyChecksum(table, row.key, row.value) === null),
    )
  }

  /** Fills an empty file. Throws a StoreError `corrupt` if a receiver would reject the rows. */
  import(rows: readonly FileChange[]): void {
    const { place } = this.#intact
    const rowsOf = (table: FileTable) => this.#rows(table)
    this.#apply(rows)
    const verifier = new RowVerifier()
    for (const table of TABLES) for (const row of rowsOf(table)) verifier.add(table, row)
    verifier.finish(place, runToCompletion(loadManifest(place, rowsOf)))
  }

  /** The keys to which `damage` can be applied. */
  targets(table: FileTable, damage: RowDamage): readonly string[] {
    const written = this.#written[table]
    const wrong = this.#wrong[table]
    const source = damage === 'row outdated' || damage === 'row resurrected' ? this.#previous[table] : written
    return [...source.keys()].filter((key) => !wrong.has(key) && written.has(key) !== (damage === 'row resurrected'))
  }

  /** Damages one of the `targets`. */
  damage(table: FileTable, key: string, damage: RowDamage): void {
    const written = this.#written[table]
    const wrong = this.#wrong[table]
    const value = written.get(key)
    if (value === undefined || damage === 'row outdated') wrong.set(key, this.#previous[table].get(key))
    else wrong.set(key, damage === 'value damaged' ? this.#withFlippedBit(value) : undefined)
    if (damage !== 'key damaged') return
    const other = nameOf(this.#withFlippedBit(Buffer.from(key, 'latin1')))
    if (!written.has(other)) wrong.set(other, value)
  }

  breakStructure(): void {
    this.#isBroken = true
  }

  /** The keys of the rows that should exist but cannot be read. */
  unreadable(table: FileTable): readonly string[] {
    return [...this.#wrong[table].keys()].filter((key) => this.#written[table].has(key))
  }

  /** The keys of the entries or sessions that the node has stored as `UNKNOWN_ROW`, because their content is unknown. */
  blank(table: FileTable): readonly string[] {
    return [...this.#blank[table].keys()]
  }

  /**
   * Whether blocks of the manifest are lost, and rows of other tables are lost too. The manifest can then be repaired,
   * although the rows contradict it.
   */
  get hasUnrelatedFaults(): boolean {
    const isLost = (table: FileTable) =>
      [...this.#wrong[table]].every(
        ([key, value]) => !value || verifyChecksum(table, Buffer.from(key, 'latin1'), value) === null,
      )
    const damaged = TABLES.filter((table) => this.unreadable(table).length > 0)
    const unlisted = this.unreadable('manifest').map((key) => TABLES[key.charCodeAt(0)])
    const isUnrelated = damaged.every((table) => table !== 'state' && !unlisted.includes(table))
    return damaged.length > 0 && unlisted.length > 0 && isUnrelated && FILE_TABLES.every(isLost)
  }

  /** Whether a deleted row of the table has reappeared. */
  hasResurrected(table: FileTable): boolean {
    return [...this.#wrong[table]].some(
      ([key, value]) =>
        value !== undefined &&
        verifyChecksum(table, Buffer.from(key, 'latin1'), value) !== null &&
        !this.#written[table].has(key),
    )
  }

  #withFlippedBit(bytes: Uint8Array): Uint8Array {
    // Never choose one of the two tag bytes before a checksum, because the row would remain valid.
    const indexes = [...bytes.keys()].filter((index) => ![5, 6].includes(bytes.length - index))
    const copy = Buffer.from(bytes)
    const index = this.#random.pick(indexes)
    copy.writeUInt8(copy.readUInt8(index) ^ (1 << this.#random.below(8)), index)
    return copy
  }

  #read(table: FileTable, key: string): Uint8Array | undefined {
    return (this.#wrong[table].has(key) ? this.#wrong : this.#written)[table].get(key)
  }

  *#rows(table: FileTable): Iterable<Row> {
    for (const key of [...new Set([...this.#written[table].keys(), ...this.#wrong[table].keys()])].sort()) {
      const value = this.#read(table, key)
      if (value !== undefined) yield { key: Buffer.from(key, 'latin1'), value }
    }
  }

  #apply(changes: readonly FileChange[]): void {
    for (const { table, key, value } of changes) {
      const name = nameOf(key)
      const before = this.#written[table].get(name)
      if (before !== undefined && (value === null || Buffer.compare(before, value) !== 0)) {
        this.#previous[table].set(name, before)
      } else if (before === undefined && value !== null) this.#previous[table].delete(name)
      this.#wrong[table].delete(name)
      if (value === null) this.#written[table].delete(name)
      else this.#written[table].set(name, value)
      if (table === 'manifest' || (table === 'state' && SUMMARY_KEY.equals(key))) continue
      const content = value === null ? null : verifyChecksum(table, key, value)
      if (content !== null && isUnknownRow(content)) this.#blank[table].set(name, content)
      else this.#blank[table].delete(name)
      this.#intact.apply([{ table, key, value: content }])
    }
  }

  /** Like a real rewrite, this drops the unlisted rows, and recovers some damaged rows. */
  #rewrite(changes: readonly FileChange[]): void {
    this.#isBroken = false
    this.#apply(changes)
    for (const table of FILE_TABLES) {
      const lost = this.unreadable(table).filter(() => this.#random.chance(0.7))
      this.#wrong[table].clear()
      for (const key of lost) this.#wrong[table].set(key, undefined)
    }
  }
}

function copyOf(rows?: Rows): Rows {
  return Object.fromEntries(FILE_TABLES.map((table) => [table, new Map(rows?.[table])])) as Rows
}

function nameOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1')
}
