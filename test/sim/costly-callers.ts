import { callerWith } from '../../node/access/index.ts'
import type { Request } from '../../node/exec/index.ts'
import type { Random } from '../support/random.ts'
import { Failure } from './failure.ts'
import type { World } from './world.ts'

const BURST = 12
/** The report costs as much as about 30 cheap requests, so hardly any report fits into a burst of those. */
const REPORT = 'n = 0; for i in range(2000) { n += i; } return n;'
const OVERTAKING_MAX = 3
const TIMEOUT_MS = 1_000
const ignore = (): void => undefined

/** A fault: a job floods a node with costly reads. An application's cheap reads must not take turns with them. */
export class CostlyCallers {
  bursts = 0
  readonly #world: World
  readonly #random: Random

  constructor(world: World, random: Random) {
    this.#world = world
    this.#random = random
  }

  begin(): void {
    const world = this.#world
    if (!world.isStorm) return
    world.schedule.after(this.#random.between(100, 600), () => this.begin())
    const machine = world.machines.find(({ engine }) => engine?.core?.role === 'leader')
    if (machine === undefined) return
    this.bursts += 1
    const job = callerWith('the secret of the job')
    const app = this.#random.chance(0.5) ? job : callerWith('the secret of the application')
    let order = ''
    const send = (mark: string, session: string, caller: Request['caller'], text: string): void => {
      const kind = { type: 'program', text, parameters: new Map() } as const
      const request = { session, number: 1, acked: 0, deadlineMs: 0, caller, kind }
      // The responses can come in another order, because only some reads wait for pending writes.
      machine.runObservers.set(session, () => {
        order += mark
        if (order.length === 2 * BURST) this.#check(order)
      })
      for (let n = 0; n < BURST; n += 1) machine.submit(request, TIMEOUT_MS, ignore, ignore, false)
    }
    send('j', `r${2 * this.bursts + 1_000}`, job, REPORT)
    send('a', `r${2 * this.bursts + 1_001}`, app, 'return 1;')
  }

  #check(order: string): void {
    if (order.endsWith('j')) this.#world.witness.record('cheap requests overtook costly ones')
    const overtaking = order.lastIndexOf('a') - order.indexOf('a') + 1 - BURST
    if (overtaking <= OVERTAKING_MAX) return
    this.#world.checkSoon(() => {
      throw new Failure('liveness', `${overtaking} costly requests ran between ${BURST} cheap ones: ${order}`)
    })
  }
}
