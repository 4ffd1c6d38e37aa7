import { expect } from 'vitest'
import { type Database, DecreeError } from '../../client/index.ts'
import { SETTLE_MS_MAX } from '../support/cockroach-cluster.ts'
import { waitFor } from '../support/wait.ts'

export const PATIENT = { timeoutMs: SETTLE_MS_MAX }

/** Writes a new key each time, so that no later write can hide a change that a watch has missed. */
const APPEND = 'n = (get $log ?? 0) + 1; put $log n; put ($log + "/" + str(n)) n;'

/**
 * Makes all clients append to their own logs and compete for a lock, while `watcher` follows the logs. Returns a
 * function that stops the clients and checks what they observed.
 */
export function observe(watcher: Database, clients: readonly Database[]): () => Promise<void> {
  const problems: unknown[] = []
  const logs = clients.map((db, n) => ({ db, log: `watched/${n}`, length: 0 }))
  const state = new Map<string, unknown>()
  const stop = new AbortController()
  const tokens: bigint[] = []
  let holders = 0
  let isStopping = false

  const watch = async (): Promise<void> => {
    for await (const { changes, reset } of watcher.watch('watched/', { after: 0n, signal: stop.signal })) {
      expect(reset && state.size > 0, 'the watch had to reload').toBe(false)
      for (const { key, value } of changes) state.set(key, value)
      const expected = logs.reduce((sum, { log }) => sum + Number(state.get(log) ?? -1) + 1, 0)
      expect(state.size, 'the number of watched keys').toBe(expected)
    }
  }
  const append = async (own: (typeof logs)[number]): Promise<void> => {
    for (; !isStopping; own.length += 1) await own.db.run(APPEND, { log: own.log }, PATIENT)
  }
  const compete = async (db: Database): Promise<void> => {
    do {
      // The lock outlasts every fault, so that it alone protects the counter.
      const lock = await db.lock('observed', { ttlMs: 2 * SETTLE_MS_MAX })
      expect(++holders, 'the holders of the lock').toBe(1)
      expect(lock.token).toBeGreaterThan(tokens.at(-1) ?? 0n)
      tokens.push(lock.token)
      await db.put('guarded', Number(await db.get('guarded', PATIENT)) + 1, PATIENT)
      holders -= 1
      await lock.release()
    } while (!isStopping)
  }
  const watching = watch().catch((error) => DecreeError.from(error).code === 'cancelled' || problems.push(error))
  const working = Promise.all([...logs.map(append), ...clients.map(compete)]).catch((error) => problems.push(error))

  return async () => {
    isStopping = true
    await working
    const isComplete = () => logs.every(({ log, length }) => state.get(log) === length)
    await waitFor('the watch to show each append once', () => problems.length > 0 || isComplete(), SETTLE_MS_MAX)
    stop.abort()
    await watching
    expect(problems).toEqual([])
    expect(await watcher.get('guarded', PATIENT)).toBe(tokens.length)
  }
}
