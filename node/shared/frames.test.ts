import { expect, test } from 'vitest'
import { FrameQueue } from './frames.ts'

function sink(frameBytesMax: number) {
  const frames: string[] = []
  const pending: (() => void)[] = []
  const queue = new FrameQueue(frameBytesMax, (frame, written) => {
    frames.push(frame.toString())
    pending.push(written)
  })
  return { queue, frames, written: () => pending.shift()?.() }
}

test('parts added before a flush go in one frame', () => {
  const { queue, frames } = sink(100)
  for (const part of ['a', 'bb', 'c']) queue.add(Buffer.from(part))
  queue.flush()
  expect(frames).toEqual(['abbc'])
})

test('frames stay within the size limit, except that an oversized part gets its own frame', () => {
  const { queue, frames, written } = sink(4)
  for (const part of ['aa', 'bb', 'c', 'dddddd', 'e']) queue.add(Buffer.from(part))
  queue.flush()
  for (let frame = 0; frame < 4; frame++) written()
  expect(frames).toEqual(['aabb', 'c', 'dddddd', 'e'])
})

test('parts wait while two frames are in flight, and count towards `bytes` until written', () => {
  const { queue, frames, written } = sink(2)
  for (const part of ['aa', 'bb', 'cc']) queue.add(Buffer.from(part))
  queue.flush()
  expect(frames).toEqual(['aa', 'bb'])
  expect(queue.bytes).toBe(6)
  written()
  expect(frames).toEqual(['aa', 'bb', 'cc'])
  expect(queue.bytes).toBe(4)
  written()
  written()
  expect(queue.bytes).toBe(0)
})

test('a waiting part is copied out of its shared buffer', () => {
  const { queue } = sink(2)
  for (const part of ['aa', 'bb']) queue.add(Buffer.from(part))
  queue.flush()
  queue.add(Buffer.from('..cc..').subarray(2, 4))
  expect(queue.takeWaiting().map(({ buffer }) => Buffer.from(buffer).toString())).toEqual(['cc'])
})
