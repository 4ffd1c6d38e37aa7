// A fault and checks for the snapshots with which a node catches up.
import { compareKeys } from '../../lang/value-operations.ts'
import { slotOf } from '../../node/store/format/rows.ts'
import type { Store } from '../../node/store/index.ts'
import { type Rows, type Tables, textOf } from '../../node/store/tables.ts'
import { Failure } from './failure.ts'
import type { Fault } from './faults.ts'
import type { World } from './world.ts'

/** Keeps a follower down until it needs a snapshot. When it returns, its incoming links lose some of the chunks. */
export const CHUNKS_LOST: Fault = {
  name: 'chunks of a snapshot lost',
  strike: ({ machines, network, schedule, isSetUp }, random) => {
    const followers = machines.filter(({ leads }) => !leads)
    if (!isSetUp || !machines.every(({ engine }) => engine?.core?.state.sync === null)) return false
    const absent = random.pick(followers)
    absent.crash()
    for (const { name } of machines) network.setLinkLoss(name, absent.name, 0.05)
    schedule.after(random.between(300, 1_000), () => absent.start())
    return true
  },
}

/** Checks that reading a few rows does not visit the stored rows after them, which would make snapshots quadratic. */
export class ReadAhead {
  #visited: string[] | null = null

  /** Returns a `scan` whose rows are counted. */
  observe({ scan }: Pick<Tables, 'scan'>): Tables['scan'] {
    const visit = (key: Uint8Array) => this.#visited?.push(textOf(key))
    return function* (...range) {
      for (const row of scan(...range)) {
        visit(row.key)
        yield row
      }
    }
  }

  check(store: Store, from: string, { schedule, witness }: Pick<World, 'schedule' | 'witness'>): void {
    const rows = store.merged.entries('', from)
    this.#visited = []
    const [first] = rows
    const ahead = this.#visited.filter((key) => first !== undefined && compareKeys(key, first[0]) > 0)
    if (this.#visited.length > 0 && store.checkpointer.hasUnsavedWrites)
      witness.record('chunk read from disk and memory')
    this.#visited = null
    // The merge must look at one entry and one tombstone.
    if (ahead.length <= 2) return
    schedule.after(0, () => {
      throw new Failure('liveness', `reading one row of a snapshot visited ${ahead.length} later rows`)
    })
  }
}

/**
 * Checks that a search through the lists of changed keys finds the same rows as a search through all rows. The searches
 * start after the slot that a peer has `requested`, if any, and after the lowest slot that the lists cover.
 */
export function checkChangedKeys(store: Store, requested: number | null, world: Pick<World, 'checkSoon' | 'witness'>) {
  const { overlay } = store.checkpointer
  for (const table of ['entries', 'sessions'] as const) {
    const lowest = overlay.listedAfter(table)
    if (requested !== null && table === 'entries')
      world.witness.record(requested >= lowest ? 'snapshot read from the changed keys' : 'snapshot searched all rows')
    for (const slot of [lowest, requested ?? 0].filter((each) => each >= lowest)) {
      const search = (source: Rows): string[] =>
        [...source.rows(table, new Uint8Array())]
          .filter(({ value }) => slotOf(value) > slot)
          .map(({ key, value }) => `${textOf(key)} ${Buffer.from(value).toString('hex')}`)
      world.checkSoon(() => {
        const listed = search(overlay.rowsAfter(slot))
        const all = search(overlay.rows)
        if (listed.join() === all.join()) return
        const row = all.find((each) => !listed.includes(each))
        throw new Failure('invariants', `the changed keys after slot ${slot} lead to other rows, such as ${row}`)
      })
    }
  }
}
