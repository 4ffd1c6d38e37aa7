import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { FakeServer } from '../testing/fake-server.ts'
import { runClient } from '../testing/run-client.ts'
import { kindOf } from '../testing/wire.ts'

const cleanups: (() => void)[] = []

afterEach(() => {
  for (const close of cleanups.splice(0).reverse()) close()
})

/** Runs the CLI against a fake server that reports every program as committed. */
async function runWithServer(args: readonly string[], input?: Uint8Array) {
  const server = await FakeServer.start()
  cleanups.push(() => server.stop())
  return { ...(await runClient(['--server-ip', server.address, ...args], input)), server }
}

test('decodes a program by its byte-order mark or --encoding, and reports the position of invalid UTF-8', async () => {
  const program = 'put "city" "Zürich";'
  const sent = async (args: readonly string[], input: Uint8Array) => {
    const { server } = await runWithServer(args, input)
    const kind = server.programs[0]?.kind
    return kind?.$case === 'program' ? kind.value.text : undefined
  }
  expect(await sent([], Buffer.from(`\ufeff${program}`, 'utf16le'))).toBe(program)
  expect(await sent(['--encoding', 'cp1252'], Buffer.from(program, 'latin1'))).toBe(program)
  await expect(runWithServer([], Buffer.from(program, 'latin1'))).rejects.toThrow(
    'standard input is not UTF-8 (line 1, column 14); save it as UTF-8, or specify its encoding, as in --encoding ',
  )
})

test('a parameter can be read from a file, or passed verbatim with --text', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-command-'))
  cleanups.push(() => rmSync(directory, { recursive: true }))
  const file = (name: string, content: string | Uint8Array) => {
    writeFileSync(join(directory, name), content)
    return join(directory, name)
  }
  const given = [
    ['--param', `a=@${file('a', '[1, 2.5]\n')}`],
    ['--param', `b=@${file('b', 'Zürich\n')}`],
    ['--param', `c=@${file('c', Buffer.from('\ufeff"ü"', 'utf16le'))}`],
    ['--param', 'd=@'],
    ['--text', 'e=null'],
    ['--text', 'f=12345678901234567890'],
    ['--text', 'g=@nobody'],
  ]
  const { server } = await runWithServer([...given.flat(), '-e', ''])
  const kind = server.programs[0]?.kind
  const parameters = kind?.$case === 'program' ? kind.value.parameters : []
  expect(parameters.map(({ name, value }) => [name, kindOf(value)?.value])).toEqual([
    ['a', { items: [{ kind: { $case: 'int', value: 1n } }, { kind: { $case: 'float', value: 2.5 } }] }],
    ['b', 'Zürich\n'],
    ['c', 'ü'],
    ['d', '@'],
    ['e', 'null'],
    ['f', '12345678901234567890'],
    ['g', '@nobody'],
  ])
  const wrong = runWithServer(['--param', `a=@${file('a.json', '{"a": 1,}')}`, '-e', ''])
  await expect(wrong).rejects.toThrow(/^--param a: .*a\.json is not valid JSON: /)
})

test.each([
  [['--param', 'v=12345678901234567890', '-e', ''], /; --text passes it as a string\.$/],
  [['--param', 'v=@/nowhere/at/all', '-e', ''], /^\/nowhere\/at\/all cannot be read/],
  [['--param', 'v=Z\ufffdrich', '-e', ''], /^--param v has characters that are not UTF-8/],
  [['-e', 'put "city" "Z\ufffdrich";'], /^-e has characters that are not UTF-8/],
  [['--encoding', 'cp850', '--file', 'x'], /^--encoding takes a name such as .*, not "cp850"/],
  [['--repl', '--encoding', 'latin1'], /^--json and --encoding need a program/],
])('rejects %j with a usage error', async (args, message) => {
  await expect(runWithServer(args)).rejects.toThrow(message)
})
