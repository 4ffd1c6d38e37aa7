import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { TaskQueue } from './task-queue.ts'

function busyWait(ms: number): void {
  for (const end = performance.now() + ms; performance.now() < end; );
}

describe('TaskQueue', () => {
  it('runs tasks in order, and defers them once the event loop turn has used its time budget', async () => {
    const tasks = new TaskQueue()
    const done: number[] = []
    const inTurns: number[] = []
    for (let n = 0; n < 20; n += 1) {
      tasks.run(() => {
        // Like a real service, this task does most of its work in a promise callback.
        Promise.resolve().then(() => {
          busyWait(4)
          done.push(n)
        })
      })
      await undefined
    }
    while (done.length < 20) {
      const before = done.length
      await nextTurn()
      inTurns.push(done.length - before)
    }
    expect(done).toEqual(Array.from({ length: 20 }, (_, n) => n))
    // At most three tasks can start in one event loop turn, because the budget is 10 ms and each task takes at least 4
    // ms. A busy machine can only lower that number.
    expect(Math.max(...inTurns)).toBeLessThanOrEqual(3)
    expect(inTurns.length).toBeGreaterThan(5)
  })

  it('does not let a new task overtake a waiting one', async () => {
    const tasks = new TaskQueue()
    const begun: string[] = []
    tasks.run(() => busyWait(12))
    tasks.run(() => begun.push('first'))
    setImmediate(() => tasks.run(() => begun.push('second')))
    while (begun.length < 2) await nextTurn()
    expect(begun).toEqual(['first', 'second'])
  })
})
