import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { type Database, DecreeError, type Result } from '../../../client/index.ts'
import { historyOf, parseHistory } from '../../check/history.ts'
import type { WorkloadCall } from '../../workload/index.ts'
import { Recorder, unmarked } from './recorder.ts'

const WRITE: WorkloadCall = { workload: 'w', program: 'put "k" 1;', parameters: {}, ops: null, done: () => null }
const READ: WorkloadCall = { workload: 'w', program: 'get "k";', parameters: {}, ops: null, done: () => null }

/** Creates a fake `Database` on which every call has the given outcome. */
function fakeDatabase(how: Result | DecreeError): Database {
  const run = () => (how instanceof DecreeError ? Promise.reject(how) : Promise.resolve(how))
  return { run } as unknown as Database
}

const COMMITTED = fakeDatabase({
  status: 'committed',
  revision: 7n,
  reads: new Map([['k', 1]]),
  value: null,
  complete: true,
})
const REFUSED = fakeDatabase(new DecreeError('timeout', 'never sent'))
const UNKNOWN = fakeDatabase(new DecreeError('timeout', 'no answer', { outcome: 'unknown' }))

describe('the recorder', () => {
  let directory: string
  let file: string
  let recorder: Recorder

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'decree-recorder-'))
    file = join(directory, 'history.jsonl')
    recorder = new Recorder(file)
  })

  afterEach(() => rmSync(directory, { recursive: true }))

  const outcomes = () => historyOf(recorder.events).operations.map(({ outcome }) => outcome)

  it('writes the same history to the file as it keeps in memory', async () => {
    await recorder.run(COMMITTED, 'a', READ, 1_000)
    await recorder.run(REFUSED, 'a', WRITE, 1_000)
    recorder.end([{ node: 'n', slot: 1, hash: 'h' }], {})
    recorder.close()
    expect(parseHistory(readFileSync(file, 'utf8'))).toEqual(historyOf(recorder.events))
    expect(outcomes()).toEqual(['committed', 'refused'])
    expect(recorder.counts).toEqual({ calls: 2, committed: 1, refused: 1, unknown: 0 })
  })

  it('resolves unknown outcomes from the marker keys on disk', async () => {
    for (const process of ['a', 'b']) await recorder.run(UNKNOWN, process, WRITE, 1_000)
    expect(outcomes()).toEqual(['unknown', 'unknown'])
    const [first] = historyOf(recorder.events).operations
    recorder.resolveOutcomes((key) => (key === first?.program?.parameters.mark ? 12 : undefined))
    recorder.close()
    expect(outcomes()).toEqual(['committed', 'refused'])
    expect(historyOf(recorder.events).operations[0]?.answer.revision).toBe(12)
  })

  it('leaves an outcome unknown if it was never checked against a disk', async () => {
    await recorder.run(UNKNOWN, 'a', WRITE, 1_000)
    recorder.close()
    expect(recorder.events.at(-1)).toMatchObject({ process: 'a', type: 'info', code: 'timeout' })
  })

  it('adds a marker only to programs that write', async () => {
    await recorder.run(COMMITTED, 'a', WRITE, 1_000)
    await recorder.run(COMMITTED, 'a', READ, 1_000)
    const texts = historyOf(recorder.events).operations.map(({ program }) => program?.text ?? '')
    expect(texts).toEqual(['put $mark true; put "k" 1;', 'get "k";'])
    expect(texts.map(unmarked)).toEqual([WRITE.program, READ.program])
  })

  it('reports responses that no injected fault can explain', async () => {
    await recorder.run(fakeDatabase(new DecreeError('session_expired', 'gone')), 'a', WRITE, 1_000)
    await recorder.run(fakeDatabase({ status: 'aborted', value: null, reads: new Map() }), 'a', WRITE, 1_000)
    expect(recorder.problems).toEqual([
      expect.stringContaining('session_expired'),
      expect.stringContaining('reported as aborted'),
    ])
  })
})
