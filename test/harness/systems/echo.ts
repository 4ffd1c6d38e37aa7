import { once } from 'node:events'
import { connect } from 'node:net'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import type { Driver, DriverOptions } from '../callers/driver.ts'
import { type Listener, startListener } from './listener.ts'

/**
 * Starts an echo server that syncs a small write to disk before each reply, to measure the machine's baseline latency.
 */
export function startEcho(): Promise<Listener> {
  return startListener('./echo-process.js')
}

const MESSAGE = Buffer.alloc(200)

/** A driver for `startEcho` or any other echo server. Supports one call at a time. */
export async function openEcho({ addresses: [address = ''] }: DriverOptions): Promise<Driver> {
  const socket = connect({ host: hostOf(address), port: portOf(address), noDelay: true })
  await once(socket, 'connect')
  return {
    ownKeys: false,
    perform: async () => {
      socket.write(MESSAGE)
      await once(socket, 'data')
      return { revision: null }
    },
    // An echo server has no keys to load or read back.
    fill: async () => undefined,
    readBack: async () => [],
  }
}
