import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import * as frames from '../../proto/transport/http2/frames.ts'
import { encodeHeaders } from '../../proto/transport/http2/hpack.ts'
import type { NodeIdentity } from '../tls/identity.ts'
import { manageConnections } from './connections.ts'
import { NodeServer } from './node-server.ts'
import type { ListenerTlsOptions } from './secure-listener.ts'

/** Listener options that require TLS. They need no certificates, because the test never starts a handshake. */
const TLS_REQUIRED: ListenerTlsOptions = {
  identity: { serverOptions: {} } as NodeIdentity,
  isOptional: false,
  certifiesClients: false,
  onRejected: () => {},
}

const INTERNAL_ERROR = 2

function request(id: number, contentType: string): Buffer {
  const headers = { ':method': 'POST', ':scheme': 'http', ':authority': 'node', ':path': '/unknown/Method' }
  return frames.headersFrames(id, encodeHeaders({ ...headers, 'content-type': contentType }), 0)
}

describe.each([
  ['an unknown method', 'application/grpc', null],
  ['a wrong content type', 'text/plain', null],
  ['a rejected connection', 'application/grpc', TLS_REQUIRED],
])('a call with %s', (_, contentType, protection) => {
  it.each([frames.CANCEL, frames.NO_ERROR, INTERNAL_ERROR])(
    'does not crash the server if a reset with code %i arrives at the same time',
    async (code) => {
      const server = new NodeServer()
      manageConnections(server, 4, () => {}, protection)
      onTestFinished(() => server.forceShutdown())
      const socket = connect(await server.listen('127.0.0.1:0'), '127.0.0.1')
      onTestFinished(() => void socket.destroy())
      const uncaught = vi.fn()
      process.on('uncaughtExceptionMonitor', uncaught)
      onTestFinished(() => void process.off('uncaughtExceptionMonitor', uncaught))
      const cancelled = [request(1, contentType), frames.numbersFrame(frames.RST_STREAM, 1, code)]
      socket.write(
        Buffer.concat([frames.PREFACE, frames.frame(frames.SETTINGS, 0, 0), ...cancelled, request(3, contentType)]),
      )
      // Wait until the server responds to the second call. To detect the response, search for the end of its frame
      // header: the frame type, the flags and stream id 3.
      const response = Buffer.of(frames.HEADERS, frames.END_HEADERS | frames.END_STREAM, 0, 0, 0, 3)
      let received = Buffer.alloc(0)
      while (!received.includes(response)) received = Buffer.concat([received, ...(await once(socket, 'data'))])
      expect(uncaught).not.toHaveBeenCalled()
    },
  )
})
