import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { startServer } from '../../client/server.ts'
import { differentStatements } from '../../lang/testing/large.ts'
import { freeAddress } from '../../proto/testing/addresses.ts'
import { hostOf } from '../../proto/transport/address.ts'
import { TestAuthority } from '../support/certificates.ts'
import { runCommand } from '../support/commands.ts'
import { installProject } from './project.ts'

// The packages `bun` and `deno` would need their install scripts to select these executables.
const BUN = `@oven/bun-${process.platform}-${process.arch.replace('arm64', 'aarch64')}`
const DENO = `@deno/${process.platform}-${process.arch}${process.platform === 'linux' ? '-glibc' : ''}`

const APPLICATION = `
import assert from 'node:assert/strict'
import { connect, liveResponse } from 'decree'
import { openLocal } from 'decree/local'

const { servers, tls, otherCa, directory } = JSON.parse(process.argv[2])
const patient = { timeoutMs: 60000, callTimeoutMs: 60000, noteWarnings: false }

/** Serves a response with the runtime's own HTTP server. */
function serve(respond) {
  const options = { hostname: '127.0.0.1', port: 0, onListen() {} }
  const server = globalThis.Bun?.serve({ ...options, fetch: respond }) ?? Deno.serve(options, respond)
  return { url: 'http://127.0.0.1:' + (server.addr ?? server).port, stop: () => (server.shutdown ?? server.stop).call(server) }
}

async function exercise(db) {
  await db.load(Array.from({ length: 2500 }, (_, n) => ['item/' + n, 'x'.repeat(500)]))
  assert.equal((await Array.fromAsync(db.scan('item/'))).length, 2500)
  await db.run(${JSON.stringify(differentStatements(80))})
  await assert.rejects(db.run('return 1 / $n;', { n: 0 }), { code: 'division_by_zero' })

  const lock = await db.lock('job')
  assert.equal(await db.tryLock('job'), null)
  await lock.release()
  await (await db.tryLock('job')).release()

  const after = await db.revision()
  await db.put('total', 1)
  for await (const { changes } of db.watch('total', { after })) if (changes.length > 0) break

  const stop = new AbortController()
  const server = serve(() => liveResponse((options) => db.live('return get "total";', {}, options), { signal: stop.signal }))
  let events = ''
  for await (const text of (await fetch(server.url)).body.pipeThrough(new TextDecoderStream())) {
    events += text
    if (events.includes('"value":2')) stop.abort()
    else if (events.includes('"value":1')) await db.put('total', 2)
  }
  assert.match(events, /"value":1.*"value":2/s)
  await server.stop()
  await db.close()
}

await exercise(await connect({ servers, tls, ...patient }))
await assert.rejects(connect({ servers, tls: { ...tls, ca: otherCa }, timeoutMs: 2000 }), /certificate/)
await exercise(await openLocal({ directory, ...patient }))
const reopened = await openLocal({ directory, ...patient })
console.log('total: ' + await reopened.get('total'))
await reopened.close()`

const directory = mkdtempSync(join(tmpdir(), 'decree-runtimes-'))
const project = join(directory, 'project')

beforeAll(async () => {
  await installProject(project, [`${BUN}@1.5.0`, `${DENO}@2.9.6`])
  writeFileSync(join(project, 'application.mjs'), APPLICATION)
})

afterAll(() => rmSync(directory, { recursive: true, force: true }))

test.each([
  ['Bun', `${BUN}/bin/bun`, '--no-install'],
  ['Deno', `${DENO}/deno`, '--allow-all'],
])('the library works in %s, over TLS and with an embedded store', async (name, executable, flag) => {
  const servers = await freeAddress()
  const authority = await TestAuthority.create(directory, 'ca')
  const { ca, cert, key } = await authority.certify('node', { type: 'node', hosts: [hostOf(servers)] })
  const settings = { myIp: servers, nodeIps: servers, tlsCa: ca, tlsCert: cert, tlsKey: key }
  await using _server = await startServer({ ...settings, memory: true, logLevel: 'silent' })
  const input = JSON.stringify({
    servers,
    tls: await authority.certify('client', { type: 'client', name: 'ann' }),
    otherCa: (await TestAuthority.create(directory, 'other')).ca,
    directory: join(directory, name),
  })
  const command = [join(project, 'node_modules', executable), 'run', flag, 'application.mjs', input]
  const env = { HOME: directory, DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1', NO_COLOR: '1' }
  const result = await runCommand(command, { cwd: project, env, msMax: 120_000 })
  expect(result).toMatchObject({ status: 0, stdout: 'total: 2\n', stderr: '' })
})
