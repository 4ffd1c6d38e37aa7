import { isDeepStrictEqual } from 'node:util'
import { expect, onTestFinished } from 'vitest'
import type { LiveResult } from '../../client/index.ts'

export const EVENTUALLY = { timeout: 30_000, interval: 10 }

/** Collects a live query's values until the test finishes. */
export function follow(results: AsyncIterable<LiveResult>) {
  const iterator = results[Symbol.asyncIterator]()
  const values: unknown[] = []
  let error: unknown
  const read = async () => {
    for await (const { value } of { [Symbol.asyncIterator]: () => iterator }) {
      if (isDeepStrictEqual(value, values.at(-1))) throw new Error('a result was repeated')
      values.push(value)
    }
  }
  /** Resolves with the error, if any. */
  const ended = read().catch((thrown: unknown) => (error = thrown))
  const stop = async () => void (await iterator.return?.())
  onTestFinished(stop)
  const reaches = async (value: unknown) => {
    await expect.poll(() => (error === undefined ? values.at(-1) : value), EVENTUALLY).toEqual(value)
    expect(error).toBeUndefined()
  }
  return { values, ended, stop, reaches }
}
