import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { State as WireState } from '../../../proto/gen/decree/v1/record.ts'
import { FEATURES } from '../../../proto/wire/features.ts'
import { DATA_FILE } from '../directory/directory.ts'
import { StoreError } from '../errors.ts'
import { cursorOf } from '../format/cursor.ts'
import { STATE_KEY } from '../format/node-state.ts'
import { isDeadRow, isReadable } from '../format/rows.ts'
import { forEachTable, type Row, TABLES, type Table, type TableRow, textOf } from '../tables.ts'
import { FILE_TABLES, hasManifestTag, unsealed } from './checksum.ts'
import { unpadded, unpaddedRows } from './padding.ts'
import { PageFile } from './pages.ts'

/** The format of 0.1.0. It has no checksums, and keeps tombstones among the live rows. */
const FIRST_FORMAT = 2
const LIVE_TABLES: Partial<Record<Table, Table>> = { deletedEntries: 'entries', deletedSessions: 'sessions' }
/** The row with the number of rows in each table, and the sum of their checksums. */
const SUMMARY_KEY = Buffer.from('manifest')
/** A file with padded keys has another format number and a second checksum after its state, in this many bytes. */
const PADDING_MARK_BYTES = 8
/** The value of a row that was damaged when a write had to be merged into it. */
const UNKNOWN = Buffer.from('\x07unknown')

/** The LMDB file of a release up to 0.9.0. See "Converting old data" in docs/internals/formats.md. */
export class DataFile {
  /** The state row in the current encoding, or undefined if it is absent or damaged. */
  readonly state: WireState | undefined
  /** The entries that the release has found damaged, and that are still unreadable. It is exact after a pass over them. */
  readonly lostKeys = new Set<string>()
  /** The checksums that the manifest lists for the entries that the release has found damaged. */
  readonly #suspects = new Map<string, number>()
  readonly #descriptor: number
  readonly #pages: PageFile
  readonly #storedState: Buffer | undefined
  readonly #hasChecksums: boolean

  /** Throws a StoreError `unusable` if the file belongs to another application. */
  constructor(directory: string) {
    this.#descriptor = openSync(join(directory, DATA_FILE), 'r')
    try {
      this.#pages = new PageFile(this.#descriptor)
      const names = [...this.#pages.tables.keys()]
      if (names.length > 0 && !FILE_TABLES.some((table) => names.includes(table))) {
        const message = `the data file in ${directory} is not Decree's: it holds ${names.slice(0, 3).join(', ')}.`
        throw new StoreError('unusable', message)
      }
    } catch (thrown) {
      this.close()
      throw thrown
    }
    const stored = this.#pages.get('state', STATE_KEY)
    const unmarked = stored?.subarray(0, -PADDING_MARK_BYTES)
    this.#storedState = unmarked && unsealed('state', STATE_KEY, unmarked) ? unmarked : stored
    const checked = this.#storedState && unsealed('state', STATE_KEY, this.#storedState)
    const first = checked === null ? firstFormatState(stored) : undefined
    this.#hasChecksums = first === undefined
    this.state = checked ? WireState.decode(checked.value) : first
    this.#findSuspects()
  }

  get bytes(): number {
    return this.#pages.bytes
  }

  /** The number of rows that the file claims to have. */
  get count(): number {
    return TABLES.reduce((total, table) => total + this.#pages.count(table), 0)
  }

  /** Yields the intact rows of a table in key order. The state is not among them. */
  *rows(table: Table, onRow?: (checksum: number) => void): Generator<Row> {
    if (table === 'state') return
    const source = this.#hasChecksums ? table : (LIVE_TABLES[table] ?? table)
    for (const row of unpaddedRows(this.#pages, source)) {
      const { key } = row
      const intact = this.#hasChecksums ? unsealed(table, key, row.value) : { value: row.value, checksum: 0 }
      if (intact === null || (table === 'entries' && this.#isLost(key, intact))) continue
      const isMixed = !this.#hasChecksums && (source === 'entries' || source === 'sessions')
      if (isMixed && isDeadRow(source, row.value) === (table === source)) continue
      if (intact.value.length === UNKNOWN.length && UNKNOWN.equals(intact.value)) continue
      onRow?.(intact.checksum)
      yield { key, value: intact.value }
    }
  }

  /**
   * Yields the `rows` of all tables. Returns null if they are exactly what the release had stored, and otherwise a phrase
   * that completes the sentence "The data file ...".
   */
  *allRows(): Generator<TableRow, string | null> {
    const counts = { ...forEachTable(() => 0) }
    let sum = 0
    const add = (table: Table, checksum: number): void => {
      counts[table] += 1
      sum = (sum + checksum) >>> 0
    }
    for (const table of TABLES)
      for (const { key, value } of this.rows(table, (checksum) => add(table, checksum))) yield { table, key, value }
    const pages = this.#pages
    if (this.state === undefined || this.#storedState === undefined)
      return pages.fault ?? (this.count > 0 ? 'is damaged: the node’s own state is unreadable' : null)
    add('state', unsealed('state', STATE_KEY, this.#storedState)?.checksum ?? 0)
    const summary = pages.get('state', SUMMARY_KEY)
    // After a downgrade, an earlier release changes the rows without updating the manifest.
    const hasManifest = this.#hasChecksums && hasManifestTag(this.#storedState)
    if (!hasManifest || (summary === undefined && pages.count('manifest') === 0)) {
      const read = TABLES.reduce((total, table) => total + counts[table], 0)
      const isComplete = read === this.count - Number(summary !== undefined)
      return pages.fault ?? (isComplete ? null : 'is damaged: some of its rows are unreadable')
    }
    for (const key of this.lostKeys) add('entries', this.#suspects.get(key) ?? 0)
    const expected = summary && unsealed('state', SUMMARY_KEY, summary)?.value.toString()
    if (expected === [...TABLES.map((table) => counts[table]), sum].join(' ')) return null
    return pages.fault ?? 'is damaged: its rows contradict its manifest'
  }

  close(): void {
    closeSync(this.#descriptor)
  }

  /** A block of the manifest lists some keys of one table, whose number begins the block's key. */
  #findSuspects(): void {
    const damaged = new Set(this.state?.damaged)
    if (damaged.size === 0) return
    for (const row of this.#pages.rows('manifest')) {
      const key = unpadded(row.key)
      const block = TABLES[key[0] as number] === 'entries' ? unsealed('manifest', key, row.value) : null
      if (block === null) continue
      for (const item of itemsOf(block.value)) {
        const name = textOf(item.key)
        if (!damaged.has(cursorOf({ table: 'entries', key: name }))) continue
        this.#suspects.set(name, item.checksum)
        this.lostKeys.add(name)
      }
    }
  }

  /** A suspect may be readable again, if only the disk's connection had failed. */
  #isLost(key: Buffer, { value, checksum }: { readonly value: Buffer; readonly checksum: number }): boolean {
    const listed = this.#suspects.size === 0 ? undefined : this.#suspects.get(textOf(key))
    if (listed === undefined) return false
    if (listed === checksum && isReadable('entries', value)) this.lostKeys.delete(textOf(key))
    return this.lostKeys.has(textOf(key))
  }
}

/** An item has two lengths of 12 bits, the bytes of its key that differ from the previous key, and a checksum. */
function* itemsOf(block: Buffer): Generator<{ readonly key: Buffer; readonly checksum: number }> {
  let key: Buffer = Buffer.alloc(0)
  for (let at = 0; at < block.length; at += 4) {
    const lengths = block.readUIntLE(at, 3)
    const start = at + 3
    at = start + (lengths >> 12)
    key = Buffer.concat([key.subarray(0, lengths & 0xfff), block.subarray(start, at)])
    yield { key, checksum: block.readUInt32LE(at) }
  }
}

function firstFormatState(stored: Buffer | undefined): WireState | undefined {
  try {
    const state = stored && WireState.decode(stored)
    return state?.format === FIRST_FORMAT ? { ...state, format: FEATURES.base.disk } : undefined
  } catch {
    // The row is a damaged one of a later format.
    return undefined
  }
}
