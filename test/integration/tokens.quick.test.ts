import { status } from '@grpc/grpc-js'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { type Admin, administer } from '../../client/admin.ts'
import { type Server, startServer } from '../../client/server.ts'
import * as calls from '../../client/session/unary.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { Load } from '../support/load.ts'
import { connect } from '../support/patience.ts'
import { rounds } from '../support/rounds.ts'

let server: Server
let admin: Admin
const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
const rights = { read: ['caller', 'lock/'], write: ['caller', 'lock/'] }

beforeEach(async () => {
  const [myIp = ''] = await freeAddresses(1)
  server = await startServer({ myIp, nodeIps: myIp, memory: true, log })
  const { secret } = await administer(server.address).tokens.add({ name: 'ops', admin: true })
  admin = administer({ servers: server.address, token: secret })
})

afterEach(() => server.stop())

it("calls, locks and watches continue while the connection's token is rotated repeatedly", async () => {
  let { secret } = await admin.tokens.add({ name: 'app-0', ...rights })
  const db = await connect({ servers: server.address, token: () => secret })
  const lock = await db.lock('changing')
  const watch = db.watch('caller 0')[Symbol.asyncIterator]()
  const load = new Load(db)
  for (let n = 1; n <= rounds(10, 4); n += 1) {
    secret = (await admin.tokens.add({ name: `app-${n}`, ...rights })).secret
    // The client refreshes its token every few seconds, or when a call is denied. Force a refresh now by reading a
    // forbidden key.
    await expect(db.get('secret/key')).rejects.toMatchObject({ code: 'not_allowed' })
    // A write that is still pending under the old token would fail with an unknown outcome.
    await load.waitForPendingCalls()
    await admin.tokens.revoke(`app-${n - 1}`)
    // A new watch must work, even though the shared watch stream was opened with the token that is now revoked.
    for await (const { changes } of db.watch('caller 1')) if (changes.length > 0) break
    await load.progress(rounds(200, 50))
  }
  await load.verify()
  const last = await db.get('caller 0')
  let delivered: unknown
  while (delivered !== last) delivered = (await watch.next()).value?.changes.at(-1)?.value
  expect(lock.signal.aborted).toBe(false)
  await lock.release()
  await db.close()
})

describe('a retry after a lost response', () => {
  const names = async () => (await admin.tokens.list()).map(({ name }) => name)

  /** Lets the node execute the next request, runs `meanwhile`, and then reports a broken connection to the client. */
  function loseNextResponse(meanwhile: () => Promise<unknown>): void {
    const { unary } = calls
    const spy = vi.spyOn(calls, 'unary').mockImplementationOnce(async (...args) => {
      await unary(...args)
      await meanwhile()
      throw Object.assign(new Error('read ECONNRESET'), { code: status.UNAVAILABLE, details: 'read ECONNRESET' })
    })
    onTestFinished(() => spy.mockRestore())
  }

  it('does not restore a token that was revoked in the meantime', async () => {
    const revoke = vi.fn(() => admin.tokens.revoke('app'))
    loseNextResponse(revoke)
    await admin.tokens.add({ name: 'app' })
    expect(revoke).toHaveResolved()
    expect(await names()).not.toContain('app')
  })

  it('does not revoke a token that was added under the same name in the meantime', async () => {
    const add = vi.fn(() => admin.tokens.add({ name: 'app' }))
    await add()
    loseNextResponse(add)
    await admin.tokens.revoke('app')
    expect(add).toHaveResolvedTimes(2)
    expect(await names()).toEqual(['ops', 'app'])
  })
})

it('a token that cannot read the deployed modules can run a migration only with allowUnreadable', async () => {
  const { secret } = await admin.tokens.add({ name: 'migrator', read: [''], write: [''] })
  const source = 'module m; export program up(k: string, v: int) { put k v + 1; }'
  const { migrate } = administer({ servers: server.address, token: secret })
  await expect(migrate('n/', source)).rejects.toThrow('cannot be checked against the deployed modules')
  expect(await migrate('n/', source, { allowUnreadable: true })).toMatchObject({ keys: 0 })
})
