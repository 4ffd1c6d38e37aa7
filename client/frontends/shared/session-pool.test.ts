import { Metadata } from '@grpc/grpc-js'
import { expect, onTestFinished, test, vi } from 'vitest'
import { ServedThreadCall } from '../../../node/api/index.ts'
import { encodeMembers, HEADERS } from '../../../proto/wire/headers.ts'
import { readRows } from '../../history/read.ts'
import { SessionPool } from './session-pool.ts'

test("the etcd port does not repeat a slow request under another member's address", async () => {
  const servers = ['127.0.0.1:1', '127.0.0.1:2']
  const greeting = new Metadata()
  greeting.set(HEADERS.members, encodeMembers({ version: 1, addresses: servers }))
  const callNode = vi.fn((call) => new ServedThreadCall(call).sendMetadata(greeting))
  const pool = new SessionPool({ servers, tls: null, connectionsMax: 1 }, callNode, { isEtcd: true })
  onTestFinished(() => pool.close())
  const read = pool.with('', ({ session }) => readRows(session, { ranges: [] }, { timeoutMs: 400 }))
  await expect(read).rejects.toMatchObject({ outcome: 'none' })
  expect(callNode).toHaveBeenCalledOnce()
})

test('only concurrent requests with the same token share its check', async () => {
  const pool = new SessionPool({ servers: ['127.0.0.1:1'], tls: null, connectionsMax: 1 })
  onTestFinished(() => pool.close())
  const check = vi.spyOn(pool.admission, 'check').mockResolvedValue()
  const admit = (token: string) => new Promise((done) => pool.admit(token, done))
  await Promise.all(['a', 'a', 'b'].map(admit))
  await admit('a')
  expect(check.mock.calls.flat()).toEqual(['a', 'b', 'a'])
})
