import type { Engine } from '../../node/engine/engine.ts'
import type { Request, Response } from '../../node/exec/index.ts'
import type { PeerMessage } from '../../node/peer/index.ts'
import { TICK_MS } from '../../node/shared/tick.ts'
import type { Schedule } from './schedule.ts'

/** A process that keeps running after another has taken over its disk. None of its writes become durable. */
export class Shadow {
  /** The number of the process. */
  readonly life: number
  readonly engine: Engine
  readonly #peers: ReadonlySet<string>
  #isOver = false

  /** `peers` names the machines that are still connected to this process rather than to its successor. */
  constructor(engine: Engine, life: number, peers: ReadonlySet<string>, schedule: Schedule) {
    this.engine = engine
    this.life = life
    this.#peers = peers
    const tick = (): void => {
      if (this.#isOver) return
      engine.tick()
      schedule.after(TICK_MS, tick)
    }
    schedule.after(TICK_MS, tick)
  }

  isConnectedTo(name: string): boolean {
    return this.#peers.has(name)
  }

  receive(message: PeerMessage): void {
    this.engine.receive(message)
  }

  submit(request: Request, respond: (response: Response) => void): void {
    this.engine.submit({ ...request, deadlineMs: Number.POSITIVE_INFINITY }, (response) => {
      if (!this.#isOver) respond(response)
    })
  }

  end(): void {
    this.#isOver = true
  }
}
