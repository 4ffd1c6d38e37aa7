// A fault and a check for snapshots that are sent in series of chunks.
import { compareKeys } from '../../lang/values.ts'
import type { Store } from '../../node/store/index.ts'
import { type Tables, textOf } from '../../node/store/tables.ts'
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
