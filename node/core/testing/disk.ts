import type { WholeRange, Write } from '../effects.ts'
import {
  type Accepted,
  type ChosenDecree,
  type Config,
  type Decree,
  type DurableState,
  type Marks,
  NO_BALLOT,
  type SyncMark,
} from '../types.ts'

/** The row that a decree wrote under a key. A null `body` marks a tombstone. */
export interface Row {
  readonly slot: number
  readonly body: string | null
}

/**
 * A simulated store for one node. It models only what consensus can observe: the merged slots and their decree bodies.
 * Each body is unique, so that merged decrees can be compared with chosen ones.
 *
 * Keys are numbers. The decree in slot n writes key n, and may also delete an earlier key. For example, the body `d7-3`
 * deletes key 3.
 */
export class Disk {
  config: Config
  promised = NO_BALLOT
  accepted: Accepted | null = null
  marks: Marks = { complete: 0, from: 1, applied: 0, floor: 0 }
  sync: SyncMark | null = null
  /** The body text of each merged slot. */
  merged = new Map<number, string>()
  /** Rows by key. */
  rows = new Map<number, Row>()
  journal = new Map<number, Decree>()

  constructor(config: Config) {
    this.config = config
  }

  copy(): Disk {
    const copy = new Disk(this.config)
    const { merged, rows, journal } = this
    Object.assign(copy, this, { merged: new Map(merged), rows: new Map(rows), journal: new Map(journal) })
    return copy
  }

  /** Applies the writes with the semantics required of a real store. */
  apply(writes: readonly Write[]): void {
    for (const write of writes) {
      switch (write.type) {
        case 'promised':
          this.promised = write.ballot
          break
        case 'accepted': {
          const { ballot, slot, origin, decree } = write
          this.accepted = { ballot, slot, origin, decree }
          this.config = laterConfig(this.config, decree.header.config)
          break
        }
        case 'merge': {
          const { slot, decree } = write
          const body = text(decree.body)
          this.merged.set(slot, body)
          this.journal.set(slot, decree)
          this.config = laterConfig(this.config, decree.header.next ?? decree.header.config)
          const deleted = deletedBy(body)
          if (!this.#isCoveredBySync(slot, slot)) this.#put(slot, { slot, body })
          if (deleted !== null) this.#put(deleted, { slot, body: null })
          break
        }
        case 'marks': {
          const { complete, from, applied, floor } = write
          this.marks = { complete, from, applied, floor }
          for (const [key, { slot, body }] of this.rows) if (body === null && slot <= floor) this.rows.delete(key)
          break
        }
        case 'chunk': {
          const { merged, rows } = decodeChunk(write.chunk)
          for (const [slot, body] of merged) if (slot > write.after) this.merged.set(slot, body)
          if (write.whole !== null) this.#dropAbsent(write.whole, new Set(rows.map(([key]) => key)))
          for (const [key, row] of rows) if (row.slot > write.after) this.#put(key, row)
          this.sync = write.sync
          break
        }
        case 'forget':
          for (const slot of this.journal.keys()) if (slot <= write.through) this.journal.delete(slot)
          break
        case 'formed':
          this.config = write.config
          break
        default:
          write satisfies never
      }
    }
  }

  restore(): DurableState {
    const recent: ChosenDecree[] = [...this.journal]
      .sort((a, b) => a[0] - b[0])
      .map(([slot, decree]) => ({ slot, decree }))
    const { config, promised, accepted, marks, sync } = this
    return { config, promised, accepted, marks, sync, recent }
  }

  /**
   * Returns the next snapshot chunk and a new cursor. The chunk covers up to `count` keys that have changed since slot
   * `after`.
   *
   * Unlike a real chunk, it also carries the bodies of the decrees that wrote those keys. Tests use the bodies to check
   * that a synced node has merged only chosen decrees.
   */
  chunk(after: number, cursor: string, count: number): { chunk: Uint8Array; cursor: string } {
    const behind = Number(cursor)
    const isRequested = (key: number): boolean =>
      key > behind && (key > after || (this.rows.get(key)?.slot ?? 0) > after)
    const keys = [...new Set([...this.merged.keys(), ...this.rows.keys()])].filter(isRequested).sort((a, b) => a - b)
    const included = keys.slice(0, count)
    const chunk: ChunkContents = {
      merged: included.flatMap((slot) => {
        const body = this.merged.get(slot)
        return body === undefined || slot <= after ? [] : [[slot, body]]
      }),
      rows: included.flatMap((key) => {
        const row = this.rows.get(key)
        return row === undefined || row.slot <= after ? [] : [[key, row]]
      }),
    }
    return {
      chunk: new TextEncoder().encode(JSON.stringify(chunk)),
      cursor: keys.length > count ? String(included.at(-1)) : '',
    }
  }

  /**
   * Whether the incoming snapshot supersedes a write to `key` in `slot`. Such a write must be skipped, or it could
   * bring back a deleted key that the snapshot omitted.
   */
  #isCoveredBySync(key: number, slot: number): boolean {
    return this.sync !== null && slot <= this.sync.upTo && key <= Number(this.sync.cursor)
  }

  #put(key: number, row: Row): void {
    if (row.slot > (this.rows.get(key)?.slot ?? 0)) this.rows.set(key, row)
  }

  #dropAbsent({ behind, through, upTo }: WholeRange, present: ReadonlySet<number>): void {
    const from = Number(behind)
    const to = through === '' ? Number.POSITIVE_INFINITY : Number(through)
    for (const [key, { slot, body }] of this.rows) {
      if (body !== null && key > from && key <= to && slot <= upTo && !present.has(key)) this.rows.delete(key)
    }
  }
}

/** The contents of a snapshot chunk. */
export interface ChunkContents {
  readonly merged: readonly (readonly [slot: number, body: string])[]
  readonly rows: readonly (readonly [key: number, row: Row])[]
}

export function text(body: Uint8Array): string {
  return new TextDecoder().decode(body)
}

export function decodeChunk(chunk: Uint8Array): ChunkContents {
  return JSON.parse(text(chunk)) as ChunkContents
}

/** Returns the key that a decree deletes, e.g. 3 for the body `d7-3`. Returns null if it deletes nothing. */
export function deletedBy(body: string): number | null {
  const [, key] = /-(\d+)$/.exec(body) ?? []
  return key === undefined ? null : Number(key)
}

/** Returns the newer of two configurations of the same cluster. */
function laterConfig(a: Config, b: Config): Config {
  return b.version > a.version ? b : a
}
