import { connect, type Socket } from 'node:net'
import { hostOf, portOf } from '../../../proto/transport/address.ts'

/** The response to a request. */
export interface HttpResponse {
  readonly status: number
  readonly body: string
}

interface PendingRequest {
  readonly resolve: (response: HttpResponse) => void
  readonly reject: (error: Error) => void
}

/**
 * A minimal HTTP client connection. It handles one request at a time, and requires a `Content-Length` in each response.
 * We avoid the built-in Node.js client because it uses more CPU time than the servers being measured.
 */
export class HttpLine {
  readonly #host: string
  readonly #socket: Socket
  #received = ''
  #waiting: PendingRequest | null = null

  constructor(address: string) {
    this.#host = address
    this.#socket = connect({ host: hostOf(address), port: portOf(address), noDelay: true })
    // Decode as latin1, with one character per byte, so that string lengths can be compared with `Content-Length`.
    this.#socket.setEncoding('latin1')
    this.#socket.on('data', (text) => this.#receive(String(text)))
    this.#socket.on('error', (error) => this.#waiting?.reject(error))
    this.#socket.on('close', () => this.#waiting?.reject(new Error(`${address} closed the connection`)))
  }

  /** False once either side has closed the connection. Servers close connections that are idle for a few seconds. */
  get isOpen(): boolean {
    return !this.#socket.destroyed && !this.#socket.readableEnded
  }

  /** Each line of `headers` must end with CRLF. */
  request(method: string, path: string, body = '', headers = ''): Promise<HttpResponse> {
    const about = body === '' ? '' : `Content-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}\r\n`
    this.#socket.write(`${method} ${path} HTTP/1.1\r\nHost: ${this.#host}\r\n${headers}${about}\r\n${body}`)
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject }
    })
  }

  #receive(text: string): void {
    this.#received += text
    const bodyAt = this.#received.indexOf('\r\n\r\n') + 4
    if (bodyAt < 4) return
    const length = Number(/\r\ncontent-length: (\d+)/i.exec(this.#received)?.[1])
    if (this.#received.length < bodyAt + length) return
    const response = { status: Number(this.#received.slice(9, 12)), body: this.#received.slice(bodyAt) }
    this.#received = ''
    const waiting = this.#waiting
    this.#waiting = null
    waiting?.resolve(response)
  }
}
