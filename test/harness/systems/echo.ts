import { once } from 'node:events'
import { connect } from 'node:net'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import type { Driver, DriverOptions } from '../callers/driver.ts'
import { type Listener, startListener } from './listener.ts'

/**
 * Starts a process that syncs a small write to the disk and sends back its input. The latency of a call to it is caused by
 * the machine alone.
 */
export function startEcho(): Promise<Listener> {
  return startListener('./echo-process.js')
}

const MESSAGE = Buffer.alloc(200)

/** For callers of `startEcho`, or of any server that sends back what it gets. One call at a time. */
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
