import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { promisify } from 'node:util'
import { type Server, ServerCredentials } from '@grpc/grpc-js'
import { hostOf } from '../transport/address.ts'

// The system gives a port that was just released to the next server on the same host, now and then. So an address that a test releases, to
// use it later or to find nobody there, is on a host of its own. Only Linux has such hosts without any set-up.

function ownHosts(count: number): string[] {
  // All are equally long, so that tables of nodes look the same in each run.
  const network = `127.${randomInt(100, 255)}.${randomInt(100, 255)}`
  return Array.from({ length: count }, (_, n) => (process.platform === 'linux' ? `${network}.${n + 1}` : '127.0.0.1'))
}

/** Addresses where nothing listens. */
export async function freeAddresses(count: number): Promise<string[]> {
  const addresses: string[] = []
  for (const host of ownHosts(count)) addresses.push(`${host}:${await freePort(host)}`)
  return addresses
}

export async function freeAddress(): Promise<string> {
  const [address = ''] = await freeAddresses(1)
  return address
}

export async function freePort(host: string): Promise<number> {
  const server = createServer().listen(0, host)
  await once(server, 'listening')
  const address = server.address()
  server.close()
  await once(server, 'close')
  if (address === null || typeof address === 'string') throw new Error('no port')
  return address.port
}

/** Makes the server listen without TLS, and returns its address. Port 0 stands for a free one. */
export async function listen(server: Server, address = `${ownHosts(1)[0]}:0`): Promise<string> {
  const port = await promisify(server.bindAsync.bind(server))(address, ServerCredentials.createInsecure())
  return `${hostOf(address)}:${port}`
}
