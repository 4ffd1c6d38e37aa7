import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { withCluster } from '../support/cluster.ts'
import { CLIENT, run, SERVER } from '../support/commands.ts'
import { useLibrary, useLocal, useTools } from './previous-version.ts'

let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'decree-previous-'))
})

afterEach(() => {
  rmSync(directory, { recursive: true, force: true })
})

test('an application that uses every export of version 0.1.0 still runs', async () => {
  expect(await useTools()).toEqual([['n'], ['n'], [], ['values'], 7, 'put "a" 1;\n'])
  expect(await useLocal(join(directory, 'local'))).toEqual([1, false, 3, true, 'string', 'string', 'kept'])
})

test('every command-line option of version 0.1.0 is still accepted', async () => {
  // Pass every setting, each with a default or harmless value.
  const settings = ['--rotate', 'off', '--leader', 'any', '--heartbeat', '50ms', '--suspect', '150ms', '--forward']
  const output = ['--log-level', 'info', '--log-format', 'json', '--exit-with-stdin']
  await withCluster([...settings, ...output], async ({ addresses }) => {
    expect(await useLibrary(addresses)).toEqual([
      'committed',
      [1, 2, 2, 'x', null, true, new Uint8Array([7]), { a: 1 }],
      1,
      'bigint',
      { deep: [1] },
      2,
      ['list', 'n', 'o'],
      [
        ['list', 'bigint'],
        ['n', 'bigint'],
      ],
      true,
      ['syntax_error', 'none', { line: 1, column: 9 }, false, undefined, undefined],
    ])
    const at = ['--server-ip', addresses.join()]
    const file = join(directory, 'program')
    writeFileSync(file, 'return $v;')
    const calls: readonly (readonly [readonly string[], string, RegExp])[] = [
      [['--file', file, '--param', 'v=7', '--json', '--timeout', '20s', '--verbose'], '', /"value":7/],
      [['--execute', 'get "n";'], '', /"n": 2/],
      [['-e', 'get "n";'], '', /"n": 2/],
      [['--repl'], 'get "n";\n\n.quit\n', /"n": 2/],
      [['status', '--hash', '--json', '--timeout', '20s'], '', /"states":"agree"/],
    ]
    for (const [args, input, expected] of calls) {
      const { status, stdout, stderr } = await run(CLIENT, [...at, ...args], { input })
      expect([args, status, stderr]).toEqual([args, 0, ''])
      expect(stdout).toMatch(expected)
    }
  })
  const tools: readonly (readonly string[])[] = [
    ['explain', '-e', 'get "n";', '--json'],
    ['format', '-e', 'get "n";', '--json'],
    ['format', '--check'],
  ]
  for (const args of tools) expect((await run(CLIENT, args, { input: 'get "n";\n' })).status).toBe(0)
  const [address = ''] = await freeAddresses(1)
  const alone = ['--my-ip', address, '--listen', address, '--node-ips', address, '--memory', '--exit-with-stdin']
  expect((await run(SERVER, alone)).status).toBe(0)
  // We only want to check that these options are recognized. `--memory` and `--fresh` conflict, so the command exits
  // before it can start or delete anything.
  const start = await run(CLIENT.replace('main.js', 'start.js'), ['--memory', '--fresh', '--yes', '--port', '50999'])
  expect(start.stderr).toMatch(/^--memory and --fresh cannot be used together/)
})
