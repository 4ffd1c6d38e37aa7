import { sizeText } from '../../../proto/util/size.ts'
import type { FeatureName } from '../../../proto/wire/features.ts'
import { assert } from '../../core/assert.ts'
import { diskSpaceAt, hasSpaceFor } from '../directory/space.ts'
import { readState, stateChange } from '../format/node-state.ts'
import type { PatchEntry } from '../format/patch.ts'
import { encodeEntry, lifetimeOf } from '../format/rows.ts'
import { addFeaturesOf } from '../merged/entries.ts'
import { PRESENT, rowOf } from '../merged/expiries.ts'
import { ACCEPTED_KEY } from '../recent-decrees.ts'
import type { Loader } from '../sorted/loader.ts'
import type { SortedTables } from '../sorted/tables.ts'
import { toStoredEntry } from '../state-overlay.ts'
import type { RowChange, TableRow } from '../tables.ts'
import { openTables } from './open.ts'

/**
 * The entries count as the writes of the cluster's first decree. The real decree is deleted, so a new member cannot replay it,
 * and must copy the rows.
 */
const SLOT = 1
/** The index of expiry times and owners has another order than the entries, so it is written in commits of this size. */
const ROWS_PER_COMMIT = 100_000
const NOTHING = new Uint8Array()

/** Adds sorted entries to the empty store of a stopped single node, without the log. The caller must call `close`. */
export class BulkLoad {
  readonly #tables: SortedTables
  readonly #base: ReturnType<typeof readState>
  readonly #loader: Loader
  readonly #features: Set<FeatureName>
  readonly #changes: RowChange[] = []
  #closing: Promise<void> | undefined

  static async open(directory: string): Promise<BulkLoad> {
    // A failure that matters also makes a call of this class reject.
    return new BulkLoad(await openTables(directory, {}, { failed: () => undefined }))
  }

  private constructor(tables: SortedTables) {
    this.#tables = tables
    this.#base = readState(tables, tables.place)
    const { state, accepted } = this.#base
    const facts = { entries: tables.count('entries'), members: state.config?.members.length, ...state.marks }
    const isFit = facts.entries === 0 && facts.members === 1 && facts.complete > SLOT
    assert(isFit && (accepted?.slot ?? 0) > SLOT, 'entries are loaded into an idle, empty node', facts)
    this.#features = new Set(state.features)
    this.#loader = tables.load()
    for (const { key } of tables.scan('journal', NOTHING, NOTHING))
      if (!ACCEPTED_KEY.equals(key)) this.#changes.push({ table: 'journal', key, value: null })
  }

  /** The store's revision, which the entries must not exceed. */
  get revision(): number {
    return this.#base.state.revision
  }

  /** Each key must be greater than all earlier ones. */
  async add(entries: Iterable<readonly [string, PatchEntry]>): Promise<void> {
    const space = diskSpaceAt(this.#tables.place)
    if (!hasSpaceFor(0, space))
      throw new Error(`only ${sizeText(space.freeBytes)} of disk space is left, which the node needs as its reserve`)
    await this.#loader.add(this.#rowsOf(entries))
    if (this.#changes.length >= ROWS_PER_COMMIT) await this.#tables.write(this.#changes.splice(0))
  }

  /** Makes the entries durable, and closes the files. */
  async finish(): Promise<void> {
    const { state, accepted = null, log } = this.#base
    assert(log !== null, 'a store has a log', { place: this.#tables.place })
    await this.#loader.finish()
    if (this.#features.has('expiry')) this.#changes.push({ table: 'expiries', key: PRESENT, value: NOTHING })
    await this.#tables.write([...this.#changes, stateChange({ ...state, features: this.#features }, accepted, log)])
    await this.close()
  }

  close(): Promise<void> {
    this.#loader.close()
    this.#closing ??= this.#tables.close()
    return this.#closing
  }

  *#rowsOf(entries: Iterable<readonly [string, PatchEntry]>): Generator<TableRow> {
    for (const [key, entry] of entries) {
      addFeaturesOf(this.#features, key, entry)
      const lifetime = lifetimeOf(entry)
      if (lifetime !== undefined)
        this.#changes.push({ table: 'expiries', key: Buffer.from(rowOf(lifetime, key)), value: NOTHING })
      yield { table: 'entries', key: Buffer.from(key), value: encodeEntry(toStoredEntry(SLOT, entry)) }
    }
  }
}
