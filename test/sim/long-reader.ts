import { latin1Of } from '../../node/shared/bytes.ts'
import type { Scratch } from '../../node/store/checked/undo-log.ts'
import { SnapshotLimitError } from '../../node/store/errors.ts'
import type { Snapshot, Tables } from '../../node/store/tables.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import type { Witness } from './witness.ts'

interface Reading {
  readonly snapshot: Snapshot
  readonly expected: string
}

/** Holds snapshots of a node's tables across commits, as a backup does, and checks that they do not change. */
export class LongReader {
  readonly #random: Random
  readonly #witness: Witness
  readonly #fail: (failure: unknown) => void
  #reading: Reading | null = null
  /** Whether the disk will fill up during the snapshot that is being opened. */
  #isDoomed = false

  constructor(random: Random, witness: Witness, fail: (failure: unknown) => void) {
    this.#random = random
    this.#witness = witness
    this.#fail = fail
  }

  scratch(): Scratch {
    const values = [] as Uint8Array[]
    const isDoomed = this.#isDoomed
    return {
      add: (value) => values.push(new Uint8Array(value)) - 1,
      get: (index) => values[index],
      settle: () => {
        if (isDoomed && values.length > 1) throw new Error('the disk is filling up')
      },
      close: () => void values.splice(0),
    }
  }

  /** Call this before each write to the file. A damaged file is not read, because that would reveal the damage to the node. */
  step(tables: Tables, isIntact: boolean): void {
    if (isIntact && !this.#random.chance(this.#reading === null ? 0.2 : 0.03)) return
    if (this.#reading !== null) {
      if (isIntact) this.#check(this.#reading, tables)
      this.#reading.snapshot.release()
      this.#reading = null
    } else if (isIntact) {
      this.#isDoomed = this.#random.chance(0.2)
      this.#reading = { snapshot: tables.snapshot(), expected: currentContent(tables) }
      this.#isDoomed = false
    }
  }

  #check({ snapshot, expected }: Reading, tables: Tables): void {
    try {
      if (contentOf(snapshot.rows) !== expected)
        throw new Failure('invariants', `a snapshot of ${tables.place} changed`)
      if (currentContent(tables) !== expected) this.#witness.record('snapshot read after its rows were replaced')
    } catch (error) {
      if (error instanceof SnapshotLimitError) this.#witness.record('snapshot abandoned for lack of space')
      else this.#fail(error)
    }
  }
}

function currentContent(tables: Tables): string {
  return contentOf((table, nothing) => tables.scan(table, nothing, nothing))
}

function contentOf(rows: Snapshot['rows']): string {
  const all = (['entries', 'deletedEntries'] as const).flatMap((table) => [...rows(table, new Uint8Array())])
  return all.map(({ key, value }) => `${latin1Of(key)}=${latin1Of(value)}`).join()
}
