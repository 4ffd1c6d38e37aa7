import { expect, onTestFinished, test, vi } from 'vitest'
import { Parser } from '../../node/parser/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { waitFor } from '../../test/support/wait.ts'
import { administer } from '../admin.ts'
import { connect } from '../connect.ts'
import { SILENT } from '../in-process/local-cluster.ts'
import { startServer } from '../server.ts'
import { failure } from '../testing/connections.ts'

test('a token restricted to a prefix can use locks and elections under that prefix', async () => {
  const [servers = ''] = await freeAddresses(1)
  const server = await startServer({ myIp: servers, nodeIps: [servers], memory: true, log: SILENT })
  onTestFinished(() => server.stop())
  const { secret: ops } = await administer({ servers }).tokens.add({ name: 'ops', admin: true })
  const prefix = 'shop/'
  const shop = await administer({ servers, token: ops }).tokens.add({ name: 'shop', read: [prefix], write: [prefix] })
  await using db = await connect({ servers, token: shop.secret })

  const advice = expect.stringContaining('the rights to read and write "lock/", or a prefix option')
  expect(await failure(db.lock('report'))).toMatchObject({ code: 'not_allowed', message: advice })

  const first = await db.lock('report', { prefix })
  expect(first.place).toMatch(/^shop\/lock\/"report"\/\d+$/)
  const waiting = db.lock('report', { prefix })
  expect(await db.tryLock('report', { prefix })).toBeNull()
  await first.release()
  await (await waiting).release()

  await using elected = await db.elect('cleaner', 'ann', { prefix })
  const { value } = await db.leader('cleaner', { prefix })[Symbol.asyncIterator]().next()
  expect(value).toEqual({ value: 'ann', token: elected.token })
})

test('closing releases a lock although a write with the previous token is still pending', async () => {
  const [servers = ''] = await freeAddresses(1)
  const server = await startServer({ myIp: servers, nodeIps: [servers], memory: true, log: SILENT })
  onTestFinished(() => server.stop())
  const { secret: ops } = await administer({ servers }).tokens.add({ name: 'ops', admin: true })
  const rights = { read: ['lock/'], write: ['lock/'] }
  let { secret } = await administer({ servers, token: ops }).tokens.add({ name: 'old', ...rights })
  const db = await connect({ servers, token: () => secret })
  await db.lock('job', { ttlMs: 600_000 })
  const parse = vi.spyOn(Parser.prototype, 'parse').mockImplementation(() => {})
  onTestFinished(() => parse.mockRestore())
  // A deeply nested program goes to the parser's thread.
  const write = failure(db.run(`put "lock/late" ${'('.repeat(25)}1${')'.repeat(25)};`, {}, { timeoutMs: 60_000 }))
  await waitFor('the parser', () => parse.mock.calls[0])
  // The old token may not write this key, so the library switches to the new one.
  secret = ops
  await db.put('other', true)

  await db.close()
  expect(await write).toMatchObject({ code: 'closed' })
  await using other = await connect({ servers, token: ops })
  expect(await other.count('lock/')).toBe(0)
})
