import { Server, type sendUnaryData } from '@grpc/grpc-js'
import { expect, onTestFinished, test } from 'vitest'
import { type Response, StoreService } from '../../../proto/gen/decree/v1/store.ts'
import { listen } from '../../../proto/testing/addresses.ts'
import { PLAIN_CREDENTIALS } from '../../../proto/transport/channel.ts'
import { encodeProgram } from '../../program/program.ts'
import type { PooledSession } from '../shared/session-pool.ts'
import { retryingExecutor } from './once.ts'

test.each([
  [['syntax_error'], 'none', 'call bank.transfer'],
  [['timeout', 'syntax_error'], 'unknown', 'call bank.transfer'],
  [['timeout', 'type_error'], 'none', 'call bank.transfer'],
  [['syntax_error'], 'unknown', 'module bank; export program close() { delete "a"; }'],
])('after the failures %j, the outcome is %s for %s', async (codes, outcome, text) => {
  const remaining = [...codes]
  const server = new Server()
  onTestFinished(() => server.forceShutdown())
  server.addService(StoreService, {
    execute(_call: unknown, respond: sendUnaryData<Response>) {
      const code = remaining.shift() ?? ''
      const value = { code, message: code, unknown: code === 'timeout', position: undefined, retryAfterMs: 0 }
      respond(null, { number: 0, kind: { $case: 'failed', value } })
    },
  })
  const routes = { leader: { address: await listen(server) }, all: [] }
  const pooled = { session: { routes }, credentials: PLAIN_CREDENTIALS } as unknown as PooledSession
  const execute = retryingExecutor(pooled, { timeoutMs: 30_000, signal: new AbortController().signal })
  await expect(execute(encodeProgram(text), 'id')).rejects.toMatchObject({
    code: codes.at(-1),
    outcome,
  })
})
