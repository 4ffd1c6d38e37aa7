import { status } from '@grpc/grpc-js'
import { afterEach, expect, test } from 'vitest'
import { connect } from '../connect.ts'
import type { Database } from '../database.ts'
import { closeAll, failure, serve } from '../testing/connections.ts'
import { Store } from '../testing/store.ts'

afterEach(closeAll)

const WRITES: readonly (readonly [name: string, write: (db: Database) => Promise<unknown>])[] = [
  ['change', (db) => db.change('n', (n) => Number(n) + 1)],
  ['transact', (db) => db.transact(async (tx) => tx.put('n', Number(await tx.get('n')) + 1))],
  ['delete', (db) => db.delete('n')],
  ['run', (db) => db.run('put "n" get "n" + 1;')],
]

/**
 * Simulates an access token that expires during `write`. The fake server commits the transaction, but responds with an
 * authentication error. If `isRenewed` is set, the client can obtain a new token.
 */
async function writeWithExpiringToken(write: (db: Database) => Promise<unknown>, isRenewed: boolean) {
  const store = new Store()
  let secret = 'first'
  let sessions = 0
  let isLosing = false
  let writes = 0
  const server = await serve((received) => {
    const { kind } = received.request
    // Each token has a separate session.
    if (kind?.$case === 'open') return received.reply({ $case: 'opened', value: { session: ++sessions } })
    const response = store.execute(received)
    const isWrite = kind?.$case === 'program' && /put|delete/.test(kind.value.text)
    if (!isWrite || !isLosing) return received.reply(response)
    writes += 1
    if (writes > 1) return received.reply(response)
    secret = 'second'
    server.token = secret
    received.reject(status.UNAUTHENTICATED, 'the access token is not valid')
  })
  server.token = secret
  await using db = await connect({ servers: server.address, token: isRenewed ? () => secret : secret })
  await db.put('n', 1)
  isLosing = true
  return { error: await failure(write(db)), writes }
}

for (const isRenewed of [true, false]) {
  const token = isRenewed ? 'renewable token' : 'fixed token'
  test.each(WRITES)(
    `a write is not repeated if its token expires before the response: ${token}, %s`,
    async (_, write) => {
      const { error, writes } = await writeWithExpiringToken(write, isRenewed)
      expect(error).toMatchObject({ code: 'not_allowed', outcome: 'unknown', requestId: expect.any(String) })
      expect(writes).toBe(1)
    },
  )
}
