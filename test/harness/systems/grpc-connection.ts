import { once } from 'node:events'
import { type ClientHttp2Session, connect } from 'node:http2'
import { status } from '@grpc/grpc-js'
import { CONNECTION_WINDOW_BYTES, SESSION_OPTIONS } from '../../../proto/grpc/limits.ts'
import { OutgoingCall } from '../../../proto/grpc/outgoing-call.ts'
import { isOpen, type Status } from '../../../proto/grpc/status.ts'

/** A gRPC status other than OK, or a broken connection. */
export class GrpcFailure extends Error {
  override readonly name = 'GrpcFailure'
}

/**
 * An unencrypted connection to a gRPC server. It uses less CPU time than grpc-js, because a benchmark should measure the server. Unlike
 * `OutgoingConnection` it sends no pings, which etcd limits.
 */
export class GrpcConnection {
  readonly #session: ClientHttp2Session

  /** `address`: `host:port` */
  static async open(address: string): Promise<GrpcConnection> {
    const session = connect(`http://${address}`, SESSION_OPTIONS)
    await once(session, 'remoteSettings')
    return new GrpcConnection(session)
  }

  private constructor(session: ClientHttp2Session) {
    this.#session = session
    session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
    // An error also ends every call, which reports it.
    session.on('error', () => undefined)
  }

  /** Calls the method at `path` with an encoded message, and returns the encoded response. Rejects with `GrpcFailure`. */
  call(path: string, request: Uint8Array): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      let response: Uint8Array | undefined
      const call = new OutgoingCall({
        message: (bytes) => {
          response = bytes
        },
        ended: (how) => (how.code === status.OK && response !== undefined ? resolve(response) : reject(failureOf(how))),
      })
      this.#start(call, path, [request])
      call.end()
    })
  }

  /** Opens a call in which the server sends any number of responses. Rejects with `GrpcFailure` when the call ends. */
  stream(path: string, requests: readonly Uint8Array[], received: (message: Uint8Array) => void): Promise<never> {
    return new Promise((_, reject) => {
      this.#start(new OutgoingCall({ message: received, ended: (how) => reject(failureOf(how)) }), path, requests)
    })
  }

  close(): void {
    this.#session.destroy()
  }

  #start(call: OutgoingCall, path: string, requests: readonly Uint8Array[]): void {
    if (!isOpen(this.#session)) return call.cancel('The connection is closed')
    call.start(this.#session, { ':path': path })
    for (const request of requests) call.write(request)
  }
}

function failureOf({ code, details }: Status): GrpcFailure {
  return new GrpcFailure(code === status.OK ? 'The server has ended the call.' : `${status[code]}: ${details}`)
}
