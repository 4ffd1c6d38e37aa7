import { SubscribedProgram } from '../../node/api/live.ts'
import type { Request, Respond } from '../../node/exec/index.ts'
import { RevisionProbe } from '../../node/watch/index.ts'
import { WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import { epochAt } from '../../proto/wire/epochs.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import type { Machine } from './machine.ts'
import type { World } from './world.ts'

/** The share of runs that have a `WatchResumer`. */
export const RESUMER_SHARE = 0.05
/** No run reaches this revision, even after a restore. */
const UNREACHED = Number.MAX_SAFE_INTEGER
/** No run draws this epoch. */
const FOREIGN_EPOCH = 'foreign'
const PATIENCE_MS = 1_500

/**
 * Resumes watches on random nodes, and checks their first batches. A revision that any node has reported must not make
 * a lagging node start over. A revision that the cluster has not reached must, and so must one from another epoch.
 */
export class WatchResumer {
  readonly #world: World
  readonly #random: Random
  readonly #epochs: Random
  /** The highest revision that a node has reported. */
  #latest = 0
  #wantsLaggingNode = false

  constructor(world: World, random: Random) {
    this.#world = world
    this.#random = random
    this.#epochs = random.stream('epochs')
  }

  begin(): void {
    const { schedule, machines, isStorm } = this.#world
    this.#wantsLaggingNode = isStorm
    if (!isStorm) return
    this.#resume(this.#random.pick(machines), this.#random.chance(0.2) ? UNREACHED : this.#latest)
    schedule.after(this.#random.between(0, 400), () => this.begin())
  }

  /** A revision that has just been reported for the first time has probably not reached every node. */
  #advance(revision: number): void {
    this.#latest = revision
    if (!this.#wantsLaggingNode) return
    this.#wantsLaggingNode = false
    for (const machine of this.#world.machines) this.#resume(machine, revision)
  }

  #resume(machine: Machine, after: number): void {
    const { schedule, witness, caller, truth } = this.#world
    const epoch = this.#epochs.chance(0.1) ? FOREIGN_EPOCH : epochAt(truth.epochs.kept, after)
    const fail = (what: string): never => {
      throw new Failure('watches', `a watch after revision ${after} on ${machine.name} ${what}`)
    }
    const submit = (request: Request, respond: Respond) =>
      void schedule.after(0, () => machine.submit(request, PATIENCE_MS, respond, () => {}, true))
    const program = new SubscribedProgram(new Uint8Array(), caller, { nowMs: () => 0, submit })
    const probe = new RevisionProbe((done) => program.run(done))
    let hasBegun = false
    const received = ({ batches, revision }: WatchResponse, collectedRevision: number): void => {
      if (revision > this.#latest) this.#advance(revision)
      const first = batches.find(({ more }) => !more)
      if (hasBegun || first === undefined) return
      hasBegun = true
      if (after === UNREACHED) {
        if (!first.reset || first.revision === after) fail('did not start over')
        witness.record('watch ahead of the cluster got all entries')
      } else if (Math.min(first.revision, probe.revision ?? after) < after)
        fail('started over, although the revision exists')
      else if (epoch === FOREIGN_EPOCH) {
        if (!first.reset) fail('did not start over, although its epoch is foreign')
        witness.record('watch of another history got all entries')
      } else if (!first.reset) {
        if (probe.revision !== undefined) witness.record('watch ahead of a lagging node resumed without a reset')
        if (epoch !== truth.epochs.kept.at(-1)?.id) witness.record('watch of an earlier epoch resumed without a reset')
      } else if (after > 0 && after >= collectedRevision && epoch === epochAt(truth.epochs.kept, after))
        fail('started over, although the node has its epoch and all later tombstones')
    }
    const write = (bytes: Uint8Array, written: () => void): void => {
      const response = WatchResponse.decode(Uint8Array.from(bytes))
      const collectedRevision = machine.store?.merged.collectedRevision ?? 0
      schedule.after(0, () => {
        received(response, collectedRevision)
        written()
      })
    }
    const close = machine.watch('', after, { write, reject: () => {} }, { probe, epoch })
    if (close !== null) schedule.after(PATIENCE_MS, close)
  }
}
