import { expect, onTestFinished, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { base64, startWithFrontends } from '../support/frontends.ts'

test('the etcd port requires a token, and enforces its permissions', async () => {
  const { address, admin, db, etcd, stop } = await startWithFrontends()
  onTestFinished(stop)
  await db.run('put "open" "1"; put "secret" "2";')
  const ops = await admin.tokens.add({ name: 'ops', admin: true })
  const app = await administer({ servers: address, token: ops.secret }).tokens.add({ name: 'app', read: ['open'] })
  const key = base64('open')
  expect(await etcd('kv/range', { key }, app.secret)).toMatchObject({ kvs: [{ value: base64('1') }] })
  expect(await etcd('kv/range', { key })).toMatchObject({ message: 'etcdserver: user name is empty' })
  expect(await etcd('kv/range', { key }, 'wrong')).toMatchObject({ message: 'etcdserver: invalid auth token' })
  for (const [path, request] of [
    ['kv/range', { key: base64('secret') }],
    ['kv/range', { key, range_end: base64('z') }],
    ['kv/put', { key }],
    ['kv/deleterange', { key }],
  ] as const)
    expect(await etcd(path, request, app.secret), path).toMatchObject({ message: 'etcdserver: permission denied' })
})
