import type { Engine } from '../../node/engine/engine.ts'
import type { Request, Response } from '../../node/exec/index.ts'
import type { PeerMessage } from '../../node/peer/index.ts'
import { TICK_MS } from '../../node/shared/tick.ts'
import { Failure } from './failure.ts'
import { isReadOnly } from './programs.ts'
import type { Schedule } from './schedule.ts'

/**
 * An old process that keeps running after a new one has taken over its disk. The old process's writes never become
 * durable.
 */
export class Shadow {
  /** The generation number that distinguishes this process from others on the same machine. */
  readonly generation: number
  readonly engine: Engine
  readonly #peers: ReadonlySet<string>
  #isOver = false

  /** `peers` names the machines that are still connected to this process rather than to its successor. */
  constructor(engine: Engine, generation: number, peers: ReadonlySet<string>, schedule: Schedule) {
    this.engine = engine
    this.generation = generation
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

  /**
   * Checks the response to a request that arrived after a new process took over this process's disk.
   *
   * The old process can no longer count its own vote, because the new process may have promised a higher ballot. To
   * answer a read, the old process must be connected to enough peers to form a majority without that vote.
   *
   * We check this rule directly, because breaking it rarely causes a stale read in a simulation.
   */
  checkResponse({ kind }: Request, response: Response): void {
    if (!isReadOnly(kind) || response.type !== 'committed') return
    const members = this.engine.core?.state.config.members.length ?? 0
    if (this.#peers.size > members / 2) return
    throw new Failure('invariants', 'a leader without its disk answered a read that no majority had confirmed')
  }

  end(): void {
    this.#isOver = true
  }
}
