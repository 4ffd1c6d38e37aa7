import { once } from 'node:events'
import type { Server } from 'node:http'
import { connect } from 'node:net'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { waitFor } from '../../test/support/wait.ts'
import { servePages } from './pages.ts'

describe('servePages', () => {
  const errors: unknown[] = []
  const failure = new Error('the page "x" failed')
  let address: string
  let server: Server

  beforeEach(async () => {
    errors.length = 0
    address = (await freeAddresses(1))[0]!
    const pages = {
      '/fine': () => ({ status: 200, type: 'text/x', text: 'Grüße' }),
      '/large': () => ({ status: 200, text: 'x'.repeat(20_000_000) }),
      '/broken': () => Promise.reject(failure),
    }
    server = await servePages(address, pages, (error) => errors.push(error))
  })

  afterEach(async () => {
    server.closeAllConnections()
    server.close()
    await once(server, 'close')
  })

  async function ask(path: string, method = 'GET') {
    const response = await fetch(`http://${address}${path}`, { method })
    return { status: response.status, headers: response.headers, text: await response.text() }
  }

  it('serves GET with or without a query string, and HEAD without a body', async () => {
    for (const path of ['/fine', '/fine?a=b']) {
      expect(await ask(path)).toMatchObject({ status: 200, text: 'Grüße' })
    }
    const { status, text, headers } = await ask('/fine', 'HEAD')
    expect([status, text, headers.get('content-type'), headers.get('content-length')]).toEqual([200, '', 'text/x', '7'])
  })

  it('rejects unknown paths and other methods with an explanation', async () => {
    for (const path of ['/', '/toString', '/fine/']) {
      const text = 'There is no such page. The pages are /fine, /large, /broken.\n'
      expect(await ask(path)).toMatchObject({ status: 404, text })
    }
    const rejected = await ask('/fine', 'POST')
    expect(rejected).toMatchObject({ status: 405, text: 'Only GET and HEAD are allowed.\n' })
    expect(rejected.headers.get('allow')).toBe('GET, HEAD')
  })

  it.each([
    ['send nothing', ''],
    ['do not finish their headers', 'GET /fine HTTP/1.1\r\nHost: a\r\n'],
    ['do not read the response', 'GET /large HTTP/1.1\r\nHost: a\r\n\r\n'],
  ])('recovers when all connections are held by clients that %s', async (_what, text) => {
    const sockets = Array.from({ length: 8 }, () => connect(portOf(address), hostOf(address)))
    await Promise.all(
      sockets.map((socket) =>
        once(
          socket.on('error', () => undefined),
          'connect',
        ),
      ),
    )
    for (const socket of sockets) socket.write(text)
    await expect(ask('/fine')).rejects.toThrow()
    await waitFor(
      'a page',
      () =>
        ask('/fine').then(
          () => true,
          () => false,
        ),
      20_000,
    )
    expect(errors).toEqual([new Error('rejected a connection, because 8 are open')])
    for (const socket of sockets) socket.destroy()
  })

  it('reports a rendering error to onError but hides it from the client', async () => {
    const { status, text } = await ask('/broken')
    expect(status).toBe(500)
    expect(text).not.toContain('x')
    expect(errors).toEqual([failure])
  })

  it('throws if the address is in use', async () => {
    await expect(servePages(address, {}, () => undefined)).rejects.toThrow(
      new Error(`another process is using ${address}; choose another port`),
    )
  })
})
