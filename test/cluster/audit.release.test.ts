import { appendFileSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { expect, it, onTestFinished } from 'vitest'
import { administer } from '../../client/admin.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { runCommand } from '../support/commands.ts'
import { connect } from '../support/patience.ts'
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
  const [servers = '', http = '', metrics = ''] = await freeAddresses(3)
  const options = ['--log-format', 'json', '--http', http, '--metrics', metrics]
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
    { time: common.time, audit: 'started' },
    {
      ...common,
      revision: called.complete && Number(called.revision),
      program: 'm.f',
      stored: true,
      keys: ['a', 'b'],
      sequence: 1,
    },
    { ...common, revision: expect.any(Number), program: null, keys: ['a'], deleted: ['a'], sequence: 2 },
    { time: common.time, audit: 'stopped', writes: 2 },
  ])
  const from = expect.stringContaining('127.')
  expect(linesOf(cluster.output(servers)).filter(({ msg }) => msg.startsWith('administrative'))).toMatchObject([
    { method: 'DeployModule', previousHash: 'none' },
    { method: 'DeployModule', from, module: 'm', hash, previousHash, outcome: 'done' },
    { method: 'AddToken', name: 'ops', rights: { admin: true } },
    { method: 'RevokeToken', token: 'ops', outcome: 'failed', why: expect.stringContaining('last token') },
    { method: 'DELETE', from, path: '/v1/tokens/ops', status: 409 },
  ])

  // A crash is still reported after a later, normal restart.
  for (const [signal, isReported] of [
    ['SIGKILL', false],
    ['SIGTERM', true],
    ['SIGTERM', true],
  ] as const) {
    cluster.start(servers, { options: ['--audit-log', file] })
    await waitFor(
      'the server',
      async () => (await fetch(`http://${http}/v1/count`, { headers: { authorization: headers.authorization } })).ok,
    )
    const { findings } = await administer({ servers, token }).doctor()
    expect(findings.some(({ code }) => code === 'audit-incomplete')).toBe(isReported)
    const exported = await (await fetch(`http://${metrics}/metrics`)).text()
    const lostSeconds = Number(/^decree_audit_lost_timestamp_seconds (.*)/m.exec(exported)?.[1])
    expect(Math.abs(Date.now() / 1_000 - lostSeconds) < 3_600).toBe(isReported)
    await cluster.kill(servers, signal)
    if (signal === 'SIGKILL') appendFileSync(file, '{"time":"20')
  }
  expect(linesOf(readFileSync(file, 'utf8')).filter(({ lost }) => lost === null)).toHaveLength(1)
})

async function oneNode() {
  const [servers = ''] = await freeAddresses(1)
  const cluster = new ProcessCluster([servers], () => ({ prefix: [], options: ['--log-format', 'json'] }))
  onTestFinished(() => cluster.stop())
  const start = async (path: string) => {
    cluster.start(servers, { options: ['--audit-log', path] })
    await waitFor('the leader', () => cluster.output(servers).includes('leading'))
    return connect(servers)
  }
  return { servers, cluster, start }
}

it.each(['audit.jsonl', 'logs/audit.jsonl'])(
  'a new node logs to %s in its data directory, and survives rotation',
  async (name) => {
    const { servers, cluster, start } = await oneNode()
    const file = join(cluster.dataDirectory(servers), name)
    if (name === 'audit.jsonl') {
      mkdirSync(cluster.dataDirectory(servers), { recursive: true })
      writeFileSync(`${file}.2.gz`, '')
    }
    await using db = await start(file)
    renameSync(file, `${file}.1`)
    cluster.signal(servers, 'SIGHUP')
    await db.put('k', 1)
    expect(await cluster.kill(servers, 'SIGTERM')).toBe(0)
    expect(readFileSync(file, 'utf8')).toContain('"keys":["k"]')
  },
)

it("the manual's logrotate file loses no lines of a busy node", async () => {
  const { servers, cluster, start } = await oneNode()
  const [file = '', rules = '', state = ''] = ['audit.jsonl', 'rules', 'state'].map((name) =>
    join(cluster.directory, name),
  )
  const shipped = readFileSync(new URL('../../docs/operating/decree.logrotate', import.meta.url), 'utf8')
  const user = `su ${process.getuid?.()} ${process.getgid?.()}`
  const local = shipped.replace('/var/log/decree/audit.jsonl', file).replace('su decree decree', user)
  writeFileSync(rules, local, { mode: 0o644 })
  await using db = await start(file)
  let writes = 0
  let isWriting = true
  const writing = (async () => {
    while (isWriting) await db.put('k', ++writes)
  })()
  const awaitWrite = () => waitFor('a logged write', () => readFileSync(file, 'utf8').includes('"sequence"'))
  try {
    for (let rotation = 0; rotation < 3; rotation += 1) {
      await awaitWrite()
      expect(await runCommand(['logrotate', '--force', '--state', state, rules])).toMatchObject({
        status: 0,
        stderr: '',
      })
    }
    await awaitWrite()
  } finally {
    isWriting = false
    await writing
  }
  await cluster.kill(servers, 'SIGTERM')
  const compressed = [3, 2].map((n) => gunzipSync(readFileSync(`${file}.${n}.gz`)))
  const lines = linesOf([...compressed, readFileSync(`${file}.1`), readFileSync(file)].join(''))
  const sequences = Array.from({ length: writes }, (_, n) => n + 1)
  expect(lines.map(({ audit, sequence }) => audit ?? sequence)).toEqual(['started', ...sequences, 'stopped'])
})

it('a burst reaches standard output intact when that is a socket', async () => {
  const { servers, cluster, start } = await oneNode()
  await using db = await start('/dev/stdout')
  await db.load(Array.from({ length: 5_000 }, (_, n) => [String(n).padEnd(200, 'k'), n] as const))
  await cluster.kill(servers, 'SIGTERM')
  await waitFor('the last line', () => cluster.output(servers).includes('"writes":'))
  expect(linesOf(cluster.output(servers)).flatMap(({ keys = [] }) => keys)).toHaveLength(5_000)
})

it('a gateway logs an unknown outcome if it is disconnected during the commit', async () => {
  await using postgres = await PostgresServer.start()
  const [servers = ''] = await freeAddresses(1)
  await using cluster = new ProcessCluster([servers], () => ({ prefix: [], options: [], store: postgres.url() }))
  const file = join(cluster.directory, 'audit.jsonl')
  cluster.start(servers, { options: ['--audit-log', file] })
  await waitFor('the gateway', () => readFileSync(file, 'utf8').includes('started'))
  postgres.query(`CREATE SEQUENCE public.commits;
    CREATE FUNCTION disconnect() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      IF nextval('public.commits') = 1 THEN PERFORM pg_terminate_backend(pg_backend_pid()); END IF; RETURN NULL; END $$;
    CREATE CONSTRAINT TRIGGER once AFTER INSERT ON decree.entries INITIALLY DEFERRED
      FOR EACH ROW EXECUTE FUNCTION disconnect()`)
  await using db = await connect(servers)
  await db.put('k', 1)
  await cluster.kill(servers, 'SIGTERM')
  const writes = linesOf(readFileSync(file, 'utf8')).filter(({ keys }) => keys)
  expect(writes.map(({ outcome }) => outcome)).toEqual(['unknown', undefined])
})
