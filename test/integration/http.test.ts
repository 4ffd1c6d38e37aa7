import { deflateSync, gunzipSync, gzipSync } from 'node:zlib'
import fc from 'fast-check'
import type { InjectOptions } from 'fastify'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { type HttpNode, startHttpNode } from '../support/http-node.ts'

let node: HttpNode

beforeAll(async () => {
  node = await startHttpNode()
})

afterAll(() => node?.stop())

interface RequestOptions {
  readonly headers?: Readonly<Record<string, string>>
  /** The body, as text. */
  readonly json?: string
}

async function ask(
  method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE' | 'PATCH' | 'OPTIONS',
  url: string,
  given: RequestOptions = {},
) {
  const { headers = {}, json } = given
  const options: InjectOptions = {
    method,
    url,
    headers: { host: '127.0.0.1', ...(json !== undefined && { 'content-type': 'application/json' }), ...headers },
    ...(json !== undefined && { payload: json }),
  }
  const response = await node.app.inject(options)
  return { status: response.statusCode, text: response.body, headers: response.headers }
}

const put = (url: string, json: string, headers = {}) => ask('PUT', url, { json, headers })

/** Returns the status, code and message of an `application/problem+json` error response. */
async function problem(answer: ReturnType<typeof ask>) {
  const { status, text, headers } = await answer
  expect(headers['content-type']).toBe('application/problem+json; charset=utf-8')
  const { code, detail, ...rest } = JSON.parse(text) as {
    readonly code: string
    readonly detail: string
    status: number
  }
  expect(rest.status).toBe(status)
  return [status, code, detail]
}

const run = (text: string, parameters = '{}', headers = {}) =>
  ask('POST', '/v1/run', { json: `{"program": ${JSON.stringify(text)}, "parameters": ${parameters}}`, headers })

beforeEach(async () => {
  await run('for key, value in scan "" { delete key; }')
})

describe('keys over HTTP', () => {
  it('are written, read and deleted', async () => {
    const created = await put('/v1/kv/a', '"x"')
    expect(created).toMatchObject({ status: 201, headers: { 'content-type': 'application/json; charset=utf-8' } })
    const { revision } = JSON.parse(created.text) as { readonly revision: number }
    expect(created.headers.etag).toBe(`"${revision}"`)
    expect(await put('/v1/kv/a', '"y"')).toMatchObject({ status: 200, text: `{"revision":${revision + 1}}` })
    expect(await ask('GET', '/v1/kv/a')).toMatchObject({
      status: 200,
      text: `{"key":"a","value":"y","version":1,"revision":${revision + 1}}`,
      headers: { etag: `"${revision + 1}"`, 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' },
    })
    const deleted = { revision: revision + 2, existed: true }
    expect(JSON.parse((await ask('DELETE', '/v1/kv/a')).text)).toEqual(deleted)
    expect(JSON.parse((await ask('DELETE', '/v1/kv/a')).text)).toEqual({ ...deleted, existed: false })
    expect(await problem(ask('GET', '/v1/kv/a'))).toEqual([404, 'not_found', 'there is no key "a".'])
  })

  it('preserve the type and full precision of their values', async () => {
    for (const json of ['9223372036854775807', '1.0', '{"$bytes":"AAE="}', '[null,{"b":-0.5}]', '""', 'false']) {
      await put('/v1/kv/a', json)
      expect((await ask('GET', '/v1/kv/a')).text).toContain(`"value":${json},`)
    }
  })

  it("store the body as text or bytes on request, and as JSON with curl's default content type", async () => {
    const send = (payload: string | Buffer, type?: string, query = '') =>
      node.app.inject({
        method: 'PUT',
        url: `/v1/kv/a${query}`,
        headers: { host: '127.0.0.1', ...(type !== undefined && { 'content-type': type }) },
        payload,
      })
    const bytes = Buffer.from([0, 255])
    for (const [payload, type, query, value] of [
      ['[1]', undefined, '', '[1]'],
      ['[1]', 'application/x-www-form-urlencoded', '', '[1]'],
      ['[1]', 'text/plain; charset=utf-8', '', '"[1]"'],
      ['[1]', 'application/json', '?raw', '"[1]"'],
      [bytes, 'application/x-www-form-urlencoded', '?raw', '{"$bytes":"AP8="}'],
      ['[1]', 'image/png', '', '{"$bytes":"WzFd"}'],
    ] as const) {
      expect((await send(payload, type, query)).statusCode).toBeLessThan(300)
      expect((await ask('GET', '/v1/kv/a')).text).toContain(`"value":${value},`)
    }
    expect((await send('hello')).json()).toMatchObject({ status: 400, detail: expect.stringContaining('add ?raw') })
    expect((await send(bytes, 'text/plain')).json()).toMatchObject({ status: 400 })
  })

  it('return the bare value with ?raw, or if the client prefers text', async () => {
    for (const [json, text, type] of [
      ['"é"', 'é', 'text/plain; charset=utf-8'],
      ['{"$bytes":"AAE="}', '\0\u0001', 'application/octet-stream'],
      ['{"a":1.0}', '{"a":1.0}', 'application/json; charset=utf-8'],
    ] as const) {
      const { headers } = await put('/v1/kv/a', json)
      const raw = { status: 200, text, headers: { 'content-type': type, etag: headers.etag } }
      expect(await ask('GET', '/v1/kv/a?raw')).toMatchObject(raw)
      expect(await ask('GET', '/v1/kv?key=a&raw')).toMatchObject(raw)
      expect(await ask('GET', '/v1/kv/a', { headers: { accept: 'text/plain, */*' } })).toMatchObject(raw)
      expect((await ask('GET', '/v1/kv/a', { headers: { accept: 'text/html, */*' } })).text).toContain('"version"')
    }
    expect((await problem(ask('GET', '/v1/kv?raw')))[2]).toContain('add key=')
  })

  it('are returned in the format with the highest weight in Accept', async () => {
    await put('/v1/kv/a', '"x"')
    const isRaw = async (accept: string) => (await ask('GET', '/v1/kv/a', { headers: { accept } })).text === 'x'
    for (const accept of ['application/json;q=0.5, text/plain', '*/*;q=0.1, Text/Plain; charset=utf-8; Q=0.2'])
      expect(await isRaw(accept), accept).toBe(true)
    for (const accept of ['text/plain;q=0', 'text/plain;q=0.9, application/json', 'application/json, text/plain, */*'])
      expect(await isRaw(accept), accept).toBe(false)
  })

  it('are cacheable only if the response format does not depend on Accept', async () => {
    await put('/v1/kv/a', '"x"')
    for (const url of ['/v1/kv/a', '/v1/kv?key=a']) {
      for (const headers of [{}, { accept: 'text/plain' }, { 'if-none-match': '*' }]) {
        expect((await ask('GET', url, { headers })).headers).toMatchObject({
          vary: 'accept',
          'cache-control': 'no-store',
        })
      }
    }
    expect((await ask('GET', '/v1/kv/a?raw')).headers['cache-control']).toBe('no-cache')
  })

  it('have the same Content-Length in a 304 response to HEAD as in the full response', async () => {
    await put('/v1/kv/a', '"four"')
    expect(await ask('HEAD', '/v1/kv/a?raw', { headers: { 'if-none-match': '*' } })).toMatchObject({
      status: 304,
      text: '',
      headers: { 'content-length': '4' },
    })
  })

  it('can be empty files, but a request without a body does not overwrite them', async () => {
    for (const type of [{}, { 'content-type': 'text/plain' }, { 'content-type': 'application/octet-stream' }]) {
      await put('/v1/kv/a', '"old"')
      expect((await ask('PUT', '/v1/kv/a?raw')).status).toBe(400)
      expect((await ask('PUT', '/v1/kv/a?raw', { headers: { 'content-length': '0', ...type } })).status).toBe(200)
      expect(await ask('GET', '/v1/kv/a?raw')).toMatchObject({ status: 200, text: '' })
    }
    expect((await ask('PUT', '/v1/kv/a', { headers: { 'content-length': '0' } })).status).toBe(400)
  })

  it('are not overwritten by a partial upload with Content-Range', async () => {
    await put('/v1/kv/a', '1234')
    for (const url of ['/v1/kv/a?raw', '/v1/kv?key=a', '/api/a']) {
      const rejected = await problem(put(url, '34', { 'content-range': 'bytes 2-3/4' }))
      expect(rejected).toEqual([400, 'invalid_argument', expect.stringContaining('Content-Range')])
    }
    expect((await ask('GET', '/v1/kv/a?raw')).text).toBe('1234')
  })

  it('are read back unchanged even if they look compressed', async () => {
    const url = '/v1/kv/a?raw'
    // Test both sizes, because small and large bodies take different compression code paths.
    for (const size of [2_000, 100_000]) {
      const text = 'a'.repeat(size)
      const zstd = Buffer.from(`\x28\xb5\x2f\xfd${text}`, 'latin1')
      const texts = ['x^', 'HK', '80', 'hb', 'plain'].map((start) => Buffer.from(start + text))
      for (const payload of [gzipSync(text, { level: 0 }), deflateSync(text, { level: 0 }), zstd, ...texts]) {
        const headers = { host: '127.0.0.1', 'accept-encoding': 'gzip' }
        await node.app.inject({ method: 'PUT', url, headers, payload })
        const { headers: sent, rawPayload } = await node.app.inject({ url, headers })
        const received = sent['content-encoding'] === 'gzip' ? gunzipSync(rawPayload) : rawPayload
        expect(received.equals(payload), payload.toString('hex', 0, 4)).toBe(true)
        if (payload === texts.at(-1)) expect(sent['content-encoding']).toBe('gzip')
      }
    }
  })

  it('support compression in requests and responses', async () => {
    const value = JSON.stringify('decree '.repeat(1_000))
    const compressed = { 'content-encoding': 'gzip', 'content-type': 'application/json' }
    const send = (payload: Buffer, headers: Readonly<Record<string, string>>) =>
      node.app.inject({ method: 'PUT', url: '/v1/kv/a', headers: { host: '127.0.0.1', ...headers }, payload })
    expect((await send(gzipSync(value), compressed)).statusCode).toBe(201)
    const { headers, rawPayload } = await node.app.inject({
      url: '/v1/kv/a',
      headers: { host: '127.0.0.1', 'accept-encoding': 'gzip' },
    })
    expect(headers['content-encoding']).toBe('gzip')
    expect(rawPayload.length).toBeLessThan(300)
    expect(gunzipSync(rawPayload).toString()).toContain(value)
    expect((await send(Buffer.from(value), compressed)).json()).toMatchObject({ status: 400 })
    expect((await send(Buffer.from(value), { ...compressed, 'content-encoding': 'x' })).statusCode).toBe(415)
    // A small compressed body can expand beyond the size limit.
    expect((await send(gzipSync(Buffer.alloc(64 * 2 ** 20, 32)), compressed)).statusCode).toBe(413)
  })

  it('can contain any character', async () => {
    const part = fc.constantFrom(
      '%',
      '/',
      '%2F',
      '%25',
      ' ',
      '+',
      '?',
      '#',
      '&',
      ';',
      '..',
      '.',
      'é',
      '😀',
      '"',
      '\\',
      '\u0001',
    )
    const text = fc.oneof(
      fc.string({ unit: 'binary' }),
      fc.array(part).map((parts) => parts.join('')),
    )
    const keys = text.filter((key) => key !== '' && !key.includes('\0') && Buffer.byteLength(key) <= 1_024)
    // Skip paths with `.` or `..` segments, because browsers and other HTTP clients normalize them away.
    const isShortened = (path: string) => /(^|\/)\.\.?(\/|$)/.test(path)
    await fc.assert(
      fc.asyncProperty(keys, async (key) => {
        // Try slashes both escaped and unescaped.
        for (const path of [encodeURIComponent(key), encodeURIComponent(key).replaceAll('%2F', '/')]) {
          if (isShortened(path)) continue
          expect((await put(`/v1/kv/${path}`, '1')).status).toBeLessThan(300)
          const { text: json } = await ask('GET', `/v1/kv/${path}`)
          expect((JSON.parse(json) as { readonly key: string }).key).toBe(key)
        }
      }),
      { numRuns: 8 },
    )
  })

  it('can be up to 1,024 bytes long, but cannot be empty or contain U+0000', async () => {
    for (const unit of ['%20', 'a', '/'])
      expect(await put(`/v1/kv/${unit.repeat(1_024)}`, '1')).toMatchObject({ status: 201 })
    const long = 'must not exceed keyBytesMax, 1024 bytes; it has 1025'
    for (const unit of ['%20', 'a', '/'])
      expect(await problem(put(`/v1/kv/${unit.repeat(1_025)}`, '1'))).toEqual([
        400,
        'invalid_key',
        expect.stringContaining(long),
      ])
    expect(await problem(put('/v1/kv/', '1'))).toEqual([
      400,
      'invalid_key',
      expect.stringContaining('must not be empty'),
    ])
    expect(await problem(ask('GET', '/v1/kv/a%00'))).toEqual([400, 'invalid_key', expect.stringContaining('U+0000')])
  })

  it('must be percent-encoded UTF-8', async () => {
    for (const key of ['%FF', '%', 'a%2', 'a%ED%A0%80'])
      for (const path of [`/${key}`, `?key=${key}`, `?prefix=${key}`])
        expect(await problem(ask('GET', `/v1/kv${path}`))).toEqual([
          400,
          'invalid_argument',
          expect.stringContaining('such as %20'),
        ])
  })

  it('can be passed as a query parameter, which proxies do not normalize', async () => {
    for (const key of ['.', '..', 'old/../config', 'https://example.org/a', 'a%2Fb', 'a b+c&d=é']) {
      const url = `/v1/kv?key=${encodeURIComponent(key)}`
      const created = await put(`${url}&ttlMs=3600000`, '1', { 'if-none-match': '*' })
      expect(created.status).toBe(201)
      expect(await put(url, '2', { 'if-none-match': '*' })).toMatchObject({ status: 412 })
      const read = await ask('GET', url)
      expect(JSON.parse(read.text)).toMatchObject({ key, value: 1 })
      expect(read.headers.etag).toBe(created.headers.etag)
      expect(await ask('HEAD', url)).toMatchObject({ status: 200, headers: { etag: created.headers.etag } })
      expect(await ask('DELETE', url)).toMatchObject({ status: 200 })
      expect(await problem(ask('GET', url))).toEqual([404, 'not_found', `there is no key ${JSON.stringify(key)}.`])
    }
    const refused = async (answer: ReturnType<typeof ask>) => (await problem(answer))[2]
    expect(await refused(ask('GET', '/v1/kv?key='))).toContain('must not be empty')
    expect(await refused(ask('GET', '/v1/kv?key=a&key=b'))).toBe('key must be a string.')
    expect(await refused(ask('GET', '/v1/kv?key=a&prefix=a'))).toContain('key reads a single key, but prefix')
    expect(await refused(ask('DELETE', '/v1/kv'))).toBe('the parameter key is missing.')
    expect(await refused(put('/v1/kv', '1'))).toBe('the parameter key is missing.')
  })

  it('return the same headers for HEAD as for GET, but no body', async () => {
    await put('/v1/kv/a', '"x"')
    const { headers, text } = await ask('GET', '/v1/kv/a')
    const { etag, 'content-type': type } = headers
    const length = String(text.length)
    expect(await ask('HEAD', '/v1/kv/a')).toMatchObject({
      status: 200,
      text: '',
      headers: { etag, 'content-type': type, 'content-length': length },
    })
    expect(await ask('HEAD', '/v1/kv/b')).toMatchObject({ status: 404, text: '' })
  })

  it('return 304 if the client already has the current value', async () => {
    const { headers } = await put('/v1/kv/a', '"x"')
    const given = (tag: string) => ask('GET', '/v1/kv/a', { headers: { 'if-none-match': tag } })
    const etag = String(headers.etag)
    const marked = (suffix: string) => etag.replace(/"$/, `${suffix}"`)
    for (const tag of [etag, `W/${etag}`, marked('-br'), marked('-gzip'), marked('--gzip'), `"0", ${etag}`, '*'])
      expect(await given(tag)).toMatchObject({ status: 304, text: '', headers: { etag } })
    for (const tag of ['"0"', '"of another server"', 'malformed'])
      expect(await given(tag)).toMatchObject({ status: 200 })
    const still = (tag: string) => ask('GET', '/v1/kv/a', { headers: { 'if-match': tag } })
    for (const tag of [etag, '*']) expect(await still(tag)).toMatchObject({ status: 200 })
    expect(await still('"0"')).toMatchObject({ status: 412 })
  })

  it('can be given a TTL', async () => {
    await put('/v1/kv/a?ttlMs=3600000', '1')
    const { text } = await run('return expires "a" - now();')
    expect((JSON.parse(text) as { readonly value: number }).value).toBeGreaterThan(3_500_000)
    expect(await problem(put('/v1/kv/a?ttlMs=0', '1'))).toEqual([400, 'invalid_argument', 'ttlMs must be >= 1.'])
  })
})

describe('preconditions', () => {
  it('If-Match allows a write only if the ETag matches', async () => {
    const { headers } = await put('/v1/kv/a', '1')
    const etag = String(headers.etag)
    const given = (method: 'PUT' | 'DELETE', key: string, tag: string) =>
      ask(method, `/v1/kv/${key}`, { headers: { 'if-match': tag }, ...(method === 'PUT' && { json: '2' }) })
    for (const method of ['PUT', 'DELETE'] as const) {
      for (const tag of ['"1000000"', '"other"'])
        expect(await problem(given(method, 'a', tag))).toEqual([
          412,
          'precondition_failed',
          `the key is at revision ${etag.slice(1, -1)}; nothing was changed.`,
        ])
      for (const tag of ['*', '"0"', etag])
        expect(await problem(given(method, 'absent', tag))).toEqual([
          412,
          'precondition_failed',
          'the key does not exist; nothing was changed.',
        ])
      expect(await problem(given(method, 'a', etag.slice(1, -1)))).toEqual([
        400,
        'invalid_argument',
        expect.stringContaining('such as "17"'),
      ])
    }
    // The ETag must still match after a compressing proxy has appended a suffix such as `-br`.
    const next = await given('PUT', 'a', `"0", ${etag.replace(/"$/, '-br"')}`)
    expect(next.status).toBe(200)
    expect(await given('PUT', 'a', '*')).toMatchObject({ status: 200 })
    expect(await given('PUT', 'a', String(next.headers.etag))).toMatchObject({ status: 412 })
    expect(await given('DELETE', 'a', '*')).toMatchObject({ status: 200 })
  })

  it('If-None-Match allows a write only if the key is absent or its ETag differs', async () => {
    const given = (tag: string) => put('/v1/kv/a', '1', { 'if-none-match': tag })
    const created = await given('*')
    expect(created.status).toBe(201)
    expect(await given('*')).toMatchObject({ status: 412 })
    expect(await given(String(created.headers.etag))).toMatchObject({ status: 412 })
    expect(await given('"0"')).toMatchObject({ status: 200 })
  })
})

describe('programs over HTTP', () => {
  it('run with parameters', async () => {
    expect(
      await run('put "a" $v; return get "a";', '{"v": [12345678901234567890123.0, 9007199254740993]}'),
    ).toMatchObject({
      status: 200,
      text: expect.stringMatching(
        /^\{"status":"committed","revision":\d+,"reads":\{\},"value":\[1.2345678901234568e\+22,9007199254740993\]\}$/,
      ),
    })
    expect((await ask('POST', '/v1/run', { json: '{"program": "abort 1;"}' })).text).toBe(
      '{"status":"aborted","value":1,"reads":{}}',
    )
  })

  it('omit their reads from the result on request', async () => {
    await put('/v1/kv/a', '1')
    const runWith = (reads: unknown, headers = {}) =>
      ask('POST', '/v1/run', { json: JSON.stringify({ program: 'put "b" 2; return get "a";', reads }), headers })
    expect((await runWith(true)).text).toContain('"reads":{"a":1},"value":1')
    expect((await runWith(false)).text).toContain('"reads":{},"value":1')
    expect(await problem(runWith('no'))).toEqual([400, 'invalid_argument', expect.stringMatching(/^reads must be/)])
    const once = { 'idempotency-key': 'without reads' }
    expect((await runWith(false, once)).text).toContain('"reads":{},"value":1')
    expect((await runWith(false, once)).text).toContain('"reads":{},"value":1')
    expect((await problem(runWith(true, once)))[1]).toBe('key_reused')
  })

  it('include notes in both results and error responses', async () => {
    const notes = [{ message: expect.stringContaining('write get ("b/" + "c")'), position: { line: 1, column: 8 } }]
    expect(JSON.parse((await run('return get "b/" + "c";')).text)).toMatchObject({ value: 'c', notes })
    expect(JSON.parse((await run('return get "b/" + "c" - 1;')).text)).toMatchObject({ code: 'type_error', notes })
  })

  it('report the position of a syntax error', async () => {
    const { status, text } = await run('put "a";')
    expect([status, JSON.parse(text)]).toMatchObject([
      400,
      {
        title: 'Bad Request',
        code: 'syntax_error',
        outcome: 'none',
        retryable: false,
        position: { line: 1, column: 8 },
      },
    ])
  })
})

describe('a request with an Idempotency-Key', () => {
  it('takes effect once, and receives the same response each time', async () => {
    const increment = (headers = {}) => run('put "n" (get "n" ?? 0) + 1; return get "n";', '{}', headers)
    const first = await increment({ 'idempotency-key': 'k1' })
    expect(first.text).toContain('"value":1')
    expect(await increment({ 'idempotency-key': 'k1' })).toMatchObject({ status: 200, text: first.text })
    // The header value may also be quoted, as the `Idempotency-Key` draft specification requires.
    expect(await increment({ 'idempotency-key': '"k1"' })).toMatchObject({ status: 200, text: first.text })
    expect((await increment({ 'idempotency-key': 'k2' })).text).toContain('"value":2')
    const writes = await Promise.all(Array.from({ length: 5 }, () => put('/v1/kv/b', '1', { 'idempotency-key': 'k3' })))
    expect(new Set(writes.map(({ status, text }) => `${status} ${text}`)).size).toBe(1)
    expect(writes[0]?.status).toBe(201)
  })

  it('replays a failed precondition, even if the precondition now holds', async () => {
    const given = () => put('/v1/kv/a', '1', { 'if-match': '*', 'idempotency-key': 'k4' })
    expect((await given()).status).toBe(412)
    await put('/v1/kv/a', '2')
    expect((await given()).status).toBe(412)
  })

  it('is rejected if a different request has used the key', async () => {
    const headers = { 'idempotency-key': 'k5' }
    expect((await put('/v1/kv/a', '1', headers)).status).toBe(201)
    for (const other of [
      put('/v1/kv/a', '2', headers),
      put('/v1/kv/b', '1', headers),
      ask('DELETE', '/v1/kv/a', { headers }),
    ])
      expect(await problem(other)).toEqual([422, 'key_reused', expect.stringContaining('needs a new one')])
    expect((await ask('GET', '/v1/kv/a')).text).toContain('"value":1')
    expect(await problem(put('/v1/kv/a', '1', { 'idempotency-key': '""' }))).toEqual([
      400,
      'invalid_argument',
      expect.stringContaining('empty'),
    ])
  })
})

describe('listings', () => {
  const list = async (query: string) => {
    const { status, text } = await ask('GET', `/v1/kv${query}`)
    expect([status, text]).toEqual([200, text])
    const page = JSON.parse(text) as {
      readonly entries: readonly { readonly key: string }[]
      readonly prefixes: readonly string[]
      readonly next: string | null
    }
    return { keys: page.entries.map(({ key }) => key), prefixes: page.prefixes, next: page.next, text }
  }

  /** Fetches every page of a key listing, and combines the results. */
  const listAll = async (query: string) => {
    const all = { keys: [] as string[], prefixes: [] as string[], pages: 0 }
    for (let after: string | null = ''; after !== null; all.pages += 1) {
      const page = await list(`?after=${encodeURIComponent(after)}&${query}`)
      all.keys.push(...page.keys)
      all.prefixes.push(...page.prefixes)
      after = page.next
    }
    return all
  }

  const store = (keys: readonly string[]) => run('for key in $keys { put key 1; }', `{"keys": ${JSON.stringify(keys)}}`)

  it('are paginated', async () => {
    const { headers } = await put('/v1/kv/a', '1.0')
    const revision = String(headers.etag).slice(1, -1)
    await store(['b', 'c/1', 'd'])
    expect((await list('?limit=1')).text).toBe(
      `{"entries":[{"key":"a","value":1.0,"version":0,"revision":${revision}}],"prefixes":[],"next":"a","revision":${Number(revision) + 1}}`,
    )
    expect(await list('?limit=3&after=a')).toMatchObject({ keys: ['b', 'c/1', 'd'], next: null })
    expect(await list('?prefix=c')).toMatchObject({ keys: ['c/1'], next: null })
    expect(await list('?prefix=x')).toMatchObject({ keys: [], next: null })
    expect(await listAll('limit=1')).toEqual({ keys: ['a', 'b', 'c/1', 'd'], prefixes: [], pages: 4 })
  })

  it('group keys into common prefixes at a delimiter', async () => {
    const deep = `deep/${'\u{10ffff}'.repeat(254)}`
    await store(['a', 'deep/', 'deep/a/b', deep, `${deep}\uffff`, 'deep0', 'é/x', 'é/y', 'z'])
    expect(await list('?delimiter=/')).toMatchObject({
      keys: ['a', 'deep0', 'z'],
      prefixes: ['deep/', 'é/'],
      next: null,
    })
    expect(await list('?delimiter=/&limit=2')).toMatchObject({ keys: ['a'], prefixes: ['deep/'], next: 'deep/' })
    expect(await list('?delimiter=/&limit=2&after=deep/a')).toMatchObject({
      keys: ['deep0', 'z'],
      prefixes: [],
      next: 'z',
    })
    expect(await list('?delimiter=/&prefix=deep/')).toMatchObject({
      keys: ['deep/', deep, `${deep}\uffff`],
      prefixes: ['deep/a/'],
    })
    for (const limit of [1, 2, 3, 4, 500])
      expect(await listAll(`delimiter=/&limit=${limit}`)).toMatchObject({
        keys: ['a', 'deep0', 'z'],
        prefixes: ['deep/', 'é/'],
      })
  })

  it('count each directory as one item, however many keys it contains', async () => {
    const keys = Array.from({ length: 2_000 }, (_, n) => `d${n % 2}/${n}`)
    for (let at = 0; at < keys.length; at += 500) await store(keys.slice(at, at + 500))
    expect(await list('?delimiter=/')).toMatchObject({ keys: [], prefixes: ['d0/', 'd1/'], next: null })
  })

  it('return shorter pages if the entries are numerous or large', async () => {
    const keys = Array.from({ length: 600 }, (_, n) => `k${String(n).padStart(3, '0')}`)
    for (let at = 0; at < keys.length; at += 300) await store(keys.slice(at, at + 300))
    expect((await listAll('limit=500')).keys).toEqual(keys)
    expect((await listAll('limit=500&delimiter=/')).keys).toEqual(keys)
    await run('for key, value in scan "" { delete key; }')
    const large = JSON.stringify('x'.repeat(2_000_000))
    const lists = `[${Array.from({ length: 5_000 }, () => '["x",1.5]').join()}]`
    for (const [key, value] of Object.entries({ a: large, b: lists, c: large, d: large, e: large }))
      await put(`/v1/kv/${key}`, value)
    for (const query of ['', 'delimiter=/']) {
      const { keys: found, pages } = await listAll(query)
      expect(found).toEqual(['a', 'b', 'c', 'd', 'e'])
      expect(pages).toBeGreaterThan(1)
    }
  })

  it('reject invalid parameters', async () => {
    const refused = async (query: string) => (await problem(ask('GET', `/v1/kv?${query}`)))[2]
    expect(await refused('limit=0')).toBe('limit must be >= 1.')
    expect(await refused('limit=many')).toBe('limit must be an integer.')
    expect(await refused('prefix=a&prefix=b')).toBe('prefix must be a string.')
    expect(await refused(`delimiter=/&after=${'a'.repeat(1_025)}/`)).toContain('1024 bytes')
  })
})

describe('errors for requests that contain no program', () => {
  const long = 'a'.repeat(1_025)
  const base64 = Buffer.from(long).toString('base64')
  const tooLong = 'the key must not exceed keyBytesMax, 1024 bytes; it has 1025'

  it.each([
    ['PUT', `/v1/kv/${long}`, '1', tooLong],
    ['GET', `/v1/kv/${long}`, undefined, tooLong],
    ['PUT', '/v1/kv/a', '99999999999999999999', 'the value is 99999999999999999999, which does not fit in 64 bits'],
    [
      'PUT',
      '/v1/kv/a',
      JSON.stringify('a'.repeat(2_097_152)),
      'a value of 2097158 bytes exceeds valueBytesMax, which is 2097152',
    ],
    ['PUT', '/v1/kv/a?ttlMs=99999999999999999', '1', 'ttlMs must be <= 315576000000.'],
    ['GET', '/v1/kv?prefix=%00', undefined, 'the prefix must not contain U+0000'],
    ['PUT', `/api/${long}`, '1', tooLong],
    ['POST', '/v0/kv', `{"key": "${base64}"}`, tooLong],
    ['GET', '/v0/kv/key/', undefined, 'the key must not be empty'],
  ] as const)('describe the request, not the internal program: %s %.20s', async (method, url, json, wanted) => {
    const { text } = await ask(method, url, json === undefined ? {} : { json })
    const { detail, message, position } = JSON.parse(text) as Readonly<Record<string, unknown>>
    expect([detail ?? message, position]).toEqual([wanted, undefined])
  })
})

describe('query parameters', () => {
  it('are rejected if unknown, with a hint about the valid ones', async () => {
    const refused = async (answer: ReturnType<typeof ask>) => (await problem(answer))[2]
    expect(await refused(put('/v1/kv/a?ttl=300', '1'))).toBe('this request has no parameter "ttl"; did you mean ttlMs?')
    expect(await refused(put('/v1/kv/a/b?expires=60', '1'))).toBe(
      'this request has no parameter "expires". It accepts timeoutMs, ttlMs, owner, and raw.',
    )
    expect((await ask('GET', '/v1/kv/a')).status).toBe(404)
    expect(await refused(ask('GET', '/v1/kv?prefx=user/'))).toContain('did you mean prefix?')
    expect(await refused(ask('GET', '/v1/kv?cursor=a'))).toContain(
      'key, raw, prefix, after, limit, delimiter, at, and timeoutMs',
    )
    expect(await refused(ask('GET', '/v1/openapi.json?v=1'))).toContain('It takes no parameters.')
  })

  it('are checked on all routes', async () => {
    const { paths } = JSON.parse((await ask('GET', '/v1/openapi.json')).text) as { readonly paths: object }
    const operations = Object.entries(paths).flatMap(([path, methods]) =>
      // Skip the APIs that emulate other stores. They ignore unknown query parameters, just as those stores do.
      path.startsWith('/v1')
        ? Object.keys(methods).map((method) => [method.toUpperCase(), path.replace(/\{.*\}/, 'a')] as const)
        : [],
    )
    expect(operations.length).toBeGreaterThan(15)
    for (const [method, path] of operations) {
      const answer = await problem(ask(method as 'GET', `${path}?cursor=a`))
      expect([method, path, ...answer]).toEqual([
        method,
        path,
        400,
        expect.any(String),
        expect.stringContaining('"cursor"'),
      ])
    }
  })

  it('are ignored if they begin with _, because clients and proxies add those', async () => {
    expect((await put('/v1/kv/a?_=1700000000000', '1')).status).toBeLessThan(300)
  })

  it('are ignored by emulated APIs if unknown, as in the original stores', async () => {
    expect((await ask('PUT', '/api/a?cache=no', { json: '{"value": "x"}' })).status).toBeLessThan(300)
  })
})

describe('request bodies', () => {
  it('must be valid JSON with a JSON content type', async () => {
    const wanted = 'the body must be JSON, with the header Content-Type: application/json.'
    for (const headers of [{ 'content-type': 'text/plain' }, { 'content-type': 'nonsense' }])
      expect(await problem(run('return 1;', '{}', headers))).toEqual([415, 'invalid_argument', wanted])
    expect(await problem(put('/v1/kv/a', '1', { 'content-type': 'json' }))).toEqual([415, 'invalid_argument', wanted])
    expect((await put('/v1/kv/a', '1', { 'content-type': 'application/json; charset=utf-8' })).status).toBe(201)
    const refused = async (json: string) => (await problem(put('/v1/kv/a', json)))[2]
    expect(await refused('{')).toContain('the body is not valid JSON')
    expect(await refused('{"a": 1, "a": 2}')).toContain('twice')
    expect(await refused('null')).toContain('To delete the key, use DELETE')
    expect(await refused('')).toContain('the body is missing')
    expect((await problem(ask('PUT', '/v1/kv/a')))[2]).toContain('the body is missing')
  })

  it('must be UTF-8', async () => {
    const response = await node.app.inject({
      method: 'PUT',
      url: '/v1/kv/a',
      headers: { 'content-type': 'application/json' },
      payload: Buffer.from([0x22, 0xff, 0x22]),
    })
    expect(response.json()).toMatchObject({ status: 400, detail: 'the body is not valid UTF-8.' })
  })

  it('must match the schema of /v1/run', async () => {
    const refused = async (json: string) => (await problem(ask('POST', '/v1/run', { json })))[2]
    expect(await refused('{}')).toBe("the body must have required property 'program'.")
    expect(await refused('{"program": 1}')).toBe('program must be a string.')
    expect(await refused('{"program": "", "params": {}}')).toContain('"params"')
    expect(await refused('[]')).toBe('the body must be an object.')
    expect(await refused('')).toContain('the body must be an object.')
  })

  it('are limited in size, element count and nesting depth', async () => {
    const refused = async (json: string) => await problem(put('/v1/kv/a', json))
    expect(await refused(`[${'1,'.repeat(1_000_000)}1]`)).toEqual([
      413,
      'limit_exceeded',
      'the body has more than 1000000 elements.',
    ])
    expect(await refused('['.repeat(1_000_000))).toEqual([
      413,
      'limit_exceeded',
      expect.stringContaining('nested deeper than 100'),
    ])
    for (const headers of [{}, { 'idempotency-key': 'large' }]) {
      const [status, code] = await problem(put('/v1/kv/a', `"${'a'.repeat(9_000_000)}"`, headers))
      expect([status, code]).toEqual([413, 'limit_exceeded'])
    }
    // Brackets and commas inside strings do not count towards the limits.
    expect((await put('/v1/kv/a', JSON.stringify('[,"\\'.repeat(100)))).status).toBe(201)
    expect(await problem(put('/v1/kv/a', `"${'a'.repeat(11_000_000)}"`))).toEqual([
      413,
      'limit_exceeded',
      'the body is larger than 10 MiB.',
    ])
    expect(await problem(put('/v1/kv/a', `"${'a'.repeat(2_200_000)}"`))).toEqual([
      413,
      'limit_exceeded',
      expect.stringContaining('valueBytesMax'),
    ])
  })
})

describe('unknown paths and methods', () => {
  it('are named in the error message', async () => {
    expect(await problem(ask('GET', '/v1/keys?x=1'))).toEqual([
      404,
      'invalid_argument',
      'there is no GET /v1/keys; see /v1/openapi.json.',
    ])
    const { status, headers, text } = await ask('POST', '/v1/kv/a', { json: '1' })
    expect([status, headers.allow]).toEqual([405, 'GET, HEAD, PUT, DELETE'])
    // Streaming endpoints reject HEAD, because the response stream would never be read and so would never finish.
    for (const url of ['/v1/top', '/v1/watch', '/v1/backup']) expect((await ask('HEAD', url)).status).toBe(405)
    expect(text).toContain('POST is not allowed here')
    expect((await ask('GET', '/v1/run')).headers.allow).toBe('POST')
  })
})

it('the server logged no errors during the tests above', () => {
  expect(node.logged).toEqual([])
})
