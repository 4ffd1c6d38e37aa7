import { once } from 'node:events'
import { connect } from 'node:net'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import type { Driver, DriverOptions } from '../callers/driver.ts'
import { type Listener, startListener } from './listener.ts'

/** Starts a process that syncs a small write to disk and echoes its input. Its latency reflects only the machine. */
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
    // There are no keys.
    fill: async () => undefined,
    readBack: async () => [],
  }
}
