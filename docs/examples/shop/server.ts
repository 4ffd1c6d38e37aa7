import { readFile } from 'node:fs/promises'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { json } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import type { ReadableStream } from 'node:stream/web'
import { liveResponse } from 'decree'
import { ShopAbort } from './shop.gen.js'
import type { Shop } from './shop.js'

interface Answer {
  readonly status: number
  readonly body?: unknown
  readonly headers?: Readonly<Record<string, string>>
}

/** The form data that the page sends. A real shop would validate it. */
interface Form {
  readonly email: string
  readonly password: string
  readonly item: string
  readonly count: number
  readonly cursor?: string | null
}

const NOT_LOGGED_IN: Answer = { status: 401, body: 'please log in' }

/** Serves the shop's page and the API that it calls. Aborting `signal` closes the streams of open pages. */
export function serve(shop: Shop, signal?: AbortSignal): Server {
  const customerOf = async ({ headers }: IncomingMessage) => {
    const session = /(?:^|; )session=([\w-]+)/.exec(headers.cookie ?? '')?.[1]
    return session === undefined ? null : shop.customerOf(session)
  }

  const routes: Readonly<Record<string, (request: IncomingMessage) => Promise<Answer>>> = {
    'GET /': async () => ({
      status: 200,
      body: await readFile(new URL('page.html', import.meta.url), 'utf8'),
      headers: { 'content-type': 'text/html; charset=utf-8' },
    }),
    'POST /register': async (request) => {
      const { email, password } = (await json(request)) as Form
      await shop.register(email, password)
      return { status: 201 }
    },
    'POST /login': async (request) => {
      const { email, password } = (await json(request)) as Form
      const session = await shop.login(email, password)
      if (session === null) return { status: 401, body: 'wrong address or password' }
      return { status: 200, headers: { 'set-cookie': `session=${session}; HttpOnly; SameSite=Strict` } }
    },
    'POST /cart': async (request) => {
      const email = await customerOf(request)
      if (email === null) return NOT_LOGGED_IN
      const { item, count } = (await json(request)) as Form
      return { status: 200, body: await shop.putInCart(email, item, count) }
    },
    'POST /order': async (request) => {
      const email = await customerOf(request)
      if (email === null) return NOT_LOGGED_IN
      return { status: 201, body: { number: await shop.order(email) } }
    },
    'POST /history': async (request) => {
      const email = await customerOf(request)
      if (email === null) return NOT_LOGGED_IN
      const { cursor = null } = (await json(request)) as Form
      return { status: 200, body: await shop.history(email, cursor) }
    },
  }

  return createServer((request, response) => {
    const name = `${request.method} ${request.url}`
    const done = name === 'GET /storefront' ? stream(shop, response, signal) : answer(routes[name]?.(request), response)
    done.catch((error: unknown) => {
      console.error(error)
      if (response.headersSent) response.destroy()
      else response.writeHead(500).end()
    })
  })
}

async function answer(result: Promise<Answer> | undefined, response: ServerResponse): Promise<void> {
  const { status, body = '', headers = {} } = (await result?.catch(refusal)) ?? { status: 404 }
  response.writeHead(status, headers).end(typeof body === 'string' ? body : JSON.stringify(body))
}

function refusal(error: unknown): Answer {
  if (!(error instanceof ShopAbort)) throw error
  return { status: error.code === 'too_often' ? 429 : 409, body: error.value }
}

/** Streams the storefront, and whether it is current or stale, while the page is open. */
async function stream(shop: Shop, response: ServerResponse, signal?: AbortSignal): Promise<void> {
  const { status, headers, body } = liveResponse((options) => shop.storefront(options), { signal })
  response.writeHead(status, Object.fromEntries(headers))
  await pipeline(body === null ? [] : Readable.fromWeb(body as ReadableStream), response).catch((error) => {
    // This code means that the page was closed.
    if (error.code !== 'ERR_STREAM_PREMATURE_CLOSE') throw error
  })
}
