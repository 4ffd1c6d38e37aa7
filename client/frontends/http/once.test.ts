import { afterEach, expect, onTestFinished, test } from 'vitest'
import { connectSession } from '../../connect.ts'
import { encodeProgram } from '../../program/program.ts'
import { closeAll, serve } from '../../testing/connections.ts'
import { type FakeServer, failed, programs } from '../../testing/fake-server.ts'
import { executeOnce } from './once.ts'

afterEach(closeAll)

async function execute(text: string, ...servers: readonly FakeServer[]) {
  const session = await connectSession({ servers: servers.map(({ address }) => address) })
  onTestFinished(() => session.close())
  return executeOnce({ session, token: '' }, encodeProgram(text), { key: 'key', name: text }, { timeoutMs: 30_000 })
}

test.each([
  [['syntax_error'], 'none', 'call bank.transfer'],
  [['timeout', 'syntax_error'], 'unknown', 'call bank.transfer'],
  [['timeout', 'type_error'], 'none', 'call bank.transfer'],
  [['syntax_error'], 'unknown', 'module bank; export program close() { delete "a"; }'],
])('after the failures %j, the outcome is %s for %s', async (codes, outcome, text) => {
  const remaining = [...codes]
  const server = await serve(
    programs(({ reply }) => {
      const code = remaining.shift() ?? ''
      reply(failed(code, code, code === 'timeout'))
    }),
  )
  await expect(execute(text, server)).rejects.toMatchObject({ code: codes.at(-1), outcome })
  expect(server.opened).toBe(0)
})
