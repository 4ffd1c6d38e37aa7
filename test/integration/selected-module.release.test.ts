import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { complete } from '../../client/cli/repl/completion.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { prepareProgram, selectModule } from '../../lang/tools/selected-module.ts'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'

const SOURCE = `module billing;
  type Customer = {name: string};
  key customer("customer", id: int): Customer;
  key invoice("invoice", id: int): {customer: int, status: "open" | "paid"};
  index byStatus of invoice(status) count(status);
  export program one(): int { return 1; }`

let node: NodeWithFrontends
let admin: string

function client(args: readonly string[], input = '', token = admin) {
  vi.stubEnv('DECREE_TOKEN', token)
  return runClient(['--server-ip', node.address, ...args], input)
}

const ask = (text: string, ...args: string[]) => client(['--module', 'billing', '-e', text, ...args])

beforeAll(async () => {
  node = await startWithFrontends()
  await node.admin.modules.deploy(SOURCE)
  admin = (await node.admin.tokens.add({ name: 'ops', admin: true })).secret
  await ask('put customer(42) {name: "Ann"}; put invoice(1) {customer: 42, status: "open"};')
})

afterAll(async () => {
  vi.unstubAllEnvs()
  await node?.stop()
})

test.each([
  ['get customer(42); // Ann', { name: 'Ann' }],
  ['byStatus("open").count', 1],
  ['[i.customer for i in (page byStatus("open") limit 5).items]', [42]],
  ['c: Customer = get customer(42); return c.name', 'Ann'],
  ['module other; export program f(): int { return 2; }', 2],
  ['call billing.one', 1],
])('%s returns %j', async (text, value) => {
  expect(JSON.parse((await ask(text, '--json')).stdout)).toMatchObject({ value })
})

test('a dry run locates an abort in the text that was typed', async () => {
  expect((await ask('abort "no";', '--dry-run')).stderr).toContain('aborted (line 1, column 1)')
})

test('parameters do not collide with variables', async () => {
  const { stdout } = await ask('id = 1; _id = 2; Pid = 3; return$id + id + _id + Pid;', '--param', 'id=10')
  expect(stdout).toContain('value: 16')
  expect((await ask('get customer($id)')).stderr).toBe('error: the parameter $id of type any is missing\n')
})

test.each([
  'return 1 / 0;',
  'log(1);\nreturn len("😀") + 1 / 0;',
  'return 1 +',
  'if true { return 1;',
  'return "a',
  'put "t" 1 ttl 3600;',
])('%j has the same diagnostics as without a module', async (text) => {
  const { stderr } = await ask(text)
  expect(stderr).toContain('^')
  expect(stderr).toBe((await client(['-e', text])).stderr)
})

test('a dry run commits nothing', async () => {
  expect((await ask('delete customer(42)', '--dry-run')).stdout).toContain('1 write; nothing was committed')
})

test('the prompt knows a module only while it is selected', async () => {
  const get = 'get customer(42);\n'
  const lines = [get, '.use billing', '.use absent', '.use ./absent', get, `.explain ${get}`, '.use', get]
  expect((await client(['--repl'], lines.join('\n'))).stdout).toMatch(
    /no function customer.*no module absent is deployed.*"Ann".*only reads.*using no module.*no function customer/s,
  )
})

test('an unknown function leads to the module that declares it', async () => {
  const text = 'get customer(42);'
  expect((await client(['--repl'], `${text}\n`)).stdout).toContain('declares customer; select it with .use billing\n')
  for (const each of [text, 'return byStatus("open").count;'])
    expect((await client(['-e', each])).stderr).toMatch(/no function .*select it with --module billing\n$/s)
  const { stdout, stderr } = await client(['-e', text, '--json'])
  expect([JSON.parse(stdout).code, stderr]).toEqual(['unknown_name', ''])
})

test('a token that cannot read modules is advised without a name', async () => {
  const { secret } = JSON.parse((await client(['token', 'add', 'clerk', '--read', 'customer/', '--json'])).stdout)
  expect((await client(['-e', 'get customer(42);'], '', secret)).stderr).toMatch(
    /no function customer.*if a module declares customer, select it with --module NAME or --module .\/FILE\n$/s,
  )
})

test.each([
  ['a misspelt function', ['-e', 'return lenn("a");']],
  ['a module', ['-e', 'module m; export program f(): int { return customer(42); }']],
  ['a selected module', ['--module', 'billing', '-e', 'get supplier(1);']],
])('%s gets no advice to select a module', async (_, args) => {
  const { stderr } = await client(args)
  expect(stderr).toContain('there is no')
  expect(stderr).not.toContain('select it')
})

test('a token gains no rights', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-selected-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  writeFileSync(join(directory, 'billing.decree'), SOURCE)
  const { secret } = JSON.parse((await client(['token', 'add', 'support', '--read', 'customer/', '--json'])).stdout)
  const run = async (module: string, text: string) =>
    JSON.parse((await client(['--module', module, '--json', '-e', text], '', secret)).stdout)
  expect(await run('billing', '1')).toMatchObject({ code: 'not_allowed', message: expect.stringContaining('./') })
  expect(await run(directory, 'get customer(42).name')).toMatchObject({ value: 'Ann' })
  for (const text of ['get invoice(1)', 'byStatus("open").count', 'delete customer(42)'])
    expect(await run(directory, text)).toMatchObject({ code: 'not_allowed' })
})

test('a command that has no use for --module rejects it', async () => {
  await expect(client(['status', '--module', 'billing'])).rejects.toThrow('--module cannot be used with status')
})

test('a field does not borrow the key that has its name', () => {
  expect(prepareProgram('get invoice(1)', selectModule(SOURCE)).text).not.toContain('Customer')
})

test.each([
  ['get cu', 'customer('],
  ['x = page byS', 'byStatus('],
  ['byS', 'byStatus('],
  ['c: Cu', 'Customer'],
  ['.explain get inv', 'invoice('],
])('%j is completed with %s', (line, name) => {
  expect(complete(line, { before: '', keys: [], module: selectModule(SOURCE) })[0]).toEqual([name])
})
