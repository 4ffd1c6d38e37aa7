import { expect, test } from 'vitest'
import { administer } from '../../client/admin.ts'
import { startServer } from '../../client/server.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { connect } from '../support/patience.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'

const DENIED = { code: 'not_allowed' }

test('a server enforces the tokens that another server adds, suspends and revokes', async () => {
  await using postgres = await PostgresServer.start()
  const start = async (myIp: string) => startServer({ myIp, nodeIps: myIp, store: postgres.url(), logLevel: 'silent' })
  await using first = await start(await freeAddress())
  await using second = await start(await freeAddress())
  await using anonymous = await connect(second.address)
  await anonymous.run('put "open" 1; put "secret" 2;')

  const ops = await administer(first.address).tokens.add({ name: 'ops', admin: true })
  await expect(anonymous.get('open')).rejects.toMatchObject(DENIED)
  const { tokens } = administer({ servers: first.address, token: ops.secret })
  const access = { servers: second.address, token: (await tokens.add({ name: 'app', read: ['open'] })).secret }
  await using db = await connect(access)
  expect(await db.get('open')).toBe(1)
  await expect(db.get('secret')).rejects.toMatchObject(DENIED)
  await expect(db.put('open', 3)).rejects.toMatchObject(DENIED)
  await expect(administer(access).tokens.list()).rejects.toMatchObject(DENIED)
  await tokens.suspend('app')
  await expect(db.get('open')).rejects.toMatchObject(DENIED)
  await tokens.resume('app')
  // The second server's periodic check may still close the stream, and with it the call.
  expect(await waitFor('the resumed token', () => db.get('open'))).toBe(1)
  await tokens.revoke('app')
  await expect(db.get('open')).rejects.toMatchObject(DENIED)
})
