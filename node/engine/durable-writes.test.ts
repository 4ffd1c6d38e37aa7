import { expect, test } from 'vitest'
import type { MessageBody, Write } from '../core/index.ts'
import { A, CONFIG, EMPTY } from '../core/testing/cluster.ts'
import { DurableWrites } from './durable-writes.ts'

const ballot = { counter: 1, node: A }
const decree = { header: { config: CONFIG, collectable: 0, count: 0 }, body: new Uint8Array() }

test.each<[string, MessageBody, Write]>([
  [
    'a vote follows a durable write',
    { type: 'voted', ballot, slot: 1 },
    { type: 'accepted', ballot, slot: 1, origin: ballot, decree },
  ],
  ['a ballot is used after a durable promise', { type: 'prepare', ballot }, { type: 'promised', ballot }],
  [
    'a node reports only durable slots as complete',
    { type: 'syncEnd', nonce: 1, complete: 1 },
    { type: 'marks', complete: 1, from: 2, applied: 1, floor: 0 },
  ],
])('%s', (invariant, message, write) => {
  const durable = new DurableWrites(EMPTY)
  expect(() => durable.assertCovers(message)).toThrow(`assertion failed: ${invariant}`)
  durable.add(1, [write])
  expect(() => durable.assertCovers(message)).not.toThrow()
})

test('storage that confirms writes out of order fails an assertion', () => {
  expect(() => new DurableWrites(EMPTY).add(2, [])).toThrow('writes become durable in order; {"token":2,"previous":0}')
})
