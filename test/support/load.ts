import { expect } from 'vitest'
import type { Database } from '../../client/index.ts'
import { waitFor } from './wait.ts'

const CALLERS = 8

/**
 * A background write load. Each caller appends consecutive numbers to its own key, so a lost or duplicated write shows
 * up in that key's value.
 */
export class Load {
  readonly #db: Database
  readonly #name: string
  readonly #loops: Promise<void>[]
  readonly #appended: number[]
  #isStopping = false
  #count = 0

  /** Starts the load. `name` is the prefix of all keys that it writes. */
  constructor(db: Database, name = 'caller') {
    this.#db = db
    this.#name = name
    this.#appended = Array.from({ length: CALLERS }, () => 0)
    this.#loops = this.#appended.map((_, caller) => this.#loop(caller))
    // Prevent unhandled rejections. Any error is rethrown later, by `progress` or `verify`.
    for (const loop of this.#loops) loop.catch(() => undefined)
  }

  async #loop(caller: number): Promise<void> {
    while (!this.#isStopping) {
      const n = (this.#appended[caller] ?? 0) + 1
      await this.#db.run('put $key get $key + $item;', { key: `${this.#name} ${caller}`, item: `${n},` })
      this.#appended[caller] = n
      this.#count += 1
    }
  }

  /** Waits until the given number of additional calls have succeeded. Rethrows the error of the first failed call. */
  async progress(calls: number): Promise<void> {
    const goal = this.#count + calls
    const failure = Promise.all(this.#loops)
    await Promise.race([failure, waitFor(`${calls} calls`, () => this.#count >= goal)])
  }

  /** Waits until the calls that are now in progress have succeeded. Rethrows the error of the first failed call. */
  async waitForPendingCalls(): Promise<void> {
    const before = [...this.#appended]
    const haveFinished = () => this.#appended.every((count, caller) => count !== before[caller])
    await Promise.race([Promise.all(this.#loops), waitFor('the pending calls', haveFinished)])
  }

  /** Stops the load, and checks that no call failed and that every appended item is present. */
  async verify(): Promise<void> {
    this.#isStopping = true
    await Promise.all(this.#loops)
    for (const [caller, count] of this.#appended.entries()) {
      const expected = Array.from({ length: count }, (_, n) => `${n + 1},`).join('')
      expect(await this.#db.get(`${this.#name} ${caller}`)).toBe(expected)
    }
  }
}
