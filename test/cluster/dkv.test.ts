import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Database } from '../../client/index.ts'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { SERVER } from '../support/commands.ts'
import { curl, curlsIn } from '../support/curl.ts'
import { connect } from '../support/patience.ts'
import { waitFor } from '../support/wait.ts'

const EXAMPLES = curlsIn('docs/reference/compatibility.md', 'DKV')

/** The example nodes from DKV's documentation. Each node's REST port is its RPC port plus one. */
const NODES = [
  { id: 'a', rpc: 7070, rest: 7071 },
  { id: 'b', rpc: 8080, rest: 8081 },
  { id: 'c', rpc: 9090, rest: 9091 },
]

describe("three nodes configured only with DKV's environment variables", { timeout: 180_000 }, () => {
  const directory = mkdtempSync(join(tmpdir(), 'decree-dkv-'))
  const processes: ChildProcess[] = []
  let host: string
  let db: Database

  const call = async (path: string, init: RequestInit = {}, port = 9091) => {
    const response = await fetch(`http://${host}:${port}/v0/kv${path}`, init)
    return { status: response.status, body: (await response.json()) as unknown }
  }
  const put = (key: Buffer, value: string) => {
    const body = JSON.stringify({ key: key.toString('base64'), value: Buffer.from(value).toString('base64') })
    return call('', { method: 'POST', body, headers: { 'content-type': 'application/x-www-form-urlencoded' } })
  }
  const get = async (key: Buffer) => {
    const { body } = await call(`/key/${key.toString('base64url')}`)
    return Buffer.from((body as { readonly value: string }).value, 'base64').toString()
  }

  beforeAll(async () => {
    const [address = ''] = await freeAddresses(1)
    host = address.replace(/:\d+$/, '')
    for (const { id, rpc, rest } of NODES) {
      const variables = {
        DKV_LOG_LEVEL: 'info',
        DKV_RPC_PORT: String(rpc),
        DKV_REST_PORT: String(rest),
        DKV_DB_PATH: `${id}.db`,
        DKV_NODE_ID: id,
        DKV_CLUSTER: NODES.map((node) => `${node.id}@${host}:${node.rpc}`).join(),
      }
      const env = { ...process.env, ...variables }
      processes.push(spawn(process.execPath, [SERVER], { cwd: directory, env, stdio: 'ignore' }))
    }
    db = await connect({ servers: NODES.map(({ rpc }) => `${host}:${rpc}`) })
    for (const { rest } of NODES) {
      await waitFor('HTTP', async () => (await call('/key/bm9uZQ==', {}, rest)).status === 404)
    }
  }, 180_000)

  afterAll(async () => {
    await db?.close()
    for (const child of processes) {
      const ended = once(child, 'exit')
      if (child.kill('SIGKILL')) await ended
    }
    rmSync(directory, { recursive: true })
  })

  it('return the responses shown in DKV’s documentation', async () => {
    expect(EXAMPLES).toHaveLength(2)
    for (const { command, output } of EXAMPLES) {
      expect(await curl(command, (port) => `${host}:${port}`)).toBe(output)
    }
    expect(await db.get('hello')).toEqual(new Uint8Array(Buffer.from('world')))
  })

  it('accept arbitrary bytes as a key', async () => {
    const keys = [Buffer.from([0xff, 0xfb]), Buffer.from('a\0b'), Buffer.from('ünï/ç?')]
    for (const [n, key] of keys.entries()) expect(await put(key, `value ${n}`)).toMatchObject({ status: 200 })
    for (const [n, key] of keys.entries()) expect(await get(key)).toBe(`value ${n}`)
    expect(await call('/key/%2F%2Fs=')).toEqual({ status: 200, body: { key: '//s=', value: 'dmFsdWUgMA==' } })
    expect(await db.get('ünï/ç?')).toEqual(new Uint8Array(Buffer.from('value 2')))
  })

  it('return values written through the native client', async () => {
    await db.put('text', 'größer')
    await db.put('map', { a: [1, 2.5] })
    expect([await get(Buffer.from('text')), await get(Buffer.from('map'))]).toEqual(['größer', '{"a":[1,2.5]}'])
  })

  it('format errors as grpc-gateway does', async () => {
    const absent = { status: 404, body: { code: 5, message: 'there is no such key.', details: [] } }
    expect(await call('/key/YWJzZW50')).toEqual(absent)
    const wrong = { status: 400, body: { code: 3, message: 'the key must be base64.', details: [] } }
    expect(await call('/key/a')).toEqual(wrong)
    expect(await call('', { method: 'POST', body: '{"key":7}' })).toEqual(wrong)
    expect(await call('', { method: 'POST', body: '{}' })).toMatchObject({ status: 400, body: { code: 3 } })
    expect(await call('', { method: 'POST', body: 'key=aGk=' })).toMatchObject({ status: 400, body: { code: 3 } })
  })

  it('reject cross-origin form submissions', async () => {
    const form = { method: 'POST', body: '{"key":"aGVsbG8=","value":"eA=="}' }
    const type = { 'content-type': 'application/x-www-form-urlencoded' }
    for (const origin of ['http://foreign.example', 'null']) {
      const headers = { ...type, origin }
      expect(await call('', { ...form, headers })).toMatchObject({ status: 403, body: { code: 7 } })
    }
    expect(await get(Buffer.from('hello'))).toBe('world')
    const elsewhere = await fetch(`http://${host}:7071/v1/run`, {
      ...form,
      headers: { ...type, origin: 'http://foreign.example' },
    })
    expect(elsewhere.status).toBe(403)
  })
})
