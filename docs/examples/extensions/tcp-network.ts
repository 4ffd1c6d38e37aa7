import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import type { Link, Network, NetworkEvents } from 'decree/extend'

/** Messages to a slow node are dropped once this many bytes are buffered. */
const WAITING_BYTES_MAX = 16 * 2 ** 20

export const tcpNetwork: Network = { connect: join }

/** Nodes listen for each other on the client port plus one. */
function placeOf(address: string) {
  const { hostname: host, port } = new URL(`tcp://${address}`)
  return { host, port: Number(port) + 1, noDelay: true }
}

async function join(address: string, events: NetworkEvents): Promise<Link> {
  const sockets = new Set<Socket>()
  const outgoing = new Map<string, Socket>()
  const unreachable = new Set<string>()
  let isClosed = false

  const keep = (socket: Socket) => {
    sockets.add(socket)
    // Every error is followed by a `close` event.
    socket.on('error', () => undefined).on('close', () => sockets.delete(socket))
  }
  const dial = (peer: string, name: string) => {
    const socket = connect(placeOf(peer))
    keep(socket)
    outgoing.set(name, socket)
    socket.on('connect', () => unreachable.delete(peer))
    socket.on('close', () => {
      outgoing.delete(name)
      if (isClosed || unreachable.has(peer)) return
      unreachable.add(peer)
      events.unreachable(peer)
    })
    return socket
  }

  const server = createServer({ noDelay: true }, (socket) => {
    keep(socket)
    receive(socket, events)
  })
  server.listen(placeOf(address))
  await once(server, 'listening')
  return {
    send: (peer, bytes, traffic) => {
      const name = `${traffic} ${peer}`
      const socket = outgoing.get(name) ?? dial(peer, name)
      if (socket.writableLength > WAITING_BYTES_MAX) return
      const head = Buffer.alloc(4)
      head.writeUInt32BE(bytes.length)
      socket.write(head)
      socket.write(bytes)
    },
    close: async () => {
      isClosed = true
      server.close()
      for (const socket of sockets) socket.destroy()
      await once(server, 'close')
    },
  }
}

function receive(socket: Socket, events: NetworkEvents) {
  let length = 0
  socket.on('readable', () => {
    for (;;) {
      // `read` returns null until the requested number of bytes is available.
      const bytes: Buffer | null = socket.read(length === 0 ? 4 : length)
      if (bytes === null) return
      if (length > 0) events.received(bytes)
      length = length > 0 ? 0 : bytes.readUInt32BE()
    }
  })
}
