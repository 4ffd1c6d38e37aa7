import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { beforeEach, expect, it } from 'vitest'
import { readModule } from '../../client/index.ts'
import { startServer } from '../../client/server.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { compileModule } from '../../lang/index.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { connect } from '../support/patience.ts'

const ORDERS = 'module shop;\n\nexport program order(n: int): int {\n  return take("a", n);\n}\n'
const STOCK = `module shop;

key stock("stock", id: string): {left: int};

export program take(id: string, n: int): int {
  log(n);
  put stock(id) {left: n};
  return 6 / n;
}
`
const PASSED = { status: 0, stdout: '', stderr: '' }
let root: string
let shop: string

function save(name: string, content: string | Buffer): string {
  mkdirSync(dirname(join(root, name)), { recursive: true })
  writeFileSync(join(root, name), content)
  return join(root, name)
}

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'decree-directories-'))
  shop = dirname(save('shop/orders.decree', ORDERS))
  save('shop/stock.decree', Buffer.from(`\ufeff${STOCK.replaceAll('\n', '\r\n')}`, 'utf16le'))
  save('shop/unique.decree', 'module shop;\n\nunique index byLeft of stock(left);\n')
  for (const name of ['stock.decree~', '.stock.decree.swp', '#stock.decree#', '._stock.decree'])
    save(`shop/${name}`, STOCK)
  save('shop/old/stock.decree', STOCK.replace('module shop', 'module former'))
  symlinkSync('nowhere', join(shop, '.#stock.decree'))
  return () => rmSync(root, { recursive: true })
})

async function startNode() {
  const address = await freeAddress()
  const server = await startServer({ myIp: address, nodeIps: [address], memory: true })
  const db = await connect(address)
  const client = (...args: string[]) => runClient(['--server-ip', address, '--timeout', '60s', ...args])
  return { db, client, [Symbol.asyncDispose]: () => db.close().then(() => server.stop()) }
}

it('check, format and types take a directory, and name its files', async () => {
  expect(await runClient(['types', `${shop}/`])).toEqual({ ...PASSED, stdout: `wrote ${shop}.gen.ts\n` })
  expect(await runClient(['check', shop])).toEqual(PASSED)
  const orders = save('shop/orders.decree', ORDERS.replace('  return', 'return'))
  expect((await runClient(['check', `${shop}/.`])).stderr).toContain('shop.gen.ts:1:1: error: this file is out of date')
  expect(await runClient(['format', '--write', shop])).toEqual({ ...PASSED, stdout: `${orders} was formatted\n` })
  expect((await runClient(['check', orders])).stderr).toContain(`pass the directory ${shop}`)
  save('shop/orders.decree', ORDERS.replace('"a"', '1'))
  expect((await runClient(['check', shop])).stderr).toMatch(
    /shop\/orders.decree:4:15: error: .*\n {2}return take\(1, n\);/,
  )
  expect(await runClient(['check', root])).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('no .decree files'),
  })
})

it('a generated client sends the same text that a deployment stores', async () => {
  await runClient(['types', shop])
  const generated = save(
    'client.ts',
    readFileSync(`${shop}.gen.ts`, 'utf8').replace(/^import \{.*/m, 'let $key, $keyPrefix'),
  )
  const calls = (await import(generated)).shop({ call: ({ text }: { text: string }) => text })
  expect([calls.order(), calls.take()]).toEqual(
    compileModule(await readModule(pathToFileURL(shop))).programs.map(({ text }) => text),
  )
})

it('errors and logs name the file, and verify, import and migrate take the directory', async () => {
  await using node = await startNode()
  const { db, client } = node
  expect(await client('deploy', shop)).toMatchObject({ status: 0, stderr: '' })
  await expect(db.call('shop.order', { n: 0 })).rejects.toMatchObject({
    message: expect.stringMatching(/called at orders.decree:4.*\(stock.decree:8:12\)$/),
    position: { file: 'stock.decree', line: 8, column: 12 },
    logs: [{ file: 'stock.decree', line: 6, text: '0' }],
  })
  expect((await db.run('log(1);')).logs).toStrictEqual([{ line: 1, text: '1' }])
  await client('import', save('stock.csv', 'id,left\nb,5\n'), '--module', shop, '--as', 'stock')
  const migration = save(
    'double.decree',
    'module double; export program run(k: string, v: any) { put stock("b") {left: 2 * v.left}; }',
  )
  expect(await client('migrate', 'stock/', migration, '--module', shop)).toMatchObject({ status: 0 })
  expect(await db.get('stock/b')).toEqual({ left: 10 })
  expect(await client('verify', shop)).toMatchObject({ status: 0, stdout: expect.stringContaining('stock: 1 record') })
})

it('one file replaces a directory only by force, but the saved source can be deployed again', async () => {
  await using node = await startNode()
  const { client } = node
  const { stdout } = await client('deploy', shop)
  const saved = save('saved.decree', (await client('modules', 'show', 'shop')).stdout)
  const one = join(shop, 'stock.decree')
  expect(await client('deploy', '--allow-breaking', one)).toMatchObject({
    status: 1,
    stderr: expect.stringMatching(/lacks .*order.*byLeft/),
  })
  expect(await client('deploy', '--force', one)).toMatchObject({ status: 0 })
  expect((await client('deploy', saved)).stdout).toBe(stdout.replace(/.*is built\n/, ''))
})
