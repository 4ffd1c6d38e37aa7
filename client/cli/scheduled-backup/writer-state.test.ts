import { expect, it } from 'vitest'
import { DecreeError } from '../../errors.ts'
import { DirectoryInUse } from './lease.ts'
import { Gap } from './recorder-state.ts'
import { createWriterState, type Result, stepWriter, type Task, type WriterEvent } from './writer-state.ts'

const UNREACHABLE = new DecreeError('unreachable', 'no node responds')

/** Starts a writer whose latest backup is recent, and lets it try to resume. Tasks run until the test ends them. */
function resumingWriter() {
  const state = createWriterState({ everyMs: 3_600_000, isContinuous: true, hasCopier: false, lastCopiesMs: 0 })
  const around = { nowMs: 0, recorder: undefined, isRoomDue: false, isReplacementDue: false, hasFilesToCopy: false }
  const running = new Map<Task['type'], Task>()
  const step = (event: WriterEvent) => {
    if ('task' in event) running.delete(event.task.type)
    const effects = stepWriter(state, event, around)
    for (const effect of effects) if (effect.type === 'start') running.set(effect.task.type, effect.task)
    return effects.filter(({ type }) => type !== 'start')
  }
  const taskOf = (type: Task['type']) => running.get(type) ?? expect.fail(`${type} is not running`)
  const finish = (type: Task['type'], result?: Result) => step({ type: 'done', task: taskOf(type), result })
  const wait = (ms: number) => {
    around.nowMs += ms
    return step({ type: 'tick' })
  }
  const resume = (error?: DecreeError) =>
    finish('resume', { type: 'resumed', latestMs: 1_000, recordedMs: 2_000, namedMs: 1_000, error })
  wait(0)
  finish('lock')
  finish('read', { type: 'read', latestMs: 1_000, ageMs: 0 })
  finish('prune', { type: 'pruned', deleted: 0 })
  finish('finishFiles')
  return { running, step, taskOf, finish, wait, resume }
}

it('during an outage, the metrics show what is recorded, and a recurring failure is reported once', () => {
  const { taskOf, finish, wait, resume } = resumingWriter()
  expect(resume(UNREACHABLE)).toEqual([{ type: 'report', event: UNREACHABLE }])
  for (const type of ['close', 'finishFiles', 'writeMetrics'] as const) finish(type)
  wait(5_000)
  expect(taskOf('writeMetrics')).toMatchObject({ latestMs: 1_000, recordedMs: 2_000 })
  expect(resume(UNREACHABLE)).toEqual([])
})

it('after a gap, a draft starts before the new backup', () => {
  const { running, finish, resume } = resumingWriter()
  resume(new Gap('of a test'))
  finish('close')
  finish('finishFiles')
  finish('name', { type: 'named', namedMs: 3_000 })
  expect(running.has('save')).toBe(false)
  finish('startDraft')
  expect(running.get('save')).toEqual({ type: 'save', namedMs: 3_000 })
})

it('a stop fails if the last changes are not recorded in time', () => {
  const { step, wait, resume } = resumingWriter()
  resume()
  step({ type: 'stop' })
  expect(wait(6_999)).toEqual([])
  expect(wait(1)).toMatchObject([{ type: 'exit', error: { code: 'timeout' } }])
})

it('a writer that has lost its lease exits, and starts nothing more', () => {
  const { running, step, taskOf, resume } = resumingWriter()
  const error = new DirectoryInUse('backups')
  expect(step({ type: 'failed', task: taskOf('renew'), error })).toEqual([{ type: 'exit', error }])
  resume()
  expect(running.has('finishFiles')).toBe(false)
})
