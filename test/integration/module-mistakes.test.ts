import { afterAll, beforeAll, expect, test } from 'vitest'
import { runClient } from '../../client/testing/run-client.ts'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'

const SOURCE = 'module shop; key order("order", id: string): {paidAt: int?}; export program f() {}'
const TYPO = 'for k, o in scan order() limit 9 { if o.paid_at == null { delete k; } }'

let node: NodeWithFrontends

const client = (args: readonly string[], input = '') => runClient(['--server-ip', node.address, ...args], input)
const ask = (text: string, ...args: string[]) => client(['--module', 'shop', '-e', text, ...args])

beforeAll(async () => {
  node = await startWithFrontends()
  await node.admin.modules.deploy(SOURCE)
})

afterAll(() => node?.stop())

test('a misspelled field deletes nothing, unless the user suppresses the report', async () => {
  await node.db.put('order/a', { paidAt: 1 })
  const rejection = /was not run.*paid_at.*line 1, column 40/s
  for (const args of [[], ['--dry-run']])
    expect(await ask(TYPO, ...args)).toEqual({ status: 1, stdout: '', stderr: expect.stringMatching(rejection) })
  expect(JSON.parse((await ask(TYPO, '--json')).stdout)).toMatchObject({ code: 'invalid_argument', outcome: 'none' })
  expect((await client(['--repl'], `.use shop\n${TYPO}\n\n`)).stdout).toMatch(rejection)
  expect(await node.db.get('order/a')).toEqual({ paidAt: 1 })
  expect(await ask(`${TYPO} // decree-ignore(unknown-field)`)).toMatchObject({ status: 0, stderr: '' })
  expect(await node.db.get('order/a')).toBeNull()
})

test('a finding in a read is a note', async () => {
  const { stdout } = await ask('get order("a")?.paid_at', '--json')
  expect(JSON.parse(stdout)).toMatchObject({
    status: 'committed',
    notes: [{ message: expect.stringContaining('paid_at') }],
  })
})
