import { expect, test } from 'vitest'
import { SlicedWork } from './sliced-work.ts'

/** Creates a `SlicedWork` with a fake clock. Each slice of work advances the clock by 2 ms. */
function slowWork() {
  const turns: (() => void)[] = []
  const done: number[] = []
  let nowMs = 0
  const work = new SlicedWork(
    undefined,
    undefined,
    (run) => turns.push(run),
    () => nowMs,
  )
  const slice = (id: number) => (): number => {
    nowMs += 2
    done.push(id)
    return 1
  }
  return { work, slice, done, turn: () => turns.shift()?.() }
}

test('a turn stops at its time limit, however few units its slices report', () => {
  const { work, slice, done, turn } = slowWork()
  for (let id = 0; id < 5; id++) work.add(slice(id))
  turn()
  expect(done).toEqual([0, 1, 2])
  turn()
  expect(done).toEqual([0, 1, 2, 3, 4])
})

test("slices run immediately only until the turn's time budget is spent", () => {
  const { work, slice, done, turn } = slowWork()
  for (let id = 0; id < 5; id++) work.tryNow(slice(id))
  expect(done).toEqual([0, 1, 2])
  work.add(slice(5))
  turn()
  work.tryNow(slice(6))
  expect(done).toEqual([0, 1, 2, 5, 6])
})
