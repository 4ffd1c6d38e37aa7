// The library against the real API of fake nodes. test/cluster/replaced-cluster.test.ts uses real restores.
import { status } from '@grpc/grpc-js'
import { expect, onTestFinished, test, vi } from 'vitest'
import { connect, connectSession } from '../../client/connect.ts'
import { Database } from '../../client/database.ts'
import { SessionPool } from '../../client/frontends/shared/session-pool.ts'
import { COMMITTED, frame, HELLO, openSession, program, startApi } from '../../node/api/testing/fixture.ts'
import { failed } from '../../node/exec/requests.ts'
import { LIMITS } from '../../node/shared/limits.ts'
import type { ServerFrame } from '../../proto/gen/decree/v1/store.ts'
import { PATIENT } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'

const RESTORE = { revision: 20, source: { cluster: 'old', revision: 1 } }
const KNOWN = { revision: 20, cluster: 'new', replaced: ['old'] }
const REPLACED = { code: 'timeout', outcome: 'none', message: expect.stringContaining('a restore has replaced') }

async function start(cluster: string | undefined, latestRestore?: typeof RESTORE) {
  const node = await startApi()
  onTestFinished(node.stop)
  Object.assign(node.handler, { cluster, latestRestore })
  node.handler.respond = ({ kind }) => (kind.type === 'open' ? { type: 'opened', session: 7 } : COMMITTED)
  return node
}

test('a node announces its cluster before its first response and after a change, but only if asked', async () => {
  const { client, handler } = await start('new')
  const asking = openSession(client)
  const raw = openSession(client)
  const frames: ServerFrame[] = []
  asking.call.on('data', (received) => frames.push(received))
  const hellos = [{ ...HELLO, knownRestore: { revision: 0, cluster: '', replaced: [] } }, HELLO]
  for (const number of [1, 2, 3]) {
    if (number === 3) handler.latestRestore = RESTORE
    for (const [index, { call, frames }] of [asking, raw].entries()) {
      call.write(frame([program(number, '')], { hello: number === 1 ? hellos[index] : undefined }))
      await waitFor('the response', () => frames.flat().length === number)
    }
  }
  const described = frames.map(
    ({ responses, cluster, latestRestore }) => responses[0]?.number ?? [cluster, latestRestore],
  )
  expect(described).toEqual([['new', undefined], 1, 2, ['new', RESTORE], 3])
  expect(raw.frames).toHaveLength(3)
})

test('a node that joins a replaced cluster closes the stream before it reads further requests', async () => {
  const { client, handler } = await start(undefined)
  const stream = openSession(client)
  stream.call.write(frame([program(1, '')], { hello: { ...HELLO, knownRestore: KNOWN } }))
  await waitFor('the response', () => stream.frames.length > 0)
  handler.cluster = 'old'
  stream.call.write(frame([program(2, '')]))
  expect(await waitFor('the end', () => stream.end ?? false)).toMatchObject({ code: status.ABORTED })
  expect(handler.asked).toHaveLength(1)
})

test('a node rejects a hello with too many replaced clusters', async () => {
  const stream = openSession((await start('new')).client)
  const knownRestore = { ...KNOWN, replaced: Array(LIMITS.knownRestoreBytesMax).fill('') }
  stream.call.write(frame([], { hello: { ...HELLO, knownRestore } }))
  expect(await waitFor('the end', () => stream.end ?? false)).toMatchObject({ code: status.INVALID_ARGUMENT })
})

test('an idle connection learns of a restore', async () => {
  const { address, handler } = await start('new')
  const session = await connectSession({ ...PATIENT, servers: address })
  onTestFinished(() => session.close())
  await session.execute({ text: '', parameters: [] }, false, PATIENT)
  handler.latestRestore = RESTORE
  await waitFor('the announcement', () => session.routes.clusters.restore.revision > 0)
  expect(session.routes.clusters.restore).toEqual(KNOWN)
})

test('a connection closes its stream to a frozen cluster when it meets the restored one', async () => {
  const old = await start('old')
  const restored = await start('new', RESTORE)
  await using db = new Database(await connectSession({ ...PATIENT, servers: [old.address, restored.address] }))
  await db.run('put "a" 1;', {}, PATIENT)
  const { respond } = old.handler
  old.handler.respond = null
  await db.run('return 1;', {}, PATIENT)
  old.handler.respond = respond
  old.handler.asked.length = 0
  restored.handler.stopping = true
  await expect(db.run('return 2;', {}, { timeoutMs: 500 })).rejects.toMatchObject({ code: 'timeout' })
  expect(old.handler.asked).toEqual([])
})

test('a connection remembers a restore when its token changes', async () => {
  const restored = await start('new', RESTORE)
  const old = await start('old')
  const token = vi.fn(() => 'second').mockReturnValueOnce('first')
  await using db = await connect({ ...PATIENT, servers: [restored.address, old.address], token })
  await db.run('return 1;', {}, PATIENT)
  // No node tells the second session of the restore.
  Object.assign(restored.handler, { cluster: undefined, latestRestore: undefined })
  restored.handler.respond = () => (token.mock.calls.length > 1 ? COMMITTED : failed('not_allowed', 'expired'))
  await db.run('return 2;', {}, PATIENT)
  expect(token).toHaveBeenCalledTimes(2)
  restored.stop()
  const write = () => db.run('put "a" 1;', {}, { timeoutMs: 300 }).catch((error) => error)
  await expect.poll(write, { timeout: 20_000 }).toMatchObject(REPLACED)
  expect(old.handler.asked).toEqual([])
})

test("the sessions of a frontend's pool share what they know of restores", async () => {
  const { address, handler } = await start('new', RESTORE)
  const pool = new SessionPool({ servers: [address], tls: null, connectionsMax: 100 })
  onTestFinished(() => pool.close())
  await pool.with('first', ({ session }) => session.execute({ text: '', parameters: [] }, false, PATIENT))
  handler.latestRestore = undefined
  expect(await pool.with('second', async ({ session }) => session.routes.clusters.restore)).toEqual(KNOWN)
})
