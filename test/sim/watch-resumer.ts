import { SubscribedProgram } from '../../node/api/live.ts'
import type { Request, Respond } from '../../node/exec/index.ts'
import { RevisionProbe } from '../../node/watch/index.ts'
import { WatchResponse } from '../../proto/gen/decree/v1/store.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import type { Machine } from './machine.ts'
import type { World } from './world.ts'

/** The share of runs that have a `WatchResumer`. */
export const RESUMER_SHARE = 0.05
/** No run reaches this revision, even after a restore. */
const UNREACHED = Number.MAX_SAFE_INTEGER
const PATIENCE_MS = 1_500

/**
 * Resumes watches on random nodes, and checks their first batches. A revision that any node has reported must not make
 * a lagging node start over. A revision that the cluster has not reached must.
 */
export class WatchResumer {
  readonly #world: World
  readonly #random: Random
  /** The highest revision that a node has reported. */
  #latest = 0
  #wantsLaggingNode = false

  constructor(world: World, random: Random) {
    this.#world = world
    this.#random = random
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
    const { schedule, witness, caller } = this.#world
    const fail = (what: string): never => {
      throw new Failure('watches', `a watch after revision ${after} on ${machine.name} ${what}`)
    }
    const submit = (request: Request, respond: Respond) =>
      void schedule.after(0, () => machine.submit(request, PATIENCE_MS, respond, () => {}, true))
    const program = new SubscribedProgram(new Uint8Array(), caller, { nowMs: () => 0, submit })
    const probe = new RevisionProbe((done) => program.run(done))
    let hasBegun = false
    const received = ({ batches, revision }: WatchResponse): void => {
      if (revision > this.#latest) this.#advance(revision)
      const first = batches.find(({ more }) => !more)
      if (hasBegun || first === undefined) return
      hasBegun = true
      if (after === UNREACHED) {
        if (!first.reset || first.revision === after) fail('did not start over')
        witness.record('watch ahead of the cluster got all entries')
      } else if (Math.min(first.revision, probe.revision ?? after) < after)
        fail('started over, although the revision exists')
      else if (probe.revision !== undefined && !first.reset)
        witness.record('watch ahead of a lagging node resumed without a reset')
    }
    const write = (bytes: Uint8Array, written: () => void): void => {
      const response = WatchResponse.decode(Uint8Array.from(bytes))
      schedule.after(0, () => {
        received(response)
        written()
      })
    }
    const close = machine.watch('', after, { write, reject: () => {} }, { probe })
    if (close !== null) schedule.after(PATIENCE_MS, close)
  }
}
