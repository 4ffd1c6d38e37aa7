import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { administer } from '../../client/admin.ts'
import { connect } from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { PostgresServer } from '../support/postgres-server.ts'
import { waitFor } from '../support/wait.ts'

const linesOf = (text: string) =>
  text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))

it.each(['a node', 'a gateway'])('%s logs who wrote which keys, and each administrative action', async (kind) => {
  const postgres = kind === 'a gateway' ? await PostgresServer.start() : undefined
  onTestFinished(() => postgres?.stop())
  const [servers = '', http = ''] = await freeAddresses(2)
  const options = ['--log-format', 'json', '--http', http]
  await using cluster = new ProcessCluster([servers], () => ({
    prefix: [],
    options,
    ...(postgres && { store: postgres.url() }),
  }))
  const file = join(cluster.directory, 'audit.jsonl')
  cluster.start(servers, { options: ['--audit-log', file] })
  await waitFor('the server', async () => (await fetch(`http://${http}/v1/count`)).ok)

  const { modules, tokens } = administer(servers)
  await modules.deploy('module m; export program f() {}')
  const { hash, previousHash } = await modules.deploy('module m; export program f() { put "a" 1; put "b" 2; }')
  const { secret: token } = await tokens.add({ name: 'ops', admin: true })
  await using db = await connect({ servers, token })
  const called = await db.call('m.f')
  await db.run('put "aborted" 1; abort 1;')
  await db.run('put "tried" 1;', {}, { dryRun: true })
  const headers = { authorization: `Bearer ${token}`, 'idempotency-key': 'once' }
  for (const path of ['kv/a', 'kv/a', 'tokens/ops'])
    await fetch(`http://${http}/v1/${path}`, { method: 'DELETE', headers })
  await cluster.kill(servers, 'SIGTERM')

  const common = { time: expect.any(String), token: 'ops' }
  expect(linesOf(readFileSync(file, 'utf8'))).toEqual([
    { ...common, revision: called.complete && Number(called.revision), program: 'm.f', stored: true, keys: ['a', 'b'] },
    { ...common, revision: expect.any(Number), program: null, keys: ['a'] },
  ])
  const from = expect.stringContaining('127.')
  expect(linesOf(cluster.output(servers)).filter(({ msg }) => msg.startsWith('administrative'))).toMatchObject([
    { method: 'DeployModule', previousHash: 'none' },
    { method: 'DeployModule', from, module: 'm', hash, previousHash, outcome: 'done' },
    { method: 'AddToken', name: 'ops', rights: { admin: true } },
    { method: 'RevokeToken', token: 'ops', outcome: 'failed', why: expect.stringContaining('last token') },
    { method: 'DELETE', from, path: '/v1/tokens/ops', status: 409 },
  ])
})
