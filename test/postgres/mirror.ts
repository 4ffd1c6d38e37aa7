import { expect } from 'vitest'
import { type Database, DecreeError } from '../../client/index.ts'
import { waitFor } from '../support/wait.ts'

/** Each step replaces every room's key with a new one, so no later write can hide a change that a watch has missed. */
const STEP = 'for room in $rooms { delete (room + str($step - 1)); put (room + str($step)) $step; }'

/**
 * Keeps a copy of many prefixes, each through its own watch. `writer` changes all prefixes in one transaction, and
 * does so again whenever the copy equals the store. The watches are therefore nearly always busy.
 */
export function mirror(watcher: Database, writer: Database, prefixes: number, timeoutMs: number) {
  const rooms = Array.from({ length: prefixes }, (_, n) => `room/${n}/`)
  const copy = new Map<string, unknown>()
  const stop = new AbortController()
  const problems: unknown[] = []
  let onChange = (): void => {}
  let isStopping = false

  const watch = async (room: string): Promise<void> => {
    for await (const { changes, reset } of watcher.watch(room, { after: 0n, signal: stop.signal })) {
      if (reset) for (const key of copy.keys()) if (key.startsWith(room)) copy.delete(key)
      for (const { key, value } of changes) value === null ? copy.delete(key) : copy.set(key, value)
      onChange()
    }
  }
  const write = async (): Promise<void> => {
    for (let step = 1; !isStopping; step += 1) {
      await writer.run(STEP, { rooms, step }, { timeoutMs })
      const stored = new Map<string, unknown>()
      for await (const { key, value } of writer.scan('room/', { timeoutMs })) stored.set(key, value)
      expect(stored.size).toBe(prefixes)
      await waitFor(`the mirror to show step ${step}`, () => expect(copy).toEqual(stored) ?? true, timeoutMs)
    }
  }
  const watching = Promise.all(rooms.map(watch)).catch(
    (error) => DecreeError.from(error).code === 'cancelled' || problems.push(error),
  )
  const writing = write().catch((error) => problems.push(error))

  return {
    /** Resolves when some watches have received a step, and others probably have not. */
    delivering: async (): Promise<void> => {
      const partly = new Promise<void>((resolve) => {
        onChange = () => new Set(copy.values()).size > 1 && resolve()
      })
      await Promise.race([partly, writing])
      expect(problems).toEqual([])
    },
    /** Finishes the current step, and fails if the copy has ever stayed different from the store. */
    check: async (): Promise<void> => {
      isStopping = true
      await writing
      stop.abort()
      await watching
      expect(problems).toEqual([])
    },
  }
}
