import { expect, it } from 'vitest'
import { EVENT_LOOP } from '../shared/event-loop.ts'
import { type Pausable, runInTurns, type TurnOptions } from './tables.ts'

/** Runs six steps of 2 ms. In the result, a dot is a step, and a bar is a pause of 100 ms. */
function traceOf(options: TurnOptions): Promise<string> {
  let nowMs = 0
  let trace = ''
  const soon = (run: () => void): void => {
    nowMs += 100
    trace += '|'
    run()
  }
  function* work(): Pausable<string> {
    for (let step = 0; step < 6; step += 1) {
      nowMs += 2
      trace += '.'
      yield
    }
    return trace
  }
  return runInTurns(work(), { ...options, loop: { ...EVENT_LOOP, soon, workClock: () => nowMs } })
}

it('long work runs one step per turn by default', async () => {
  expect(await traceOf({})).toBe('.|.|.|.|.|.|')
})

it('long work uses the budget of each turn, and is not charged for its pauses', async () => {
  expect(await traceOf({ turnMs: 5 })).toBe('...|...|')
})

it('long work stops if the check after a pause throws', async () => {
  const check = () => {
    throw new Error('cancelled')
  }
  await expect(traceOf({ check })).rejects.toThrow('cancelled')
})
