import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { beforeAll, describe, expect, test } from 'vitest'
import { escapeInvisible } from '../../lang/tools/visible.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { connect } from '../../test/support/patience.ts'
import { startServer } from '../server.ts'
import { runClient } from '../testing/run-client.ts'
import { clientCommand } from './command.ts'

/** Characters that are unsafe to print: a clear-screen control sequence and a right-to-left override. */
const HOSTILE = '\u009b2J\u202e'
const KEY = `k${HOSTILE}`
const VALUE = { [`a${HOSTILE}`]: [`b${HOSTILE}`] }

let server: string
beforeAll(async () => {
  ;[server = ''] = await freeAddresses(1)
  const { stop } = await startServer({ myIp: server, nodeIps: [server], memory: true, logLevel: 'silent' })
  await using db = await connect(server)
  await db.put(KEY, VALUE)
  return stop
})

describe('control characters in stored text', () => {
  const read = `get ${JSON.stringify(KEY)}; return scan "";`
  test.each<[name: string, args: readonly string[], input?: string]>([
    ['a result', ['-e', read]],
    ['a result in JSON', ['--json', '-e', read]],
    ['the prompt', ['--repl'], `${read}\n\n.keys\n.param x ${JSON.stringify(VALUE)}\n.explain ${read}\n`],
    ['an aborted program', ['-e', `abort scan "";`]],
    ['an error', ['-e', 'for key, value in scan "" { return int(key); }']],
    ['an export', ['export']],
    ['an export in JSON', ['export', '--format', 'json']],
  ])('are escaped in %s', async (_, args, input = '') => {
    const { stdout, stderr } = await runClient(['--server-ip', server, ...args], input)
    expect(stdout + stderr).toContain('\\u009b2J\\u202e')
    expect(stdout + stderr).toBe(escapeInvisible(stdout + stderr))
  })

  test('are escaped in a CSV export to a terminal, but not to a file', async () => {
    const table = async (isTTY: boolean) => {
      const stdin = new PassThrough()
      const stdout = Object.assign(new PassThrough(), { isTTY })
      const stderr = new PassThrough()
      expect(await clientCommand(['--server-ip', server, 'export', '--format', 'csv'], { stdin, stdout, stderr })).toBe(
        0,
      )
      return text(stdout.end())
    }
    expect(await table(true)).toMatch(/\n"""k\\u009b2J\\u202e""",/)
    expect(await table(false)).toContain(`\n${KEY},`)
  })
})

test('escaped JSON output parses to the original values', async () => {
  const { stdout } = await runClient(['--server-ip', server, '--json', '-e', 'return scan "";'])
  expect(JSON.parse(stdout)).toMatchObject({ value: [[KEY, VALUE]] })
})
