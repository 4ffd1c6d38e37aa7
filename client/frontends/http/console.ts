import { randomBytes } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { fileURLToPath } from 'node:url'
import files from '@fastify/static'
import type { FastifyInstance } from 'fastify'

/** Where the build puts the console. Tests run this file as it is in the tree. */
const FOLDER = new URL(
  import.meta.url.endsWith('.ts') ? '../../../dist/client/console/' : '../../console/',
  import.meta.url,
)

/** The path of the console's files. */
export const ASSETS = '/assets/'

/** Stands in index.html where each response has a number of its own. See client/console/vite.config.ts. */
const NONCE = 'NONCE-OF-THE-RESPONSE'

const HEADERS = {
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
}

/**
 * The page may load and ask this node only, and no text can become a script. The editor adds its styles while it runs, for which
 * it needs the nonce.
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
  // Their names have a hash of what is in them.
  await app.register(files, {
    root: fileURLToPath(new URL('assets/', FOLDER)),
    prefix: ASSETS,
    index: false,
    maxAge: '365d',
    immutable: true,
    setHeaders: (reply) => reply.headers(HEADERS),
  })
}
