import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { backUp } from '../../admin/backup/backup.ts'
import type { SessionPool } from '../shared/session-pool.ts'
import { tokenOf } from './calls.ts'
import type { Api, HttpContext } from './schema-types.ts'
import { optionalFields, responses, TIMEOUT } from './schemas.ts'

/** Adds the route that downloads a backup. */
export function addBackupRoute(app: Api, sessions: SessionPool, { log }: HttpContext): void {
  const schema = {
    operationId: 'backUp',
    summary: 'Download a consistent backup of all entries',
    description: 'Restore the file with `decree-client restore`, which rejects incomplete downloads.',
    querystring: optionalFields(TIMEOUT),
    response: responses({
      200: {
        description: 'The file.',
        content: { 'application/gzip': { schema: { type: 'string', format: 'binary' } } },
      },
    }),
  }
  app.get('/v1/backup', { schema, exposeHeadRoute: false }, async (request, reply) => {
    const { timeoutMs } = request.query
    const file = new PassThrough()
    const saved = backUp(await sessions.accessOf(tokenOf(request)), file, { timeoutMs })
    // Wait for the first data, so that a backup that fails to start gets an error response.
    await Promise.race([saved, once(file, 'readable')])
    saved.catch((error: unknown) => {
      // Closing the connection early signals to the client that the file is incomplete.
      if (!reply.raw.destroyed) log.warn({ err: error }, 'an HTTP backup download failed')
      file.destroy()
    })
    const name = `decree-${new Date().toISOString().slice(0, 19).replaceAll(':', '-')}.gz`
    return reply
      .type('application/gzip')
      .header('content-disposition', `attachment; filename="${name}"`)
      .header('cache-control', 'no-store')
      .send(file)
  })
}
