import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, describe, expect, test } from 'vitest'
import { createMemoryDisk } from '../node/store/index.ts'
import { freeAddresses } from '../proto/testing/addresses.ts'
import { waitFor } from '../test/support/wait.ts'
import { connect } from './connect.ts'
import type { Database } from './database.ts'
import { createMemoryNetwork, createStorage, type OpenBackend, type Storage, StoreError } from './extend.ts'
import { type Log, type Server, type ServerOptions, startServer } from './server.ts'
import { runClient } from './testing/run-client.ts'

const SILENT: Log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }

const open: { close(): unknown }[] = []

afterEach(async () => {
  for (const resource of open.splice(0).reverse()) await resource.close()
})

function temporaryDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'decree-server-'))
  open.push({ close: () => rmSync(directory, { recursive: true }) })
  return directory
}

async function start(options: ServerOptions): Promise<Server> {
  const server = await startServer({ log: SILENT, ...options })
  open.push({ close: () => server.stop() })
  return server
}

/**
 * Creates a fake storage backend. By default, it starts empty and discards all writes. `backend` overrides these
 * defaults.
 */
function storageOf(backend: Partial<OpenBackend>): Storage {
  const open = async () => ({ pairs: [], write: async () => undefined, close: async () => undefined, ...backend })
  return createStorage({ name: 'the bucket', open })
}

async function client(...servers: readonly string[]): Promise<Database> {
  const db = await connect({ servers, timeoutMs: 20_000 })
  open.push(db)
  return db
}

describe('a server started from code', () => {
  test('serves clients and keeps its data across a restart', async () => {
    const [address = ''] = await freeAddresses(1)
    const dataDir = temporaryDirectory()
    const options = { myIp: address, nodeIps: address, dataDir }
    const server = await start(options)
    expect(server.address).toBe(address)
    expect(server.id).toMatch(/^[0-9a-f]{16}$/)
    await (await client(address)).put('k', 'v')
    await server.stop()
    await server.stop()
    expect(await server.ended).toEqual({ reason: 'stopped', message: '' })

    const again = await start(options)
    expect(again.id).toBe(server.id)
    expect(await (await client(address)).get('k')).toBe('v')
  })

  test('keeps its data in custom storage across restarts', async () => {
    const [address = ''] = await freeAddresses(1)
    const storage = createMemoryDisk()
    for (const round of [0, 1, 2]) {
      const server = await start({ myIp: address, nodeIps: [address], storage })
      const db = await client(address)
      expect(await db.change('n', (n) => Number(n ?? 0) + 1)).toBe(round + 1)
      await db.close()
      await server.stop()
    }
  })

  test('reaches its peers over a custom network, and shuts down when it is removed', async () => {
    const addresses = await freeAddresses(3)
    const network = createMemoryNetwork()
    const starting = addresses.map((myIp) => start({ myIp, nodeIps: addresses, memory: true, network }))
    const servers = await Promise.all(starting)
    const db = await client(...addresses)
    await db.put('k', 'v')
    const [first] = servers
    if (first === undefined) throw new Error('there is no server')
    const said = await runClient(['--server-ip', ...addresses, 'member', 'remove', first.address, '--yes'])
    expect(said).toMatchObject({ status: 0 })
    expect(await first.ended).toMatchObject({
      reason: 'removed',
      message: expect.stringMatching(/^this node was removed .* start it with join\.$/),
    })
    expect(await db.get('k')).toBe('v')
    // Check that the removed server has released its port.
    const other = createServer().listen(Number(first.address.split(':')[1]), first.address.split(':')[0])
    await once(other, 'listening')
    other.close()
  })

  test.each<[what: string, options: object, message: string | RegExp]>([
    ['a value that resembles a flag or a variable', { rotate: 'a --join;DECREE_X' }, /not "a --join;DECREE_X"/],
    ['a missing address', { nodeIps: '127.0.0.1' }, 'myIp is missing.'],
    ['a misspelled option', { myIp: '127.0.0.1', nodeIp: [] }, 'nodeIp is not a server option; did you mean nodeIps?'],
    ['an invalid value', { rotate: 'soon' }, /^rotate: use a time from 10ms to 3600s, .*, not "soon"\.$/],
    ['a node list without this node', { nodeIps: ['127.0.0.2'] }, /^nodeIps must contain this node's own address/],
    ['incomplete TLS options', { tlsCert: 'a', tlsCa: 'b' }, 'TLS needs tlsCa, tlsCert and tlsKey; tlsKey is missing.'],
    [
      'conflicting storage options',
      { storage: createMemoryDisk(), memory: true },
      'storage and memory cannot be used together',
    ],
    ['a null data directory', { dataDir: null }, 'dataDir must be a string, not null.'],
    ['a string for a boolean option', { memory: 'yes' }, 'memory must be a boolean, not a string.'],
    ['a function as storage', { storage: () => createMemoryDisk() }, 'storage must be an object, not a function'],
    ['an invalid network', { network: {} }, 'network has no method connect'],
    ['an incomplete logger', { log: { info: () => {}, error: () => {} } }, 'log has no method debug, warn'],
    ['a conflicting metrics address', { metrics: '127.0.0.1:50051' }, /^metrics: the node itself listens on/],
  ])('rejects %s with a message that names the option', async (_, options, message) => {
    const base = 'myIp' in options || 'nodeIps' in options ? {} : { myIp: '127.0.0.1', nodeIps: '127.0.0.1' }
    const own = 'nodeIps' in options && !/missing/.test(String(message)) ? { myIp: '127.0.0.1' } : {}
    const all = { log: SILENT, ...base, ...own, ...options } as unknown as ServerOptions
    await expect(startServer(all)).rejects.toMatchObject({
      code: 'invalid_argument',
      message: typeof message === 'string' ? message : expect.stringMatching(message),
    })
  })

  test('releases its data directory if it cannot listen', async () => {
    const [address = ''] = await freeAddresses(1)
    const [host = '', port] = address.split(':')
    const other = createServer().listen(Number(port), host)
    await once(other, 'listening')
    const options = { myIp: address, nodeIps: address, dataDir: temporaryDirectory() }
    const what = `another process is using ${address}; stop it, or choose another address or port with myIp or listen.`
    await expect(start(options)).rejects.toMatchObject({ code: 'invalid_argument', message: what })
    other.close()
    await once(other, 'close')
    await start(options)
  })

  test('shuts down and reports the cause if its storage fails', async () => {
    const [address = ''] = await freeAddresses(1)
    const disk = createMemoryDisk()
    let fail: (failure: unknown) => void = () => undefined
    const storage = {
      open: (failed: (failure: unknown) => void) => {
        fail = failed
        return disk.open(failed)
      },
    }
    const server = await start({ myIp: address, nodeIps: address, storage })
    await (await client(address)).put('k', 'v')
    fail(new Error('the cable is cut'))
    const end = await waitFor('the shutdown', () => server.ended)
    expect(end).toMatchObject({ reason: 'failed', message: expect.stringContaining('the cable is cut') })
  })

  test('reports a failure even if it is stopped afterwards', async () => {
    const [address = ''] = await freeAddresses(1)
    let injectedError: Error | null = null
    const write = async () => {
      if (injectedError !== null) throw injectedError
    }
    const storage = storageOf({ write })
    const said: string[] = []
    const log: Log = { ...SILENT, error: (_, message) => said.push(message) }
    const server = await start({ myIp: address, nodeIps: address, storage, log })
    const db = await client(address)
    injectedError = new Error('the quota is used up')
    const put = db.put('k', 'v', { timeoutMs: 1_000 }).catch(() => undefined)
    await waitFor('the failure', () => said.length > 0)
    await server.stop()
    const message = 'a write to the bucket failed: the quota is used up.'
    expect(await server.ended).toMatchObject({ reason: 'failed', message })
    await put
  })

  test('releases everything else if its storage cannot be closed', async () => {
    const [address = ''] = await freeAddresses(1)
    let injectedError: Error | null = new Error('the connection is lost')
    const close = async () => {
      if (injectedError !== null) throw injectedError
    }
    const options = { myIp: address, nodeIps: address, storage: storageOf({ close }), log: SILENT }
    const server = await startServer(options)
    await expect(server.stop()).rejects.toMatchObject({ code: 'internal', message: 'the connection is lost' })
    expect(await server.ended).toEqual({ reason: 'stopped', message: '' })
    injectedError = null
    await start(options)
  })

  test.each<[what: string, thrown: Error, rejection: object]>([
    [
      'cannot be opened',
      new TypeError('fetch failed'),
      { code: 'invalid_argument', message: 'the data in the bucket cannot be used: fetch failed.' },
    ],
    [
      'is damaged',
      new StoreError('corrupt', 'The bucket is damaged.'),
      {
        code: 'internal',
        message: expect.stringMatching(/^The bucket is damaged; .* with join and an empty storage\.$/),
      },
    ],
  ])('fails to start if its storage %s', async (_, thrown, rejection) => {
    const [address = ''] = await freeAddresses(1)
    const storage = createStorage({ name: 'the bucket', open: () => Promise.reject(thrown) })
    await expect(start({ myIp: address, nodeIps: address, storage })).rejects.toMatchObject(rejection)
  })

  test('fails to start if its data directory is corrupt', async () => {
    const [address = ''] = await freeAddresses(1)
    const dataDir = temporaryDirectory()
    writeFileSync(join(dataDir, 'data.mdb'), 'x'.repeat(100_000))
    await expect(start({ myIp: address, nodeIps: address, dataDir })).rejects.toMatchObject({
      code: 'internal',
      message: expect.stringContaining('; restore a backup, or '),
    })
  })
})
