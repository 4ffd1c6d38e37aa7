import { join } from 'node:path'
import { expect, it } from 'vitest'
import { runClient } from '../../client/testing/run-client.ts'
import { ROOT } from './blocks.ts'

it.each(['check --strict', 'format --check'])('the example ledger passes %s', async (command) => {
  const result = await runClient([...command.split(' '), join(ROOT, 'docs/examples/ledger/ledger.decree')])
  expect(result).toMatchObject({ status: 0, stdout: '', stderr: '' })
})
