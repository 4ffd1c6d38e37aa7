import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { savedFiles } from '../../client/cli/dev/saves.ts'
import { readModule } from '../../client/index.ts'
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

/** Creates a module's directory. Of its nested files, only `ignored` deserves a warning. */
function createDirectory() {
  const root = mkdtempSync(join(tmpdir(), 'decree-nested-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const directory = join(root, 'nested')
  const save = (name: string, text = 'module nested;') => {
    mkdirSync(dirname(join(directory, name)), { recursive: true })
    writeFileSync(join(directory, name), text)
    return join(directory, name)
  }
  save('main.decree', 'module nested; key n("n", id: int): int; export program f() {}')
  save('migrations/1.decree', 'module step; export program up(k: string, old: int): int { return old; }')
  save('.history/main.decree')
  save('node_modules/copy.decree')
  symlinkSync(save('shared/linked.decree'), join(directory, 'linked.decree'))
  symlinkSync(directory, join(directory, 'shared/cycle'))
  return { directory, save, ignored: save('a/b/index.decree') }
}

test.each([
  'check DIR',
  'deploy DIR',
  'types DIR',
  'verify DIR',
  'format --write DIR',
  'explain --file DIR',
  '--module DIR -e 1',
  'import - --format json --module DIR',
  'migrate n/ DIR/migrations/1.decree --module DIR --dry-run',
])('%s rejects a module that has a file in a subdirectory', async (line) => {
  const { directory, ignored } = createDirectory()
  const { status, stderr } = await client(
    line.split(' ').map((word) => word.replace('DIR', directory)),
    '{}',
  )
  expect(stderr).toContain(`${ignored} declares the same module in a subdirectory`)
  expect(status).toBe(1)
  expect(await node.admin.modules.get('nested')).toBeNull()
})

test('readModule rejects only a file of the same module in a subdirectory', async () => {
  const { directory, ignored } = createDirectory()
  await expect(readModule(directory)).rejects.toThrow(ignored)
  rmSync(ignored)
  expect(await readModule(directory)).toContain('module nested')
})

test('dev notices a new file in a subdirectory', async () => {
  const { directory, save } = createDirectory()
  const saves = savedFiles([directory], () => [], AbortSignal.timeout(20_000))
  await saves.next()
  save('a/new.decree')
  expect((await saves.next()).value).toBe(directory)
})
