import { describe, expect, test } from 'vitest'
import { type Answer, type Driver, FailedCall, type Operation } from './driver.ts'
import { Keys } from './keys.ts'
import { FIELDS, Ledger } from './ledger.ts'
import { Load, type Task } from './load.ts'
import { WORKLOADS, type Workload } from './workloads.ts'

const KEYS = new Keys({ keys: 250, valueBytes: 40, hasAccounts: true, prefix: '' })

/** An in-memory store. It behaves correctly unless a test corrupts it from the `injectFault` callback. */
class MemoryDriver implements Driver {
  readonly ownKeys: boolean = false
  readonly values = new Map<number, ReturnType<Keys['firstValue']>>()
  calls = 0
  #revision = 0
  readonly #injectFault: (memory: MemoryDriver, operation: Operation) => void

  constructor(injectFault: (memory: MemoryDriver, operation: Operation) => void = () => {}) {
    this.#injectFault = injectFault
  }

  async fill(from: number, to: number): Promise<void> {
    for (let key = from; key < to; key += 1) this.values.set(key, KEYS.firstValue(key))
  }

  async perform(operation: Operation): Promise<Answer> {
    this.calls += 1
    const answer = this.#perform(operation)
    this.#injectFault(this, operation)
    // Yield to other callers, as a network round trip would.
    await new Promise(setImmediate)
    return answer
  }

  async readBack(from: number, to: number): Promise<readonly number[]> {
    return Array.from({ length: to - from }, (_, n) => this.#numberOf(from + n))
  }

  #perform(operation: Operation): Answer {
    switch (operation.type) {
      case 'read':
        return { revision: this.#revision, read: this.#numberOf(operation.key) }
      case 'transfer': {
        const { from, to, amount } = operation
        const read = this.#numberOf(from)
        const second = this.#numberOf(to)
        if (read < amount) return { revision: this.#revision, read }
        this.values.set(from, read - amount).set(to, second + amount)
        return { revision: ++this.#revision, read, second }
      }
      case 'append': {
        const read = this.#numberOf(operation.key)
        const appended = `${this.values.get(operation.key)}${operation.piece}`
        this.values.set(operation.key, appended.slice(-KEYS.valueBytes))
        return { revision: ++this.#revision, read }
      }
      case 'update':
      case 'increment':
      case 'get-and-put': {
        const read = this.#numberOf(operation.key)
        this.values.set(operation.key, read + 1)
        return { revision: ++this.#revision, read }
      }
      default: {
        const read = this.#numberOf(operation.key)
        this.values.set(operation.key, operation.value)
        return { revision: ++this.#revision, ...(operation.type === 'put' ? {} : { read }) }
      }
    }
  }

  #numberOf(key: number): number {
    return KEYS.numberOf(key, this.values.get(key))
  }
}

/** Runs callers until they have made `calls` calls. Checks the ledger and returns it. */
async function run(memory: MemoryDriver, task: Partial<Task>, calls = 500): Promise<Ledger> {
  const load = new Load(memory, KEYS, { index: 0, of: 1 })
  await load.fill(KEYS.count)
  load.start({ workload: 'rmw', callers: 8, ...task })
  while (memory.calls < calls) await new Promise(setImmediate)
  const { operations, unknownWrites } = await load.stop()
  const ledger = new Ledger(KEYS.count, (key) => KEYS.firstNumber(key))
  ledger.add(operations)
  for (let n = 0; n < unknownWrites.length; n += 2) ledger.maybeWrote(unknownWrites[n]!, unknownWrites[n + 1]!)
  ledger.check()
  const held = await load.readBack(0, KEYS.count)
  held.forEach((number, key) => {
    ledger.checkFinalValue(key, number)
  })
  return ledger
}

describe('callers', () => {
  test.each([...WORKLOADS, 'increment'] as const)('accept a store that executes %s correctly', async (workload) => {
    await run(new MemoryDriver(), { workload })
  })

  test.each<Workload>(['rmw', 'put', 'literal', 'append-hot'])('detect a lost write in %s', async (workload) => {
    const loses = new MemoryDriver((memory, operation) => {
      // Lose every write from the 400th call on. Losing just one would not be enough, because a later write to the same
      // key could hide the loss.
      if (memory.calls >= 400 && 'key' in operation) memory.values.set(operation.key, KEYS.value(0))
    })
    await expect(run(loses, { workload })).rejects.toThrow(/held value 0/)
  })

  test.each(['transfer', 'increment'] as const)('detect a corrupted number in %s', async (workload) => {
    const loses = new MemoryDriver((memory) => {
      if (memory.calls === 400) memory.values.set(KEYS.account(7), 1)
    })
    await expect(run(loses, { workload })).rejects.toThrow(/Key 258 held value/)
  })

  test('tolerate failed calls with an unknown outcome', async () => {
    class Failing extends MemoryDriver {
      override async perform(operation: Operation): Promise<Answer> {
        const answer = await super.perform(operation)
        if (this.calls % 50 === 0) throw new FailedCall('timeout', true, 'too late')
        return answer
      }
    }
    for (const workload of ['rmw', 'transfer', 'increment'] as const) await run(new Failing(), { workload })
  })

  test('rethrow an unexpected error from a caller', async () => {
    class Broken extends MemoryDriver {
      override async perform(): Promise<Answer> {
        this.calls += 1
        throw new TypeError('a fault')
      }
    }
    await expect(run(new Broken(), {}, 1)).rejects.toThrow('a fault')
  })

  test('use disjoint keys if the driver requires it', async () => {
    class Own extends MemoryDriver {
      override readonly ownKeys = true
      readonly keys = new Set<number>()
      override perform(operation: Operation): Promise<Answer> {
        if ('key' in operation) this.keys.add(operation.key % 5)
        return super.perform(operation)
      }
    }
    const own = new Own()
    const second = new Load(own, KEYS, { index: 1, of: 2 })
    await own.fill(0, KEYS.count)
    second.start({ workload: 'rmw', callers: 5 })
    while (own.calls < 200) await new Promise(setImmediate)
    const { operations } = await second.stop()
    // Callers 0 to 4 are assigned to the two processes in turn, so the second process runs callers 1 and 3. Caller n
    // uses the keys with `key % 5 === n`.
    expect([...own.keys].sort()).toEqual([1, 3])
    expect(operations.length % FIELDS).toBe(0)
  })

  test('do not exceed the requested rate', async () => {
    const memory = new MemoryDriver()
    const load = new Load(memory, KEYS, { index: 0, of: 1 })
    await load.fill(KEYS.count)
    const startedMs = performance.now()
    load.start({ workload: 'put', callers: 4, rate: 200 })
    while (memory.calls < 40) await new Promise(setImmediate)
    // There are 39 intervals between 40 calls. Allow a margin of one interval.
    expect(performance.now() - startedMs).toBeGreaterThan((38 * 1_000) / 200)
    await load.stop()
  })

  test('split the initial load between processes without gaps', async () => {
    const first = new MemoryDriver()
    const second = new MemoryDriver()
    const shares = [first, second].map((memory, index) => new Load(memory, KEYS, { index, of: 2 }))
    await Promise.all(shares.map((load) => load.fill(KEYS.count)))
    expect([...first.values.keys(), ...second.values.keys()].sort((a, b) => a - b)).toEqual(
      Array.from({ length: KEYS.count }, (_, n) => n),
    )
  })
})
