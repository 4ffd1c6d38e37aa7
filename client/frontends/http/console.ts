import { randomBytes } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import files from '@fastify/static'
import type { FastifyInstance } from 'fastify'

/** The console's build output. The path differs in tests, which run this file from the source tree. */
const FOLDER = new URL(
  import.meta.url.endsWith('.ts') ? '../../../dist/client/console/' : '../../console/',
  import.meta.url,
)

/** The URL path under which the console's static assets are served. */
export const ASSETS = '/assets/'

/** The placeholder in index.html for the per-response nonce. See client/console/vite.config.ts. */
const NONCE = 'NONCE-OF-THE-RESPONSE'

const HEADERS = {
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
}

/**
 * Builds the content security policy: the page may contact only this node, and cannot turn strings into scripts. The
 * random `nonce` allows the editor to inject its styles at run time.
 */
const policyOf = (nonce: string) =>
  [
    "default-src 'none'",
    "script-src 'self'",
    `style-src 'self' 'nonce-${nonce}'`,
    "img-src 'self' data:",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ].join('; ')

/** Serves the web console at `/`. */
export async function addConsole(app: FastifyInstance): Promise<void> {
  app.get('/', { schema: { hide: true } }, async (_request, reply) => {
    const page = await readFile(new URL('index.html', FOLDER), 'utf8')
    const nonce = randomBytes(16).toString('base64url')
    return reply
      .headers({ ...HEADERS, 'content-security-policy': policyOf(nonce), 'cache-control': 'no-store' })
      .type('text/html; charset=utf-8')
      .send(page.replaceAll(NONCE, nonce))
  })
  // Asset names contain a content hash, so the files can be cached as immutable.
  await app.register(files, {
    root: fileURLToPath(new URL('assets/', FOLDER)),
    prefix: ASSETS,
    index: false,
    maxAge: '365d',
    immutable: true,
    setHeaders: (reply) => reply.headers(HEADERS),
  })
}
