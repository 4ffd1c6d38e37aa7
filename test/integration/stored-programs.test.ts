import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { credentialsOf } from '../../client/access.ts'
import { openCluster } from '../../client/admin/backup/copy-target.ts'
import { withCluster } from '../../client/admin/diagnosis.ts'
import { administerModules } from '../../client/admin/modules/modules.ts'
import { sendToLeader } from '../../client/admin/modules/transports.ts'
import { verifyCopy } from '../../client/cli/copy/copy.ts'
import { openDirectory } from '../../client/cli/copy/place.ts'
import { openApiOf } from '../../client/cli/modules/openapi.ts'
import { openLocal } from '../../client/local.ts'
import { runClient } from '../../client/testing/run-client.ts'
import { compileModule } from '../../lang/module/module.ts'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'
import { type NodeWithFrontends, startWithFrontends } from '../support/frontends.ts'
import { responseChecker } from '../support/openapi.ts'
import { statusOf } from '../support/status.ts'

const SHOP = `module shop;
export program echo(code: string, label: string?, extra: any?): [any] { return [code, label, extra]; }
export program add(n: int): int {
  if n < 0 { abort "negative"; }
  put "sum" get "sum" + n;
  return get "sum";
}
export program crash() { return int(get "hidden"); }
export program forward(code: any) { echo(code); }
export program ping() {}
export program weigh(grams: float): {grams: float, note: any} { return {grams: grams}; }
`

const contradiction = responseChecker(openApiOf(compileModule(SHOP)))

let node: NodeWithFrontends
let admin: string
let caller: string

beforeAll(async () => {
  node = await startWithFrontends()
  await node.db.put('hidden', 'swordfish')
  await node.admin.modules.deploy(SHOP)
  admin = (await node.admin.tokens.add({ name: 'ops', admin: true })).secret
  caller = (await client(admin, 'token add till --call shop.*')).stdout.trim()
})

afterAll(() => node?.stop())

function client(token: string, line: string, input = '') {
  vi.stubEnv('DECREE_TOKEN', token)
  vi.stubEnv('DECREE_SERVER_IP', node.address)
  return runClient(line.split(' '), input).finally(() => vi.unstubAllEnvs())
}

async function http(token: string, request: string, payload?: object, key?: string) {
  const [method, url] = request.split(' ') as ['GET' | 'PUT' | 'POST' | 'DELETE', string]
  const headers = { authorization: `Bearer ${token}`, ...(key && { 'idempotency-key': key }) }
  const response = await node.http.inject({ method, url, headers, ...(payload && { payload }) })
  const { statusCode: status, body } = response
  expect(contradiction({ method, url, status, body, contentType: `${response.headers['content-type']}` })).toBeNull()
  return { status, body: response.json() }
}

it('does not count a module with named types as keys', async () => {
  const fresh = await startWithFrontends()
  onTestFinished(() => fresh.stop())
  await fresh.admin.modules.deploy('module m; type N = int; export program f(): N { return 1; }')
  await fresh.db.put('only', 1)
  // A node responds before it merges a write. The second write starts only after that merge.
  await fresh.db.put('only', 2)
  expect((await statusOf(fresh.address, true)).held?.entries).toBe(1)
})

describe('the command line', () => {
  it('deploys, lists, shows and removes a module', async () => {
    const first = 'module m; export program f() {}'
    const second = 'module m; export program g() {}'
    const { hash } = JSON.parse((await client(admin, 'deploy - --if-hash none --json', first)).stdout)
    expect((await client(admin, 'deploy -', first)).stdout).toBe(`m is unchanged: ${hash}\n`)
    expect((await client(admin, 'modules')).stdout).toContain(`${hash}  f\n`)
    expect(await client(admin, 'deploy -', second)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('f: the program is removed'),
    })
    expect((await client(admin, 'deploy - --force --if-hash none', second)).status).toBe(1)
    expect((await client(admin, `deploy - --force --if-hash ${hash}`, second)).stdout).toMatch(
      /^m is deployed: \w{64}\n$/,
    )
    expect((await client(admin, 'modules show m')).stdout).toBe(second)
    expect((await client(admin, 'modules remove m')).stderr).toContain('--yes')
    expect((await client(admin, 'modules remove m --yes')).stdout).toBe('m is removed\n')
    expect((await client(admin, 'modules show m')).stderr).toContain('not deployed')
  })

  it.each(['deploy -', 'modules', 'modules show shop', 'modules remove shop --yes'])(
    '%s requires an administrator token',
    async (line) => {
      expect(JSON.parse((await client(caller, `${line} --json`, SHOP)).stdout).code).toBe('not_allowed')
    },
  )

  it('copies modules and tokens, and notices a token that is added during the copy', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'decree-copy-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const copied = JSON.parse((await client(admin, `copy ${node.address} ${directory} --json`)).stdout)
    expect(copied).toMatchObject({ status: 'done' })

    await client(admin, 'token add late')
    const source = openCluster({ servers: [node.address], credentials: credentialsOf({ token: admin }) })
    const target = await openDirectory(directory)
    const comparison = verifyCopy(source, target, copied, () => {})
    expect(await comparison.finally(source.close).finally(target.close)).toEqual({ changed: 1, wrong: null })

    await using db = await openLocal({ directory })
    expect((await db.modules.get('shop'))?.source).toBe(SHOP)
    expect((await db.call('shop.ping')).status).toBe('committed')
  })

  it('lists grants', async () => {
    expect((await client(admin, 'token list')).stdout).toMatch(/till +- +- +shop\.\* +no/)
  })

  it.each([
    ['code=123 label=1.10 extra=123', '["123", "1.10", 123]'],
    ['code=null label=null extra=[1]', '["null", null, [1]]'],
    ['code=@ann label="x"', '["@ann", "x", null]'],
    ['code=123456789012345678901234 --text label=null', '["123456789012345678901234", "null", null]'],
  ])('passes %s according to the signature', async (args, value) => {
    for (const token of [admin, caller]) {
      expect(await client(token, `call shop.echo ${args}`)).toEqual({
        status: 0,
        stdout: `value: ${value}\n`,
        stderr: '',
      })
    }
  })

  it('reports aborts and invalid calls', async () => {
    expect(await client(caller, 'call shop.add n=-1')).toMatchObject({ status: 1, stdout: 'aborted: "negative"\n' })
    expect((await client(caller, 'call shop.add n=x')).stderr).toContain('n must be int')
    expect((await client(admin, 'call shop.forward code=1')).stderr).toContain('code must be string')
    await expect(client(caller, 'call shop.add n=1 n=2')).rejects.toThrow('twice')
  })

  it('calls programs at the prompt', async () => {
    const input = 'call shop.echo code=7 label="a [ b" extra={"a": [1, 2]}\n.call shop.ping;\ncall = 3; return call;\n'
    const { stdout } = await client(caller, '--repl', input)
    expect(stdout).toContain('> value: ["7", "a [ b", {"a": [1, 2]}]\n> committed\n')
    expect(stdout).toContain('value: 3')
  })
})

describe('HTTP', () => {
  it('replays the result for an idempotency key, even after the module is removed', async () => {
    const add = (n: number, key: string) => http(caller, 'POST /v1/call/shop.add', { n }, key)
    const first = await add(5, 'a')
    expect(first).toEqual({
      status: 200,
      body: { status: 'committed', revision: expect.any(Number), reads: {}, value: 5 },
    })
    expect((await add(6, 'a')).status).toBe(422)
    await client(admin, 'modules remove shop --yes')
    expect(await add(5, 'a')).toEqual(first)
    expect(await add(5, 'b')).toMatchObject({ status: 404, body: { code: 'unknown_program' } })
    await client(admin, 'deploy -', SHOP)
    expect((await add(1, 'c')).body.value).toBe(6)
  })

  it('repeats a read whose result was too large to keep, but never a write', async () => {
    const large = 'x'.repeat(100_000)
    const source = (body: string) => `module large;
      export program read(text: string) { return text; }
      export program refuse(text: string) { abort text; }
      export program write(text: string) { ${body} }`
    await client(admin, 'deploy -', source('put "writes" get "writes" + 1; return text;'))
    const repeat = async (name: string) => {
      const headers = { authorization: `Bearer ${admin}`, 'idempotency-key': name }
      const request = { method: 'POST', url: `/v1/call/large.${name}`, headers, payload: { text: large } } as const
      await node.http.inject(request)
      return (await node.http.inject(request)).json()
    }
    expect(await repeat('read')).toMatchObject({ status: 'committed', value: large })
    expect(await repeat('refuse')).toMatchObject({ status: 'aborted', value: large })
    const lost = { status: 'committed', value: null, complete: false }
    expect(await repeat('write')).toMatchObject(lost)
    expect((await http(admin, 'POST /v1/run', { program: 'return get "writes";' })).body.value).toBe(1)
    // A version that only reads must not hide that the request has committed.
    expect(await client(admin, 'deploy - --force', source('abort text;'))).toMatchObject({ status: 0 })
    expect(await repeat('write')).toMatchObject(lost)
    await client(admin, 'modules remove large --yes')
  })

  it.each([
    ['POST /v1/call/shop.ping', undefined, 200],
    ['POST /v1/call/shop.echo', { code: 'a', extra: [{ $bytes: 'AA==' }] }, 200],
    ['POST /v1/call/shop.echo', { code: 1 }, 400],
    ['POST /v1/call/shop.ping', [], 400],
    ['POST /v1/call/shop', {}, 400],
    ['POST /v1/call/=1', {}, 400],
    ['POST /v1/call/other.f', {}, 403],
    ['POST /v1/run', { program: 'module shop; export program ping() { put "sum" 0; }' }, 403],
    ['GET /v1/kv/sum', undefined, 403],
    ['PUT /v1/kv/sum', {}, 403],
    ['GET /v1/kv', undefined, 403],
    ['GET /v1/modules', undefined, 403],
    ['GET /v1/modules/shop', undefined, 403],
  ])('%s with %j and a call-only token gets %i', async (request, body, status) => {
    expect(await http(caller, request, body)).toMatchObject({ status })
  })

  it.each([1, 2 ** 63, -1.5e20, 1e21])('accepts the float %d as JavaScript writes it', async (grams) => {
    expect((await http(caller, 'POST /v1/call/shop.weigh', { grams })).body.value).toEqual({ grams })
  })

  it.each([undefined, 'heavy'])('names a rejected argument in `subject` (idempotency key: %s)', async (key) => {
    const { body } = await http(caller, 'POST /v1/call/shop.weigh', { grams: 'many' }, key)
    expect(body).toMatchObject({ code: 'type_error', subject: 'grams' })
  })

  it.each([
    ['call/shop.add', '{"n": 10000000000000000000}'],
    ['call/shop.add', '{"n": -10000000000000000000}'],
    ['call/shop.add', '{"n": 9223372036854775808}'],
    ['run', '{"program": "return mulDiv($n, 1, 1, \'up\');", "parameters": {"n": 10000000000000000000}}'],
  ])('names the range of ints when %s receives %s', async (path, payload) => {
    const headers = { authorization: `Bearer ${admin}`, 'content-type': 'application/json' }
    const response = await node.http.inject({ method: 'POST', url: `/v1/${path}`, headers, payload })
    expect(response.json().detail).toMatch(/64.bit/)
  })

  it('does not offer the parameters that change the response of a read in the OpenAPI document', async () => {
    const { paths } = (await node.http.inject('/v1/openapi.json')).json()
    expect(JSON.stringify(paths['/v1/kv'].get.parameters)).not.toMatch(/"name":"(raw|key)"/)
    expect(JSON.stringify(paths['/v1/kv/{key}'].get.parameters)).not.toContain('"name":"raw"')
  })

  it('shows the details of an error only to administrators', async () => {
    expect((await http(admin, 'POST /v1/call/shop.crash')).body.detail).toContain('swordfish')
    for (const key of [undefined, 'crash', 'crash']) {
      const { body } = await http(caller, 'POST /v1/call/shop.crash', {}, key)
      expect(body.detail).toMatch(/shop\.crash.*line 8/)
      expect(JSON.stringify(body)).not.toMatch(/swordfish|hidden/)
    }
  })

  it('adds a token for one program', async () => {
    const { secret } = (await http(admin, 'POST /v1/tokens', { name: 'probe', call: ['shop.ping'] })).body
    expect((await http(secret, 'POST /v1/call/shop.ping', {}, 'key')).status).toBe(200)
    expect((await http(secret, 'POST /v1/call/shop.add', { n: 1 })).status).toBe(403)
  })

  it('describes modules to administrators, but omits them from the public OpenAPI document', async () => {
    expect((await http(admin, 'GET /v1/modules')).body.modules).toMatchObject([{ name: 'shop' }])
    expect((await http(admin, 'GET /v1/modules/shop')).body.source).toBe(SHOP)
    expect((await http(admin, 'GET /v1/modules/absent')).status).toBe(404)
    expect((await node.http.inject('/v1/openapi.json')).body).not.toContain('shop')
  })
})

it('token add warns about grants that match no deployed program', async () => {
  expect(await client(admin, 'token add early --call shop.* shop.ping shop.pong shpo.*')).toMatchObject({
    status: 0,
    stderr: 'warning: no deployed program matches shop.pong\nwarning: no deployed program matches shpo.*\n',
  })
  const added = await http(admin, 'POST /v1/tokens', { name: 'web', call: ['shop.pong'] })
  expect(JSON.stringify(added)).toContain('"unmatchedGrants":["shop.pong"]')
})

it.each(['deploy', 'remove'] as const)('a retried %s without an id does not undo a rollback', async (action) => {
  const other = await startWithFrontends()
  onTestFinished(() => other.stop())
  const access = { servers: [other.address], credentials: PLAIN_CREDENTIALS }
  await other.admin.modules.deploy(SHOP)
  const retrying = administerModules(
    async (given) => {
      // Clients up to 0.6.0 send no id.
      const request = { ...given, requestId: undefined }
      if (request.type === action) {
        await sendToLeader(access, request)
        await other.admin.modules.deploy(SHOP)
      }
      return sendToLeader(access, request)
    },
    (_, act) => withCluster(access, undefined, act),
  )
  await expect(retrying[action](action === 'deploy' ? `${SHOP}// faulty` : 'shop')).rejects.toThrow('in the meantime')
  expect((await other.admin.modules.get('shop'))?.source).toBe(SHOP)
})
