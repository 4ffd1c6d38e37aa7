import { PassThrough } from 'node:stream'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { administer } from '../../client/admin.ts'
import { clientCommand } from '../../client/cli/command.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'

let node: NodeWithFrontends
let admin: string

beforeAll(async () => {
  node = await startWithFrontends()
  await node.db.run('for i in range(1200) { put $"n/{1000 + i}" i; }')
  admin = (await node.admin.tokens.add({ name: 'ops', admin: true })).secret
  vi.stubEnv('DECREE_SERVER_IP', node.address)
})

afterAll(async () => {
  vi.unstubAllEnvs()
  await node?.stop()
})

function client(line: string, input: string | Uint8Array = '', token = admin) {
  vi.stubEnv('DECREE_TOKEN', token)
  return runClient(line.split(' '), input)
}

const output = async (line: string) => (await client(line)).stdout

test.each([
  ['put k @home', '', '"@home"', '@home'],
  ['put k -5', '', '-5', '-5\n'],
  ['put k 1.10 --type string', '', '"1.10"', '1.10'],
  ['put k', '\ufeff{"a": 1.0}\n', '{"a":1.0}', '{"a":1.0}\n'],
  ['put k', 'two\nlines\n', '"two\\nlines\\n"', 'two\nlines\n'],
  ...['-', '-h', '--json', '--', '77950e8', 'null', ''].map((text) => [
    `put --string=${text} -- k`,
    'unread',
    `"${text}"`,
    text,
  ]),
  ['put k -', '', '""', ''],
  ['put k --type bytes', '12', '{"$bytes":"MTI="}', '12'],
])('%s with the input %j stores %s', async (line, input, json, raw) => {
  expect(await client(line, input)).toEqual({ status: 0, stdout: '', stderr: '' })
  expect(await output('get k --json')).toContain(`{"key":"k","value":${json},"revision":`)
  expect(await client('get k')).toEqual({ status: 0, stdout: raw, stderr: '' })
})

test('binary data round-trips unchanged', async () => {
  const bytes = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte))
  await client('put binary', bytes)
  const stdout = new PassThrough()
  await clientCommand(['get', 'binary'], { stdin: new PassThrough(), stdout, stderr: stdout })
  expect(stdout.read()).toEqual(bytes)
})

test.each(['-h', '--server-ip', '"q"', 'a\\b', 'two\nlines', '\u202e', '\ufffd'])(
  '--quoted accepts the key %j as scan prints it',
  async (key) => {
    await client(`put --quoted --string=found -- ${JSON.stringify(key)}`)
    const printed = (await output(`scan --keys-only --quoted -- ${JSON.stringify(key)}`)).trimEnd()
    expect(JSON.parse(await output(`get --json --quoted -- ${printed}`))).toMatchObject({ key, value: 'found' })
    expect(await output(`scan --quoted --after=${printed} -- ${printed}`)).toBe('')
    expect((await client(`put --quoted --owner=${printed} child 1`)).status).toBe(0)
  },
)

test('a missing key has its own exit status', async () => {
  expect(await client('get no')).toEqual({ status: 4, stdout: '', stderr: 'the key "no" does not exist\n' })
  expect(await client('get no --json')).toMatchObject({ status: 4, stdout: '{"key":"no","value":null,"revision":0}\n' })
})

test.each([
  ['put k', 'needs a value', ''],
  ['put k v --string=w', 'cannot be used together', ''],
  ['put k --string=1 --type json', 'cannot be used with', ''],
  ['get --quoted "k', 'not a valid JSON string', ''],
  ['put k null', 'would delete the key', ''],
  ['put k 99999999999999999999', '64 bits', ''],
  ['put k { --type json', 'not valid JSON', ''],
  ['put k --type string', 'not valid UTF-8', Buffer.from([255])],
  ['put k', 'larger than 16 MiB', Buffer.alloc(16 * 1024 * 1024 + 1)],
  ['put k v --ttl 30', '--ttl takes a time', ''],
  ['put k v --ttl 1s --owner o', 'cannot be used with', ''],
  ['get k --param a=1', 'cannot be combined with get', ''],
  ['scan --limit 0', '--limit takes a whole number', ''],
])('%s is a usage error: %s', async (line, message, input) => {
  await expect(client(line, input)).rejects.toMatchObject({ status: 2, message: expect.stringContaining(message) })
})

test('put sets an expiry or an owner', async () => {
  expect(await output('put lease 1 --ttl 2d --json')).toMatch(/^{"status":"done","revision":\d+}\n$/)
  expect((await client('--json', 'return (expires "lease" - now() + 1h) / 1d')).stdout).toContain('"value":2}')
  expect((await client('put owned 1 --owner lease')).status).toBe(0)
  await client('--json', 'delete "lease"')
  expect((await client('get owned')).status).toBe(4)
})

test('put rejects a value that a deployed module cannot read, unless the user insists', async () => {
  const source = 'module bank; key account("account", id: string): {cents: int}; export program f() {}'
  await administer({ servers: [node.address], token: admin }).modules.deploy(source)
  expect(await client('put account/a {"cents":12}')).toMatchObject({ status: 0 })
  const problem = 'bank cannot read this entry: the value.cents must be int, not string'
  expect(await client('put account/a {"cents":"12"}')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(problem),
  })
  expect(await output('get account/a')).toBe('{"cents":12}\n')
  await client('put account/a {"cents":"12"} --allow-unreadable')
  expect(await output('get account/a')).toBe('{"cents":"12"}\n')
})

test('scan prints one line per entry, across pages', async () => {
  expect(await output('scan n/')).toBe(Array.from({ length: 1200 }, (_, i) => `n/${1000 + i}\t${i}\n`).join(''))
  expect(await output('scan n/ --reverse --after n/1005 --limit 2 --keys-only')).toBe('n/1004\nn/1003\n')
  expect(await output('scan n/ --limit 1 --json')).toMatch(/^{"key":"n\/1000","value":0,"revision":\d+}\n$/)
  expect(await client('scan nothing/')).toEqual({ status: 0, stdout: '', stderr: '' })
  await client('put odd/a\tb', 'x\n\x1b')
  await client('put odd/c', 'plain text')
  expect(await output('scan odd/')).toBe('"odd/a\\tb"\t"x\\n\\u001b"\nodd/c\tplain text\n')
})

test('a command needs only the permission that it uses, and a denied key is not reported as missing', async () => {
  const token = (await output('token add app --read n/ --write inbox/')).trim()
  for (const line of ['get n/1000', 'scan n/ --limit 1', 'put inbox/1 x --ttl 1h']) {
    expect(await client(line, '', token)).toMatchObject({ status: 0 })
  }
  for (const line of ['get inbox/2', 'scan inbox/', 'put n/1 x']) {
    const denied = { status: 1, stdout: expect.stringContaining('not_allowed') }
    expect(await client(`${line} --json`, '', token)).toMatchObject(denied)
  }
})
