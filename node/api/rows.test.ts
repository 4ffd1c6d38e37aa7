import { expect, test, vi } from 'vitest'
import { Idempotent, type KeyRange, Program, RowsQuery } from '../../proto/gen/decree/v1/store.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import { callerWith, type Holder, UNRESTRICTED_HOLDER } from '../access/index.ts'
import { failed, type Request, type Respond } from '../exec/requests.ts'
import { TestNode } from '../watch/testing/fixture.ts'
import { type ApiHandler, submitTo } from './handler.ts'
import { readBody } from './requests.ts'
import { serveRows } from './rows.ts'

const REQUEST = { caller: callerWith('token'), deadlineMs: 1_000 } as Request
const QUERY = { revision: 0, limit: 1, reverse: false, keysOnly: false, count: false, local: false }

function read(ranges: readonly Partial<KeyRange>[]) {
  const rows = { ...QUERY, ranges: ranges.map((range) => ({ prefix: '', from: '', to: '', ...range })) }
  const bytes = RowsQuery.encode(rows).finish()
  return readBody('rows', new WireReader(bytes), bytes.length).kind
}

test('ranges may be adjacent, and empty ranges may appear in any position', () => {
  const ranges = [{ to: 'a' }, { prefix: 'a' }, { from: 'b', to: 'a' }, { from: 'b' }]
  expect(read(ranges)).toMatchObject({ query: { ranges } })
})

test.each([
  ['overlapping ranges', [{ prefix: 'a' }, { prefix: 'ab' }], 'must not overlap'],
  ['ranges out of order', [{ prefix: 'b' }, { prefix: 'a' }], 'in key order'],
  ['too many ranges', Array.from({ length: 4_097 }, () => ({})), 'up to 4096 ranges'],
  ['too many bytes', [{ prefix: 'a'.repeat(300_000) }], '262144 bytes'],
])('a query with %s is rejected', (_, ranges, message) => {
  expect(() => read(ranges)).toThrow(message)
})

test('a query in the place of a program is rejected, instead of running as an empty program', () => {
  const bytes = Program.encode({ text: '', parameters: [], rows: { ...QUERY, ranges: [] } }).finish()
  expect(() => readBody('program', new WireReader(bytes), bytes.length)).toThrow('this client is too old; upgrade it')
})

test('a query is rejected if its token is revoked while it waits', async () => {
  const node = await TestNode.open()
  let holder: Holder | null = UNRESTRICTED_HOLDER
  const query = { ...QUERY, local: true, ranges: [{ prefix: '', from: '', to: '' }] }
  const respond = vi.fn()
  serveRows(node.history, { authenticate: () => holder, leader: null }, REQUEST, query, { confirm: vi.fn(), respond })
  holder = null
  node.write({ secret: 'written after the revocation' })
  node.runPendingWork()
  expect(respond.mock.calls).toMatchObject([[{ code: 'not_allowed' }]])
})

test('the leader checks the token of a query, even if this node has the revision', async () => {
  const node = await TestNode.open()
  node.write({ a: '1' })
  node.history.mergePending()
  const gatekeeper = { authenticate: () => ({ ...UNRESTRICTED_HOLDER, name: 'revoked' }), leader: null }
  const query = { ...QUERY, revision: 1, ranges: [] }
  const confirm = (respond: Respond) => respond(failed('not_allowed', 'revoked'))
  const respond = vi.fn()
  serveRows(node.history, gatekeeper, REQUEST, query, { confirm, respond })
  node.runPendingWork()
  expect(respond.mock.calls.map(([response]) => response.code)).toEqual(['not_allowed'])
})

test.each([
  [{ id: '' }, 'needs a program, an id and a fingerprint'],
  [{ fingerprint: '' }, 'needs a program, an id and a fingerprint'],
  [{ program: undefined }, 'needs a program, an id and a fingerprint'],
  [{ id: 'a'.repeat(255) }, 'shorter than 256 bytes'],
])('a request with an invalid id is rejected (%#)', (fields, message) => {
  const bytes = Idempotent.encode({
    program: { text: '', parameters: [] },
    id: 'a',
    fingerprint: 'b',
    ...fields,
  }).finish()
  expect(() => readBody('idempotent', new WireReader(bytes), bytes.length)).toThrow(message)
})

test('a read of the current state does not wait for the history', async () => {
  const { history } = await TestNode.open()
  history.window.close()
  const submit = vi.fn()
  const request: Request = { ...REQUEST, kind: { type: 'rows', query: { ...QUERY, ranges: [] } } }
  submitTo({ history, submit } as unknown as ApiHandler, request, vi.fn())
  expect(submit.mock.calls[0]?.[0]).toBe(request)
})
