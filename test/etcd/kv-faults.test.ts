import { status } from '@grpc/grpc-js'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { DecreeError } from '../../client/errors.ts'
import type { EtcdCall } from '../../client/frontends/etcd/call.ts'
import { keyValues } from '../../client/frontends/etcd/kv.ts'
import { readRows } from '../../client/history/read.ts'
import { encodeProgram } from '../../client/program/program.ts'
import type { ProgramResult } from '../../client/session/call.ts'
import { encodeValue } from '../../client/value.ts'
import { needsHistory } from '../../node/api/rows.ts'
import type { Program } from '../../proto/gen/decree/v1/store.ts'
import { Compare_CompareTarget as Target } from '../../proto/gen/etcd.ts'
import { type FreshNode, startFreshNode } from '../conformance/fresh-node.ts'
import { compare, put, range, remove, txn } from './kv-requests.ts'

let node: FreshNode

beforeAll(async () => {
  node = await startFreshNode()
})

afterAll(() => node.stop())

beforeEach(async () => void (await run('delete scan ""; put "a" "1"; put "b" "2"; put "c" "3";')))

const run = (text: string) => node.session.execute(encodeProgram(text), true)
const fill = () => run('for n in range(1000, 2100) { put ("n" + str(n)) "x"; }')

type Execute = (program: Program) => Promise<ProgramResult>

/**
 * Creates a fake `EtcdCall` that passes each request through `intercept` on its way to the node. If `hasLeader` is
 * false, requests that need a leader fail with `unreachable`.
 */
function callWith(
  intercept: (program: Program, execute: Execute) => Promise<ProgramResult>,
  hasLeader = true,
): EtcdCall {
  const execute = (sent: Program | { $case: 'rows'; value: Program['rows'] }, mayWrite: boolean) =>
    intercept('$case' in sent ? { text: '', parameters: [], rows: sent.value } : sent, (changed) =>
      // The interceptors see a range read as a program with `rows`.
      node.session.execute(changed.rows ? { $case: 'rows', value: changed.rows } : changed, mayWrite),
    )
  const use = (act: (pooled: object) => unknown) => act({ session: { execute, routes: node.session.routes } })
  const sessions = {
    admission: { status: async () => ({ members: [] }) },
    with: (_: string, act: () => unknown) => use(act),
    run: (_: string, __: number, act: () => unknown) =>
      hasLeader ? use(act) : Promise.reject(new DecreeError('unreachable', 'no leader')),
  }
  return { token: '', timeoutMs: 5_000, signal: new AbortController().signal, sessions } as unknown as EtcdCall
}

const keysOf = ({ kvs }: { readonly kvs: readonly { readonly key: Buffer }[] }) => kvs.map(({ key }) => `${key}`)

describe.each([
  ['keeps no history', needsHistory],
  ['does not know range reads', () => true],
])('on a server that %s', (_, isIgnored) => {
  const call = callWith((program, execute) =>
    execute(program.rows && isIgnored(program.rows) ? { ...program, rows: undefined } : program),
  )

  test('a range with a limit returns keys in byte order', async () => {
    await fill()
    await keyValues.put(call, put('n\0').value)
    const response = await keyValues.range(call, range('n', 'o', { limit: 2n, serializable: true }).value)
    expect([keysOf(response), response.count, response.more]).toEqual([['n\0', 'n1000'], 1_101n, true])
  })

  test('a transaction can read the current revision, and writes nothing if it reads an older one', async () => {
    const { revision } = (await keyValues.put(call, put('a', 'new').value)).header!
    const readAt = (revision: bigint) =>
      keyValues.txn(call, txn([], [range('a', 'z', { revision, limit: 1n }), remove('b')]).value)
    await expect(readAt(revision - 1n)).rejects.toThrow('has been compacted')
    expect((await readAt(revision)).responses).toMatchObject([
      { response: { value: { kvs: [{ value: Buffer.from('new') }], count: 3n, more: true } } },
      { response: { value: { deleted: 1n } } },
    ])
  })
})

test('serializable reads need no leader', async () => {
  const call = callWith((program, execute) => {
    expect(program.rows).toMatchObject({ local: true })
    return execute(program)
  }, false)
  const read = range('a', '', { serializable: true })
  // Serializable reads may be stale. Do a linearizable read first, to wait until the node has the earlier writes.
  await readRows(node.session, { ranges: [] })
  expect(keysOf(await keyValues.range(call, read.value))).toEqual(['a'])
  const { responses } = await keyValues.txn(call, txn([compare('absent')], [read]).value)
  expect(responses).toMatchObject([{ response: { value: { count: 1n } } }])
})

test('a serializable read sees a write that was acknowledged on the same port', async () => {
  let isBehind = true
  const call = callWith((program, execute) => {
    const { rows } = program
    if (rows?.local === false) isBehind = false
    if (rows === undefined || !isBehind) return execute(program)
    return Promise.resolve(stale)
  })
  const query = { ranges: [], revision: 0, limit: 0, reverse: false, keysOnly: false, count: false, local: false }
  const stale = await node.session.execute({ $case: 'rows', value: query }, false)
  await keyValues.put(call, put('new').value)
  expect(keysOf(await keyValues.range(call, range('new', '', { serializable: true }).value))).toEqual(['new'])
})

test('only the first page of a list counts the keys', async () => {
  let counts = 0
  const call = callWith((program, execute) => {
    if (program.rows?.count === true) counts += 1
    return execute(program)
  })
  const first = await keyValues.range(call, range('a', 'z', { limit: 1n }).value)
  const pageAfter = (key: string) =>
    keyValues.range(call, range(`${key}\0`, 'z', { limit: 1n, revision: first.header!.revision }).value)
  expect([first, await pageAfter('a'), await pageAfter('b')].map(({ count }) => count)).toEqual([3n, 2n, 1n])
  expect(counts).toBe(1)
})

test('a failed compare-and-swap runs again if the cluster did not store its result', async () => {
  let isCut = false
  const call = callWith(async (program, execute) => {
    const answer = await execute(program)
    if (answer.$case !== 'committed' || isCut || !program.text.includes('$revision')) return answer
    isCut = true
    return { ...answer, value: { ...answer.value, value: encodeValue(null, 'null'), complete: false } }
  })
  const request = txn([compare('a', { target: Target.MOD })], [put('a')], [range('a')])
  const { succeeded, responses } = await keyValues.txn(call, request.value)
  expect([isCut, succeeded]).toEqual([true, false])
  expect(responses).toMatchObject([{ response: { value: { kvs: [{ value: Buffer.from('1') }] } } }])
})

test('a range with a limit is shortened to fit the memory limit, and its pages skip no key', async () => {
  const call = { ...callWith((program, execute) => execute(program)), readMbMax: 5 }
  const keys = ['k\0', ...[...'0123456789'].map((digit) => `k${digit}`)]
  for (const key of keys) await keyValues.put(call, put(key, 'x'.repeat(600_000)).value)
  const first = await keyValues.range(call, range('k', 'l', { limit: 100n }).value)
  const rest = range(`${keysOf(first).at(-1)}\0`, 'l', { limit: 100n, revision: first.header!.revision })
  const second = await keyValues.range(call, rest.value)
  expect([first, second].flatMap(keysOf)).toEqual(keys)
  expect([first.more, first.count, second.more, second.count]).toEqual([true, 11n, false, 5n])
  await expect(keyValues.range(call, range('k', 'l').value)).rejects.toThrow('too large')
})

describe('a transaction whose result is lost fails with an unknown outcome', () => {
  const unknown = { code: status.UNAVAILABLE, message: 'etcdserver: request timed out' }

  test.each([Target.MOD, Target.CREATE])('if the cluster did not store the result (target %i)', async (target) => {
    const call = callWith(async (program, execute) => {
      const answer = await execute(program)
      if (answer.$case !== 'committed') return answer
      return { ...answer, value: { ...answer.value, value: encodeValue(null, 'null'), complete: false } }
    })
    const request = txn([compare('a', { target })], [put('a')], [range('a')])
    await expect(keyValues.txn(call, request.value)).rejects.toMatchObject(unknown)
  })

  test('if the history no longer contains the previous values', async () => {
    await fill()
    const call = callWith(async (program, execute) => {
      if (program.rows?.revision) throw new DecreeError('compacted', 'too old')
      return execute(program)
    })
    await expect(keyValues.deleteRange(call, remove('n', 'o', true).value)).rejects.toMatchObject(unknown)
  })
})
