import { statSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { credentials, status } from '@grpc/grpc-js'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Database, DecreeError, WatchBatch } from '../../client/index.ts'
import { encodeValue } from '../../node/codec/testing/wire-value.ts'
import { Request as LattiStoreRequest } from '../../proto/gen/client.ts'
import { ForwardFrame } from '../../proto/gen/decree/v1/peer.ts'
import {
  AdminClient,
  ClientFrame,
  ExecuteRequest,
  Response,
  StatusRequest,
  StatusResponse,
  type TokensResponse,
  WatchRequest,
} from '../../proto/gen/decree/v1/store.ts'
import { hashOfSecret, newSecret } from '../../proto/util/secret.ts'
import { allMethods, bearerMetadata, callAny, type GrpcOutcome } from '../support/any-call.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { CLIENT, run } from '../support/commands.ts'
import { Load } from '../support/load.ts'
import { connect } from '../support/patience.ts'
import { rounds } from '../support/rounds.ts'
import { waitFor } from '../support/wait.ts'

const program = (text: string) => ({ text, parameters: [] })

/** The requests used to probe each gRPC method. Where a request can name keys, it tries to read `secret/key`. */
const PROBES: Readonly<Record<string, readonly Uint8Array[]>> = {
  '/client.KV/execute': [LattiStoreRequest.encode({ id: 1n, timeout: 0n, body: 'get "secret/key";' }).finish()],
  '/decree.v1.Admin/AddToken': [new Uint8Array()],
  '/decree.v1.Admin/AddTokenWithGrants': [new Uint8Array()],
  '/decree.v1.Admin/Backup': [new Uint8Array()],
  '/decree.v1.Admin/ChangeMembers': [new Uint8Array()],
  '/decree.v1.Admin/DeployModule': [new Uint8Array()],
  '/decree.v1.Admin/GetModule': [new Uint8Array()],
  '/decree.v1.Admin/HandOff': [new Uint8Array()],
  '/decree.v1.Admin/ListModules': [new Uint8Array()],
  '/decree.v1.Admin/ManageIndexes': [new Uint8Array()],
  '/decree.v1.Admin/Compact': [new Uint8Array()],
  '/decree.v1.Admin/ListTokens': [new Uint8Array()],
  '/decree.v1.Admin/RemoveModule': [new Uint8Array()],
  '/decree.v1.Admin/Restore': [new Uint8Array()],
  '/decree.v1.Admin/RevokeToken': [new Uint8Array()],
  '/decree.v1.Admin/SetTokenValidity': [new Uint8Array()],
  '/decree.v1.Admin/UpdateToken': [new Uint8Array()],
  '/decree.v1.Near/Report': [new Uint8Array()],
  '/decree.v1.Store/Execute': [
    ExecuteRequest.encode({ program: program('get "secret/key";'), timeoutMs: 0, requestId: '' }).finish(),
  ],
  '/decree.v1.Store/Session': [
    ClientFrame.encode({
      hello: { protocolVersion: 1 },
      session: 0,
      acked: 0,
      requests: [{ number: 1, timeoutMs: 0, kind: { $case: 'program', value: program('get "secret/key";') } }],
    }).finish(),
  ],
  '/decree.v1.Store/Status': [StatusRequest.encode({ hash: true, load: true }).finish()],
  '/decree.v1.Store/Watch': [
    WatchRequest.encode({ begin: [{ id: 1, prefix: 'secret/', after: 0 }], end: [] }).finish(),
  ],
  '/grpc.health.v1.Health/Check': [new Uint8Array()],
  '/grpc.health.v1.Health/List': [new Uint8Array()],
  '/grpc.health.v1.Health/Watch': [new Uint8Array()],
  '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo': [new Uint8Array()],
  '/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo': [new Uint8Array()],
}
const METHODS = Object.keys(PROBES)

let cluster: ProcessCluster
let admin = ''
/** Connections and watches opened before the first token was added. */
let early: Readonly<Record<'nobody' | 'app', Database>>
let earlyWatches: Readonly<Record<'nobody' | 'secret' | 'own', AsyncIterator<WatchBatch>>>
const app = newSecret()
const revoked = newSecret()

const leader = (): Promise<string> =>
  waitFor('the leader', async () => {
    for (const address of cluster.addresses) {
      const { code, received } = await callAny(address, '/decree.v1.Store/Status', [new Uint8Array()], admin)
      if (code === status.OK && StatusResponse.decode(received).role === 'leader') return address
    }
    return undefined
  })

type Change = (client: AdminClient, done: (error: Error | null, response: TokensResponse) => void) => unknown

/** Asks the leader to add or revoke a token, and retries after temporary failures. */
async function change(act: Change): Promise<TokensResponse> {
  return waitFor('the token change', async () => {
    const client = new AdminClient(await leader(), credentials.createInsecure())
    const response = await new Promise<TokensResponse>((resolve, reject) => {
      act(client, (error, answer) => (error === null ? resolve(answer) : reject(error)))
    }).finally(() => client.close())
    return response.temporary ? undefined : response
  })
}

const add = (name: string, secret: string, read: string[], write: string[] = [], isAdmin = false) =>
  change((client, done) => {
    const token = { name, read, write, call: [], admin: isAdmin, expiresMs: 0, createdMs: 0 }
    client.addToken({ token, hash: hashOfSecret(secret) }, bearerMetadata(admin), done)
  })

const revoke = (name: string) => change((client, done) => client.revokeToken({ name }, bearerMetadata(admin), done))

async function execute(address: string, text: string, secret: string): Promise<Response> {
  const request = ExecuteRequest.encode({ program: program(text), timeoutMs: 0, requestId: '' }).finish()
  return Response.decode((await callAny(address, '/decree.v1.Store/Execute', [request], secret, 10_000)).received)
}

/** Starts a watch and waits until it has delivered the existing entry under the prefix. */
async function watchFrom(db: Database, prefix: string): Promise<AsyncIterator<WatchBatch>> {
  const batches = db.watch(prefix, { after: 0 })[Symbol.asyncIterator]()
  // Skip empty batches. The first batch is empty if the node has not yet applied the write that created the entry.
  for (;;) {
    const { value } = await batches.next()
    expect(value).toBeDefined()
    if (value.changes.length > 0) return batches
  }
}

beforeAll(async () => {
  cluster = await ProcessCluster.start(3, ['--leader', 'nearest'])
  const at = cluster.addresses[0] ?? ''
  const servers = ['--server-ip', at]
  await run(CLIENT, [...servers, '-e', 'put "secret/key" "classified"; put "app/key" "open";'])
  expect(await run(CLIENT, [...servers, 'token', 'list'])).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('There are no tokens'),
  })
  expect(await run(CLIENT, [...servers, 'token', 'add', 'ops', '--admin', '--expires', 'soon'])).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('--expires takes a time such as'),
  })
  early = {
    nobody: await connect({ servers: cluster.addresses }),
    app: await connect({ servers: cluster.addresses, token: app }),
  }
  earlyWatches = {
    nobody: await watchFrom(early.nobody, 'app/'),
    secret: await watchFrom(early.app, 'secret/'),
    own: await watchFrom(early.app, 'app/'),
  }
  const added = await run(CLIENT, [...servers, 'token', 'add', 'ops', '--admin'])
  expect(added).toMatchObject({ status: 0, stdout: expect.stringMatching(/^decree_[\w-]{43}\n$/) })
  admin = added.stdout.trim()
  expect(await add('app', app, ['app/'], ['app/'])).toMatchObject({ why: '' })
  expect(await add('revoked', revoked, [''])).toMatchObject({ why: '' })
  expect(await revoke('revoked')).toMatchObject({ why: '' })
})

afterAll(async () => {
  await Promise.all(Object.values(early ?? {}).map((db) => db.close()))
  await cluster?.stop()
})

/** Calls every node, because each node authorizes calls independently. */
async function callAll(path: string, secret: string, openMs?: number): Promise<readonly GrpcOutcome[]> {
  return Promise.all(cluster.addresses.map((address) => callAny(address, path, PROBES[path] ?? [], secret, openMs)))
}

describe('a cluster with access tokens', () => {
  it('applies access control to connections and watches opened before the first token was added', async () => {
    const { nobody, secret, own } = earlyWatches
    for (const refused of [nobody, secret]) await expect(refused.next()).rejects.toMatchObject({ code: 'not_allowed' })
    await expect(early.nobody.put('app/early', 1)).rejects.toMatchObject({ code: 'not_allowed', outcome: 'none' })
    await early.app.put('app/early', 1)
    expect(await own.next()).toMatchObject({ value: { changes: [{ key: 'app/early' }] } })
  })

  it('restricts open calls when their token is replaced by one with fewer permissions', async () => {
    const secret = newSecret()
    await add('wide', secret, [''], [''])
    const db = await connect({ servers: cluster.addresses, token: secret })
    await db.put('app/wide', 1)
    const other = await watchFrom(db, 'secret/')
    const own = await watchFrom(db, 'app/wide')
    await add('narrow', secret, ['app/'])
    await expect(other.next()).rejects.toMatchObject({ code: 'not_allowed' })
    // When a token's permissions change, the server closes the streams that use the token. This can interrupt the put
    // and leave its outcome unknown, so retry until we get a definite rejection.
    const refusal = await waitFor('a definite rejection', async () => {
      const error = await db.put('app/wide', 2).catch((thrown: unknown) => thrown as DecreeError)
      return 'code' in error && error.code !== 'session_expired' && error
    })
    expect(refusal).toMatchObject({ code: 'not_allowed', outcome: 'none' })
    expect(await db.get('app/wide')).toBe(1)
    await early.app.put('app/wide', 3)
    expect(await own.next()).toMatchObject({ value: { changes: [{ value: 3 }] } })
    await db.close()
  })

  it('exposes only the methods that these tests cover', async () => {
    expect(await allMethods(cluster.addresses[0] ?? '', admin)).toEqual(METHODS.toSorted())
  })

  it.each(METHODS)('rejects %s with a missing, invalid or revoked token', async (path) => {
    for (const secret of ['', 'no token', revoked]) {
      const codes = await waitFor('all nodes to be in contact with a leader', async () => {
        const all = await callAll(path, secret, 20_000)
        for (const { received } of all) expect(received).toHaveLength(0)
        const found = all.map(({ code }) => code)
        return found.includes(status.UNAVAILABLE) ? undefined : found
      })
      expect(new Set(codes)).toEqual(new Set([status.UNAUTHENTICATED]))
    }
  })

  it.each(METHODS)('leaks no data through %s to a token for other keys', async (path) => {
    const isAdministrative = path.startsWith('/decree.v1.Admin/')
    for (const { code, received } of await callAll(path, app, isAdministrative ? 20_000 : undefined)) {
      expect(received.toString('latin1')).not.toContain('classified')
      if (isAdministrative) expect(code).toBe(status.PERMISSION_DENIED)
      else expect([status.OK, status.DEADLINE_EXCEEDED, status.INVALID_ARGUMENT]).toContain(code)
    }
  })

  it("serves a token holder only within the token's permissions", async () => {
    const at = await leader()
    expect(await execute(at, 'x = get "app/key"; put "app/more" x; return x;', app)).toMatchObject({
      kind: { $case: 'committed', value: { value: encodeValue('open') } },
    })
    expect(await execute(at, 'get "secret/key";', app)).toMatchObject({
      kind: {
        $case: 'failed',
        value: { code: 'not_allowed', unknown: false, message: expect.stringContaining('may not read "secret/key"') },
      },
    })
  })

  it('rejects forwarded requests that lack an authorized token', async () => {
    const request = {
      number: 1,
      timeoutMs: 0,
      kind: { $case: 'program', value: program('get "secret/key";') },
    } as const
    const frame = (token: string) =>
      ForwardFrame.encode({
        protocolVersion: 1,
        requests: [{ id: 1, session: 'x1', acked: 0, lane: 0, token, request, node: '', promised: undefined }],
      }).finish()
    for (const secret of ['', app, revoked]) {
      const { received } = await callAny(await leader(), '/decree.v1.Forward/Pass', [frame(secret)], '', 20_000)
      expect(received.toString('latin1')).toContain('not_allowed')
      expect(received.toString('latin1')).not.toContain('classified')
    }
    const { received } = await callAny(await leader(), '/decree.v1.Forward/Pass', [frame(admin)], '', 20_000)
    expect(received.toString('latin1')).toContain('classified')
  })

  it('keeps serving valid tokens while other tokens are added and revoked', async () => {
    const secret = newSecret()
    await add('load', secret, ['caller'], ['caller'])
    const db = await connect({ servers: cluster.addresses, token: secret })
    const load = new Load(db)
    for (let n = 1; n <= rounds(10, 2); n += 1) {
      await add(`other-${n}`, newSecret(), ['app/'])
      await load.progress(50)
      await revoke(`other-${n}`)
    }
    await load.verify()
    await db.close()
  })

  it('accepts the admin token in a data directory, so that lost tokens can be replaced', async () => {
    const [address = ''] = cluster.addresses
    const file = join(cluster.dataDirectory(address), 'admin-token')
    expect(statSync(file).mode & 0o777).toBe(0o600)
    const fresh = newSecret()
    const local = (await readFile(file, 'utf8')).trim()
    const { why, tokens } = await change((client, done) => {
      const token = { name: 'new', read: [], write: [], call: [], admin: true, expiresMs: 0, createdMs: 0 }
      client.addToken({ token, hash: hashOfSecret(fresh) }, bearerMetadata(local), done)
    })
    expect(why).toBe('')
    expect(tokens.map(({ name }) => name)).toContain('new')
    expect(await execute(await leader(), 'get "secret/key";', fresh)).toMatchObject({
      kind: { $case: 'committed' },
    })
  })

  it('logs administrative requests with token names, but without secrets', async () => {
    const logs = cluster.addresses.map((address) => cluster.output(address)).join('')
    expect(logs).toMatch(/administrative request.*ops.*RevokeToken/)
    expect(logs).toMatch(/administrative request.*data directory of.*AddToken/)
    for (const secret of [admin, app, revoked]) expect(logs).not.toContain(secret)
  })
})
