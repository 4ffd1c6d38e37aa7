import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { FakeDns, randomHosts } from '../../proto/testing/names.ts'
import { connectSession } from '../connect.ts'
import { Database } from '../database.ts'
import { closeAll, join, serve } from '../testing/connections.ts'
import { defaultBehaviour } from '../testing/fake-server.ts'

/** How long a client may take to connect once the server is listening and its host name resolves. */
const FOUND_MS_MAX = 5_000

let names: FakeDns
let forget: () => void

beforeEach(() => {
  names = new FakeDns()
  forget = names.install()
})

afterEach(async () => {
  await closeAll()
  forget()
  names.close()
})

test('a client finds a server whose host name fails to resolve at first', async () => {
  const server = await serve()
  const [host = '', port = ''] = server.address.split(':')
  const notes: string[] = []
  const connected = connectSession({ servers: `late:${port}`, timeoutMs: 20_000 }, (note) => notes.push(note))
  await vi.waitFor(() => expect(notes).toContainEqual(expect.stringMatching(/unknown host/)))
  names.set('late', host)
  const knownAtMs = performance.now()
  const db = new Database(await connected)
  expect(performance.now() - knownAtMs).toBeLessThan(FOUND_MS_MAX)
  await db.close()
})

test.each([
  ['refuses connections', false],
  ['accepts connections but never responds', true],
])('a client finds a server at its new address if the old address %s', async (_, isTaken) => {
  const [host = '', newHost = ''] = randomHosts(2)
  names.set('moving', host)
  const before = await serve(defaultBehaviour, `${host}:0`)
  const port = before.address.split(':')[1]
  const db = await join(`moving:${port}`)
  await db.put('a', 1)
  before.stop()
  const call = db.put('a', 2, { timeoutMs: 20_000 })
  if (isTaken) {
    const silent = createServer().listen(Number(port), host)
    const [connection] = (await once(silent, 'connection')) as [Socket]
    silent.close()
    connection.on('error', () => undefined)
  }
  await serve(defaultBehaviour, `${newHost}:${port}`)
  names.set('moving', newHost)
  const knownAtMs = performance.now()
  await call
  expect(performance.now() - knownAtMs).toBeLessThan(FOUND_MS_MAX)
})
