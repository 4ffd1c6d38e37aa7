import { once } from 'node:events'
import type { Server } from 'node:http'
import { connect } from 'node:net'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { freeAddresses } from '../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../proto/transport/address.ts'
import { waitFor } from '../../test/support/wait.ts'
import { servePages } from './pages.ts'

describe('the pages of a node', () => {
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

  it('are served for GET, also with a query, and for HEAD without their text', async () => {
    for (const path of ['/fine', '/fine?a=b']) {
      expect(await ask(path)).toMatchObject({ status: 200, text: 'Grüße' })
    }
    const { status, text, headers } = await ask('/fine', 'HEAD')
    expect([status, text, headers.get('content-type'), headers.get('content-length')]).toEqual([200, '', 'text/x', '7'])
  })

  it('are the only ones: other paths and methods are refused with a sentence', async () => {
    for (const path of ['/', '/toString', '/fine/']) {
      const text = 'There is no such page. The pages are /fine, /large, /broken.\n'
      expect(await ask(path)).toMatchObject({ status: 404, text })
    }
    const refused = await ask('/fine', 'POST')
    expect(refused).toMatchObject({ status: 405, text: 'Only GET and HEAD are allowed.\n' })
    expect(refused.headers.get('allow')).toBe('GET, HEAD')
  })

  it.each([
    ['say nothing', ''],
    ['do not end their headers', 'GET /fine HTTP/1.1\r\nHost: a\r\n'],
    ['do not read their page', 'GET /large HTTP/1.1\r\nHost: a\r\n\r\n'],
  ])('are served soon again when clients %s on all connections', async (_what, text) => {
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
    for (const socket of sockets) socket.destroy()
  })

  it('that fail report the error, but not to the one who asks', async () => {
    const { status, text } = await ask('/broken')
    expect(status).toBe(500)
    expect(text).not.toContain('x')
    expect(errors).toEqual([failure])
  })

  it('are not served on an address that is taken', async () => {
    await expect(servePages(address, {}, () => undefined)).rejects.toThrow(
      new Error(`another process uses ${address}; choose another port`),
    )
  })
})
