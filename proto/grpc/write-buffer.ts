import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { CONNECTION_WINDOW_BYTES } from './limits.ts'

/** More than a node's flow control lets a client send, so that only a faulty server makes a write wait. */
const BUFFERED_BYTES_MAX = 2 * CONNECTION_WINDOW_BYTES

/**
 * Wraps a client's socket so that writes complete without waiting for the network.
 *
 * Node's HTTP/2 stops reading while a write is pending. If both ends sent more than the system's buffers hold, they would wait for each
 * other forever. A client that sends a large message over a slow network would also take the server for silent.
 */
export function withWriteBuffer(socket: Socket): Duplex {
  const wrapper = new Duplex({
    read: () => void socket.resume(),
    writev: (chunks, done) => {
      socket.write(Buffer.concat(chunks.map(({ chunk }) => chunk)))
      if (socket.writableLength > BUFFERED_BYTES_MAX) socket.once('drain', done)
      else done()
    },
    final: (done) => void socket.end(done),
  })
  socket.on('data', (chunk: Buffer) => wrapper.push(chunk) || socket.pause())
  socket.on('close', () => wrapper.destroy())
  return wrapper
}
