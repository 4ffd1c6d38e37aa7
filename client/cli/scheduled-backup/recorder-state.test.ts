import { expect, it } from 'vitest'
import { type Epoch, KeyChange, WatchBatch } from '../../../proto/gen/decree/v1/store.ts'
import { createRecorderState, Gap, type RecorderEvent, stepRecorder } from './recorder-state.ts'

const EPOCHS: readonly Epoch[] = [{ id: 'a', first: 1 }]
const NOTHING = new Uint8Array()

/** Creates a recorder that continues after revision 5 and the time 100. */
function recording() {
  const state = createRecorderState()
  const step = (event: RecorderEvent) => stepRecorder(state, event)
  step({ type: 'record', path: 'file', from: { cluster: 'c', revision: 5, timeMs: 100, epoch: 'a' }, isDraft: false })
  return {
    state,
    step,
    receive: (part: Partial<WatchBatch>, cluster = 'c', epochs = EPOCHS) =>
      step({ type: 'received', part: { ...WatchBatch.decode(NOTHING), ...part }, cluster, epochs }),
    /** Returns what the next tick writes. */
    tick: () => step({ type: 'tick' }).find((effect) => effect.type === 'append'),
  }
}

it.each([
  ['a reset', true, 'c', EPOCHS],
  ['another cluster', false, 'd', EPOCHS],
  ['a server that cannot check the epoch', false, 'c', []],
])('%s ends the recording without a write', (_, reset, cluster, epochs) => {
  const { state, receive } = recording()
  expect(receive({ revision: 9, reset }, cluster, epochs)).toEqual([{ type: 'close' }])
  expect(state.life).toEqual({ name: 'failed', error: expect.any(Gap) })
})

it('an unfinished batch does not count as covered, and is discarded after an interruption', () => {
  const { step, receive, tick } = recording()
  receive({ revision: 6, more: true, merged: true })
  step({ type: 'interrupted' })
  expect(tick()).toMatchObject({ coverage: { revision: 5 }, batches: [{ again: false }, { again: true }] })
})

it.each([
  ['the same revision', 5, 499],
  ['a revision that has not arrived', 6, 100],
  ['an earlier revision, which comes from another history', 4, 100],
])('a reading of the clock with %s (%i) covers the time until %i', (_, revision, timeMs) => {
  const { step, receive, tick } = recording()
  receive({ revision: 5 })
  step({ type: 'appended', coverage: tick()!.coverage })
  step({ type: 'clockRead', reading: { revision, timeMs: 500 } })
  expect(tick()?.coverage).toMatchObject({ revision: 5, timeMs })
})

it('a reading of the clock does not count for the next cluster', () => {
  const { step, receive, tick } = recording()
  receive({ revision: 5 })
  step({ type: 'appended', coverage: tick()!.coverage })
  step({ type: 'clockRead', reading: { revision: 5, timeMs: 500 } })
  step({ type: 'record', path: 'next', from: { cluster: 'd', revision: 9, timeMs: 200 }, isDraft: false })
  step({ type: 'appended', coverage: { revision: 5, timeMs: 100 } })
  receive({ revision: 9 }, 'd')
  expect(tick()?.coverage).toMatchObject({ revision: 9, timeMs: 200 })
})

it('a transaction ends the idle time that an earlier reading has covered', () => {
  const { receive, tick } = recording()
  receive({ revision: 6, timeMs: 50 })
  expect(tick()?.coverage).toMatchObject({ revision: 6, timeMs: 49 })
})

it('finishes only when the last revision is on disk', () => {
  const { state, step, receive } = recording()
  receive({ revision: 6 })
  step({ type: 'finish', until: { revision: 7, timeMs: 500 } })
  expect(receive({ revision: 7 }).at(-1)).toMatchObject({ type: 'append', coverage: { revision: 7, timeMs: 499 } })
  expect(state.life.name).toBe('flushing')
  step({ type: 'appended', coverage: { revision: 7, timeMs: 499 } })
  expect(state.life.name).toBe('finished')
})

it('gives up instead of holding unlimited changes for a slow disk', () => {
  const { state, receive } = recording()
  const changes = [{ ...KeyChange.decode(NOTHING), value: new Uint8Array(2 ** 20) }]
  for (let revision = 6; revision < 60; revision++) receive({ revision, changes })
  expect(state.life.name).toBe('running')
  for (let revision = 60; revision < 80; revision++) receive({ revision, changes })
  expect(state.life).toMatchObject({ name: 'failed', error: { message: expect.stringContaining('too slow') } })
})
