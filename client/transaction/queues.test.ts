import { expect, test } from 'vitest'
import { ConflictQueues } from './transact.ts'

test('tasks in the same queue run in order, and separate queues run concurrently', async () => {
  const turns = new ConflictQueues()
  const order: string[] = []
  const a = turns.take('x')
  const b = turns.take('x')
  const other = turns.take('y')
  b.come.then(() => order.push('b'))
  await Promise.all([a.come, other.come])
  order.push('a')
  a.end()
  await b.come
  expect(order).toEqual(['a', 'b'])
})

test('a waiter that has left is skipped, and a turn that is never ended times out', async () => {
  const turns = new ConflictQueues()
  const beganAtMs = performance.now()
  const endless = turns.take('x')
  turns.take('x').end()
  const last = turns.take('x')
  await endless.come
  await last.come
  expect(performance.now() - beganAtMs).toBeGreaterThan(50)
})
