import { compareKeys } from '../../lang/value-operations.ts'
import type { Member, NodeId } from '../core/index.ts'
import type { Log } from './event-log.ts'

/** Maximum number of faults that are remembered. */
export const FAULTS_MAX = 100

/** An entry or session whose local copy differs from a peer's copy. */
export interface RecordFault {
  /** The entry's key or the session's name, encoded as a cursor (see `recordAt`). */
  readonly at: string
  /** The peer that disagrees with this node about the record. */
  readonly other: Member
  /** The start of the row range that contains the record. A recheck of the record begins here. */
  readonly cursor: string
}

/** A range of rows between two cursors. `behind` is the exclusive start, and `through` is the inclusive end. */
export interface RowRange {
  readonly behind: string
  /** Empty if the range extends to the last row. */
  readonly through: string
}

/**
 * The inconsistent records that `Comparison` has found. Each fault is logged once, and is remembered until
 * the record is repaired.
 */
export class Faults {
  readonly #log: Log
  readonly #faults = new Map<string, RecordFault>()
  #checks = 0

  constructor(log: Log) {
    this.#log = log
  }

  get all(): readonly RecordFault[] {
    return [...this.#faults.values()]
  }

  /** Remembers and logs the inconsistent records that were found while comparing one range of rows. */
  record(faults: readonly RecordFault[]): void {
    const added = faults.filter((fault) => !this.#faults.has(nameOf(fault)))
    const [first] = added
    if (first === undefined || this.#faults.size >= FAULTS_MAX) return
    const fields = { ...recordAt(first.at), ...(added.length === 1 ? {} : { further: added.length - 1 }) }
    this.#log.error({ ...fields, peer: first.other.address }, 'this node and a peer hold different data')
    for (const fault of added.slice(0, FAULTS_MAX - this.#faults.size)) this.#faults.set(nameOf(fault), fault)
  }

  /**
   * Clears the faults that have been repaired in the given range of rows. `unequal` lists the rows that are still
   * inconsistent. `other` is the peer that the rows were compared with.
   */
  clearRepaired({ behind, through }: RowRange, other: NodeId, unequal: ReadonlySet<string>): void {
    for (const [name, fault] of this.#faults) {
      if (fault.other.id !== other) continue
      const isCovered = compareKeys(fault.at, behind) > 0 && (through === '' || compareKeys(fault.at, through) <= 0)
      if (!isCovered || unequal.has(fault.at)) continue
      this.#faults.delete(name)
      this.#log.info(recordAt(fault.at), 'inconsistent data has been repaired')
    }
  }

  /** Forgets the faults that involve former members. */
  forgetRemovedMembers(members: readonly Member[]): void {
    for (const [name, { other }] of this.#faults) {
      if (!members.some(({ id }) => id === other.id)) this.#faults.delete(name)
    }
  }

  /** Returns the next fault to recheck, round-robin; null if there is none. */
  next(): RecordFault | null {
    this.#checks += 1
    return this.all[this.#checks % Math.max(1, this.#faults.size)] ?? null
  }
}

function nameOf({ at, other }: RecordFault): string {
  return `${other.id} ${at}`
}

/** Decodes a snapshot cursor, which is a one-letter prefix followed by an entry's key or a session's name. */
export function recordAt(at: string): { readonly key: string } | { readonly session: string } {
  return at.startsWith('e') ? { key: at.slice(1) } : { session: at.slice(1) }
}
