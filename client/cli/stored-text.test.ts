import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { afterEach, describe, expect, test } from 'vitest'
import { escapeInvisible } from '../../lang/tools/visible.ts'
import { closeAll, serve } from '../testing/connections.ts'
import { runClient } from '../testing/run-client.ts'
import { Store } from '../testing/store.ts'
import { clientCommand } from './command.ts'

afterEach(closeAll)

/** Characters that are unsafe to print: a clear-screen control sequence and a right-to-left override. */
const HOSTILE = '\u009b2J\u202e'
const KEY = `k${HOSTILE}`
const VALUE = { [`a${HOSTILE}`]: [`b${HOSTILE}`] }

async function serveHostileText(): Promise<string> {
  const store = new Store()
  store.put(KEY, new Map([[`a${HOSTILE}`, [`b${HOSTILE}`]]]))
  return (await serve(store.handle)).address
}

describe('control characters in stored text', () => {
  const read = `get ${JSON.stringify(KEY)}; return scan "";`
  test.each<[name: string, args: readonly string[], input?: string]>([
    ['a result', ['-e', read]],
    ['a result in JSON', ['--json', '-e', read]],
    ['the prompt', ['--repl'], `${read}\n\n.keys\n.param x ${JSON.stringify(VALUE)}\n.explain ${read}\n`],
    ['an aborted program', ['-e', `abort scan "";`]],
    ['an error', ['-e', `return int(${JSON.stringify(KEY)});`]],
    ['an export', ['export']],
    ['an export in JSON', ['export', '--format', 'json']],
  ])('are escaped in %s', async (_, args, input = '') => {
    const { stdout, stderr } = await runClient(['--server-ip', await serveHostileText(), ...args], input)
    expect(stdout + stderr).toContain('\\u009b2J\\u202e')
    expect(stdout + stderr).toBe(escapeInvisible(stdout + stderr))
  })

  test('are escaped in a CSV export to a terminal, but not to a file', async () => {
    const server = await serveHostileText()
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
  const { stdout } = await runClient(['--server-ip', await serveHostileText(), '--json', '-e', 'return scan "";'])
  expect(JSON.parse(stdout)).toMatchObject({ value: [[KEY, VALUE]] })
})
