import type { Parameters } from '../../program/program.ts'
import type { Ended, Result } from '../../program/result.ts'
import type { CallOptions } from '../../session/call.ts'
import { Deadline } from '../../session/deadline.ts'
import type { WatchBatch, WatchOptions } from '../../watch/options.ts'
import type { LockStore } from '../place.ts'

/**
 * A connection wrapper that simulates an unreachable cluster. While `isCut` is set, new calls hang until their deadline
 * and then fail. Watches are unaffected.
 */
export class Gate implements LockStore {
  isCut = false
  /** The text of every submitted program. */
  readonly texts: string[] = []
  readonly #store: LockStore

  constructor(store: LockStore) {
    this.#store = store
  }

  run(text: string, parameters: Parameters, options: CallOptions): Promise<Result> {
    this.texts.push(text)
    return this.isCut ? hangUntilDeadline(options) : this.#store.run(text, parameters, options)
  }

  outcome(requestId: string, options: CallOptions): Promise<Ended> {
    return this.isCut ? hangUntilDeadline(options) : this.#store.outcome(requestId, options)
  }

  watch(prefix: string, options: WatchOptions): AsyncIterable<WatchBatch> {
    return this.#store.watch(prefix, options)
  }
}

function hangUntilDeadline(options: CallOptions): Promise<never> {
  return new Deadline(options).wait(() => new Promise<never>(() => {}))
}
