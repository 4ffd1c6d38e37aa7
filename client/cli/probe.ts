import { once } from 'node:events'
import { createServer } from 'node:net'
import { hostOf, portOf } from '../../proto/transport/address.ts'

/** Checks whether `host:port` is available by listening on it. Returns the error, or null on success. */
export async function probe(address: string): Promise<NodeJS.ErrnoException | null> {
  const server = createServer()
  server.listen({ host: hostOf(address), port: portOf(address), exclusive: true })
  try {
    await once(server, 'listening')
  } catch (error) {
    return error as NodeJS.ErrnoException
  }
  server.close()
  await once(server, 'close')
  return null
}
