import { promisify } from 'node:util'
import { ServerCredentials } from '@grpc/grpc-js'
import { NodeServer, takeConnections } from '../connections/index.ts'
import { grpcPeers } from './grpc.ts'
import type { PeerMessage, PeerTransport } from './transport.ts'

/**
 * Connects two transports on the loopback address and closes one of them, as if a peer were lost. When a process loses
 * a peer for the first time, V8 compiles most of the code for it. That blocks the event loop for 20 to 30 ms while
 * callers wait; later losses take a third of that. Call this before there are callers. Rejects if listening on the
 * loopback address fails, or after a second.
 */
export async function rehearseLoss(): Promise<void> {
  const staying = new End()
  const going = new End()
  let timer: NodeJS.Timeout | undefined
  try {
    await Promise.all([staying.listen(), going.listen()])
    await new Promise<void>((resolve, reject) => {
      timer = setTimeout(() => reject(new Error('The peer was not lost in time.')), REHEARSAL_MS_MAX)
      staying.open({ received: () => staying.greet(going), unreachable: resolve })
      going.open({ received: () => going.close(), unreachable: () => undefined })
      going.greet(staying)
    })
  } finally {
    clearTimeout(timer)
    staying.close()
    going.close()
  }
}

const REHEARSAL_MS_MAX = 1_000

const NOBODY = '0000000000000001'
const GREETING: PeerMessage = {
  type: 'core',
  message: {
    cluster: 'none',
    from: NOBODY,
    to: NOBODY,
    body: { type: 'handoff', ballot: { counter: 1, node: NOBODY } },
  },
}

/** A peer transport with its server, but without a node. */
class End {
  readonly #server = new NodeServer()
  #address = ''
  #transport: PeerTransport | undefined

  async listen(): Promise<void> {
    const bind = promisify(this.#server.bindAsync.bind(this.#server))
    this.#address = `127.0.0.1:${await bind('127.0.0.1:0', ServerCredentials.createInsecure())}`
    takeConnections(this.#server, Number.POSITIVE_INFINITY, () => undefined)
  }

  open(events: { received(): void; unreachable(): void }): void {
    this.#transport = grpcPeers(this.#server)(this.#address, { ...events, misbehaved: () => undefined })
  }

  greet(other: End): void {
    this.#transport?.send(other.#address, GREETING)
  }

  /** Closes all connections, like a process that dies. Idempotent. */
  close(): void {
    void this.#transport?.close()
    this.#server.forceShutdown()
  }
}
