import { expect, test } from 'vitest'
import { limits, type Value } from '../../../lang/index.ts'
import { decodePatch } from '../../store/index.ts'
import { DEFAULT_EXECUTOR_OPTIONS } from '../options.ts'
import { LoneCluster } from '../testing/lone-cluster.ts'

test('requests that do not fit into a batch wait for the next one, in order', () => {
  const cluster = new LoneCluster({ batchBytesMax: 3_000 }).lead()
  const sent = Array.from({ length: 10 }, (_, index) => cluster.run(`l${index}`, 1, `append a ${index}; large 1000`))
  let batches = 0
  while (cluster.executor.hasBatch) {
    cluster.propose()
    expect(cluster.inFlight?.byteLength).toBeLessThanOrEqual(3_000)
    cluster.choose()
    batches += 1
  }
  cluster.mergeAll()
  expect(batches).toBe(5)
  expect(cluster.view.get('a')?.value).toBe('0123456789')
  expect(sent.map(({ responses }) => responses.length)).toEqual(Array(10).fill(1))
})

test('a transaction that is too large for any decree fails, and so does its retry', () => {
  const cluster = new LoneCluster({ batchBytesMax: 3_000 }).lead()
  const parameters = new Map([['v', 'v'.repeat(4_000)]])
  const small = cluster.run('l0', 1, 'put b B')
  const sent = cluster.run('l1', 1, 'put a $v', { parameters })
  cluster.decree()
  expect(small.responses).toMatchObject([{ type: 'committed' }])
  cluster.decree()
  expect(sent.responses).toMatchObject([{ code: 'limit_exceeded', outcome: 'none' }])
  expect(cluster.run('l1', 1, 'put a $v', { parameters }).responses).toEqual(sent.responses)
  expect(cluster.view.get('a')).toBeUndefined()
})

test('a request to open a session waits for the next batch if the current one is full', () => {
  const cluster = new LoneCluster({ batchBytesMax: 1_170 }).lead()
  cluster.run('l1', 1, 'put a A; large 1000')
  const opened = cluster.open()
  cluster.decree()
  expect(opened.responses).toEqual([])
  cluster.decree()
  expect(opened.responses).toEqual([{ type: 'opened', session: 2 }])
})

test('the queue is limited by request count', () => {
  const cluster = new LoneCluster({ queueMax: 3 })
  cluster.executor.candidate()
  const sent = Array.from({ length: 5 }, (_, index) => cluster.run(`l${index}`, 1, 'append a x'))
  expect(sent.slice(0, 3).flatMap(({ responses }) => responses)).toEqual([])
  for (const { responses } of sent.slice(3)) expect(responses).toMatchObject([{ code: 'overloaded', outcome: 'none' }])
  cluster.lead()
  cluster.decree()
  expect(cluster.view.get('a')?.value).toBe('xxx')
})

test('the queue is limited by size in bytes', () => {
  const cluster = new LoneCluster({ queueBytesMax: 10_000 })
  cluster.executor.candidate()
  const parameters = new Map([['v', 'v'.repeat(9_000)]])
  const first = cluster.run('l1', 1, 'put a $v', { parameters })
  const second = cluster.run('l2', 1, 'put a $v', { parameters })
  expect(first.responses).toEqual([])
  expect(second.responses).toMatchObject([{ code: 'overloaded', outcome: 'none' }])
})

test('requests are queued once the limit on pending reads is reached', () => {
  const cluster = new LoneCluster({ readsMax: 2, queueMax: 1 }).lead()
  const reads = Array.from({ length: 4 }, () => cluster.run('', 1, 'get a'))
  expect(reads[3]?.responses).toMatchObject([{ code: 'overloaded', outcome: 'none' }])
  cluster.confirm()
  expect(reads.map(({ responses }) => responses.length)).toEqual([1, 1, 0, 1])
  expect(cluster.executor.wantsRound).toBe(true)
  cluster.confirm()
  expect(reads[2]?.responses).toMatchObject([{ type: 'committed' }])
})

test('a batch is closed when it reaches the limit on transactions and keys', () => {
  const cluster = new LoneCluster({ batchRowsMax: 6 }).lead()
  const sent = Array.from({ length: 5 }, (_, index) => cluster.run(`l${index}`, 1, `put a${index} x; put b${index} x`))
  const responded = () => sent.filter(({ responses }) => responses.length === 1).length
  expect(cluster.executor.wantsTurn).toBe(false)
  for (const count of [2, 4, 5]) {
    cluster.decree()
    expect(responded()).toBe(count)
  }
})

test('a batch is closed when it reaches its target size', () => {
  const cluster = new LoneCluster({ nearBatchBytes: 1_500 }).lead()
  for (const index of [1, 2, 3]) cluster.run(`l${index}`, 1, `put a ${'x'.repeat(1_000)}`)
  expect(cluster.executor.takeBatch()?.count).toBe(2)
})

test('a request whose deadline has passed is not executed', () => {
  const cluster = new LoneCluster()
  cluster.executor.candidate()
  const early = cluster.run('l1', 1, 'append a x', { deadlineMs: 1_100 })
  const late = cluster.run('l2', 1, 'append a y', { deadlineMs: 1_300 })
  cluster.executor.expire(1_100)
  expect(early.responses).toEqual([])
  cluster.executor.expire(1_101)
  expect(early.responses).toMatchObject([{ code: 'timeout', outcome: 'none' }])
  expect(late.responses).toEqual([])
  cluster.nowMs = 1_301
  const last = cluster.run('l3', 1, 'append a z')
  cluster.lead()
  expect(late.responses).toMatchObject([{ code: 'timeout', outcome: 'none' }])
  cluster.decree()
  expect(last.responses).toMatchObject([{ type: 'committed' }])
  expect(cluster.view.get('a')?.value).toBe('z')
})

test('a batch counts its transactions, and only one batch is in flight at a time', () => {
  const cluster = new LoneCluster().lead()
  expect(cluster.executor.takeBatch()).toBeNull()
  cluster.open()
  cluster.run('l1', 1, 'put a A')
  cluster.run('l1', 1, 'put a A')
  cluster.run('l2', 1, 'abort no; put a A')
  cluster.run('l3', 1, 'get a')
  cluster.outcome('l4', 1)
  expect(cluster.executor.takeBatch()?.count).toBe(4)
  cluster.executor.proposed(1)
  cluster.run('l5', 1, 'put a A')
  expect(cluster.executor.hasBatch).toBe(false)
  expect(cluster.executor.takeBatch()).toBeNull()
  cluster.executor.chosen(1)
  expect(cluster.executor.takeBatch()?.count).toBe(1)
})

const EVERY_TYPE: Value = [null, true, -(2n ** 63n), 0.1, '𝄞'.repeat(40), new Uint8Array(100), new Map([['é', [1n]]])]

test.each([
  { bulk: 'keys', key: 'é'.repeat(300) },
  { bulk: 'values', value: EVERY_TYPE },
  { bulk: 'results', resultLength: 600 },
  { bulk: 'session ids', session: 'l'.repeat(600) },
])('a full batch that consists mostly of $bulk takes between half and all of its size limit', (shape) => {
  const { key = 'k', value = 1n, resultLength = 0, session = 'l' } = shape
  const batchBytesMax = 20_000
  const cluster = new LoneCluster({ batchBytesMax }).lead()
  for (let index = 0; index < 200; index++) {
    const text = `put ${key}${index} $v; large ${resultLength}`
    cluster.submit({
      session: session + index,
      number: 1,
      kind: { type: 'program', text, parameters: new Map([['v', value]]) },
    })
  }
  const { body, count } = cluster.executor.takeBatch()!
  expect(body.byteLength).toBeLessThanOrEqual(batchBytesMax)
  expect(body.byteLength).toBeGreaterThan(batchBytesMax / 2)
  expect(Array.from(decodePatch(body).entries.values(), (entry) => entry.value)).toEqual(Array(count).fill(value))
})

test('the largest patch that the language allows fits into a batch', () => {
  expect(limits.patchBytesMax).toBeLessThan(DEFAULT_EXECUTOR_OPTIONS.batchBytesMax - RECORDED_RESULT_BYTES_MAX)
})

/** The most space that a program's result can take in a batch, including the session record that stores it. */
const RECORDED_RESULT_BYTES_MAX = DEFAULT_EXECUTOR_OPTIONS.resultBytesMax + 2_048
