import { afterEach, expect, test } from 'vitest'
import { closeAll, serve } from '../testing/connections.ts'
import { failed } from '../testing/fake-server.ts'
import { runClient } from '../testing/run-client.ts'
import { Store } from '../testing/store.ts'

afterEach(closeAll)

test.each([
  ['syntax_error', ''],
  ['version_mismatch', 'The export does not include expiry times: a node is too old.\n'],
])('export still works on servers without expiry support: %s', async (code, message) => {
  const store = new Store()
  store.put('a', 1n)
  const server = await serve((received) => {
    const { kind } = received.request
    const text = kind?.$case === 'program' ? kind.value.text : ''
    if (text.includes('owned(')) received.reply(failed('unknown_name', 'there is no function owned'))
    else received.reply(text.includes('expires') ? failed(code, 'a node is too old') : store.execute(received))
  })
  const run = (...args: readonly string[]) => runClient(['--server-ip', server.address, 'export', ...args])
  expect(await run()).toEqual({
    status: 0,
    stdout: '{"key":"a","value":1}\n',
    stderr: expect.stringMatching(`^The entries are read page by page, .*\n${message}$`),
  })
  expect(await run('--format', 'csv')).toEqual({
    status: 0,
    stdout: 'key,value\na,1\n',
    stderr: expect.stringMatching(`^The entries are read page by page, .*\n${message}$`),
  })
})
