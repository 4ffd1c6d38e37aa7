import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { promisify } from 'node:util'
import { type Server, ServerCredentials } from '@grpc/grpc-js'
import { hostOf } from '../transport/address.ts'

// Returns a dedicated loopback IP address for each server, so that one server cannot take a port that another has
// released. Tests rely on released ports staying free. On platforms other than Linux, all servers share 127.0.0.1.

function dedicatedHosts(count: number): string[] {
  // Use three-digit octets, so that addresses have the same length and printed tables have the same layout in every
  // run.
  const network = `127.${randomInt(100, 255)}.${randomInt(100, 255)}`
  return Array.from({ length: count }, (_, n) => (process.platform === 'linux' ? `${network}.${n + 1}` : '127.0.0.1'))
}

/** Returns `count` addresses on which no server is listening. */
export async function freeAddresses(count: number): Promise<string[]> {
  const addresses: string[] = []
  for (const host of dedicatedHosts(count)) addresses.push(`${host}:${await freePort(host)}`)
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

/** Binds the server without TLS and returns its address. Port 0 selects a free port. */
export async function listen(server: Server, address = `${dedicatedHosts(1)[0]}:0`): Promise<string> {
  const port = await promisify(server.bindAsync.bind(server))(address, ServerCredentials.createInsecure())
  return `${hostOf(address)}:${port}`
}
