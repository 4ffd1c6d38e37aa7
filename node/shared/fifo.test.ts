import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test, vi } from 'vitest'
import { Fifo } from './fifo.ts'

test('items leave in order across compactions', () => {
  const fifo = new Fifo<number>()
  let next = 0
  let taken = 0
  for (let round = 0; round < 100; round += 1) {
    for (let n = 0; n < 70; n += 1) fifo.push(next++)
    for (let n = 0; n < 60; n += 1) expect(fifo.removeFirst()).toBe(taken++)
    expect(fifo.length).toBe(next - taken)
    expect(fifo.first).toBe(taken)
  }
  expect(fifo.takeAll()).toEqual(Array.from({ length: next - taken }, (_, n) => taken + n))
  expect(fifo.length).toBe(0)
  expect(fifo.removeFirst()).toBeUndefined()
})

test('draining a long queue copies no more items than the queue held', () => {
  const count = 100_000
  const fifo = new Fifo<number>()
  for (let n = 0; n < count; n += 1) fifo.push(n)
  const slice = vi.spyOn(Array.prototype, 'slice')
  while (fifo.length > 0) fifo.removeFirst()
  const copied = slice.mock.results.reduce((sum, { value }) => sum + value.length, 0)
  slice.mockRestore()
  expect(copied).toBeGreaterThan(0)
  expect(copied).toBeLessThanOrEqual(count)
})

test('putBack returns an item to the front', () => {
  const fifo = new Fifo<string>()
  fifo.putBack('b')
  fifo.push('c')
  fifo.putBack('a')
  expect(fifo.removeFirst()).toBe('a')
  fifo.putBack('a')
  expect(fifo.takeAll()).toEqual(['a', 'b', 'c'])
})

test('a removed item can be garbage-collected', async () => {
  const fifo = new Fifo<object>()
  for (let n = 0; n < 100; n += 1) fifo.push({ n })
  const taken = new WeakRef(fifo.removeFirst() ?? {})
  await collect()
  expect(taken.deref()).toBeUndefined()
  expect(fifo.length).toBe(99)
})

/**
 * Waits for the next event loop turn, and then collects garbage. The wait is needed because creating or reading a
 * WeakRef keeps its target alive for the rest of the current turn.
 */
async function collect(): Promise<void> {
  setFlagsFromString('--expose-gc')
  await new Promise((resolve) => setImmediate(resolve))
  runInNewContext('gc')()
}
