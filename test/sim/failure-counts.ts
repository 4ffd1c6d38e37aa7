import type { Engine } from '../../node/engine/engine.ts'
import type { Request, Response } from '../../node/exec/index.ts'
import { Failure } from './failure.ts'
import type { World } from './world.ts'

/** The program of `ModuleCallers`, and the line at which it fails. */
const PROGRAM = 'app.run'
const LINE = 2

/**
 * Checks the nodes' counts of failed calls. A count must rise exactly when a node answers with a failure that it has
 * executed. A write counts at most once in the whole cluster, however often it is sent or run.
 */
export class FailureCounts {
  readonly #totals = new WeakMap<Engine, number>()
  /** By session, since each call has its own. */
  readonly #calls = new Map<string, { attempts: number; isCounted: boolean }>()

  /** Registers an attempt. Call the returned function as soon as an engine responds. */
  expect(world: World, { kind, session }: Request): (engine: Engine, response: Response) => void {
    if (kind.type !== 'call' || kind.name !== PROGRAM) return () => undefined
    const call = this.#calls.get(session) ?? { attempts: 0, isCounted: false }
    this.#calls.set(session, call)
    call.attempts += 1
    const fail = (what: string): void =>
      world.checkSoon(() => {
        throw new Failure('modules', `${session} ${what}`)
      })
    return (engine, response) => {
      const { failures } = engine.executor.monitor
      const total = failures.totals.get(PROGRAM) ?? 0
      const added = total - (this.#totals.get(engine) ?? 0)
      this.#totals.set(engine, total)
      const hasFailed = response.type === 'failed' && response.code !== 'protocol_error'
      if (added > Number(hasFailed)) return fail(`added ${added} to the count of failures, which is too much`)
      if (!hasFailed || !response.message.includes(`failed at line ${LINE}`)) return
      const isRead = kind.mode === 'readonly'
      if (added === 0) {
        if (isRead || call.attempts === 1) fail('failed, but was not counted')
        else if (call.isCounted) world.witness.record('retry of a failed call not counted again')
        return
      }
      if (call.isCounted && !isRead) fail('was counted as a failure twice')
      if (failures.list().at(-1)?.line !== LINE) fail('was counted without its line')
      call.isCounted = true
    }
  }
}
