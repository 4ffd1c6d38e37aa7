import { expect, onTestFinished, test } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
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
