import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { waitFor } from '../../support/wait.ts'
import { between, CLIENTS, type Path } from './network.ts'
import { ProxyNetwork } from './proxied.ts'

/**
 * A script that connects to a host and port, and prints the data it receives. It exits when either the connection or
 * stdin closes.
 */
const PEER = `
  const [host, port] = process.argv.slice(1)
  const socket = require('node:net').connect(Number(port), host)
  socket.on('data', (bytes) => process.stdout.write(bytes))
  socket.on('error', () => {})
  socket.on('close', () => process.exit(0))
  process.stdin.on('end', () => process.exit(0)).resume()
  setTimeout(() => socket.write('from a peer'), 0)
`

/** How long a test waits for data before concluding that the proxy is holding the data back. */
const SETTLE_MS = 100

describe('a network of proxies', () => {
  let network: ProxyNetwork
  let node = ''
  let other = ''
  let server: Server
  let received = ''
  const open: Socket[] = []

  beforeEach(async () => {
    network = await ProxyNetwork.open(2)
    ;[node = '', other = ''] = network.addresses
    received = ''
    // An echo server.
    server = createServer((socket) => {
      open.push(socket)
      socket.on('error', () => undefined)
      socket.on('data', (bytes) => {
        received += String(bytes)
        socket.write(bytes)
      })
    })
    const [, listening = ''] = network.launch(node).options
    const [host = '', port = ''] = listening.split(':')
    server.listen({ host, port: Number(port) })
    await once(server, 'listening')
  })

  afterEach(async () => {
    for (const socket of open.splice(0)) socket.destroy()
    server.close()
    await network.close()
  })

  /** Opens a client connection to the node. `said` returns everything received on it. */
  function dial(): { readonly socket: Socket; readonly said: () => string } {
    const [host = '', port = ''] = node.split(':')
    const socket = connect({ host, port: Number(port) })
    open.push(socket)
    let said = ''
    socket.on('error', () => undefined)
    socket.on('data', (bytes) => (said += String(bytes)))
    return { socket, said: () => said }
  }

  const there = (): Path => ({ from: CLIENTS, to: node })
  const back = (): Path => ({ from: node, to: CLIENTS })
  const settle = () => new Promise((resolve) => setTimeout(resolve, SETTLE_MS))

  it('forwards everything while no fault is injected', async () => {
    const { socket, said } = dial()
    const large = 'x'.repeat(1_000_000)
    socket.write(large)
    await waitFor('the echo', () => said().length === large.length)
    socket.end()
    await once(socket, 'close')
  })

  it('holds back data while a path is cut, and delivers it in order once the path is restored', async () => {
    const { socket, said } = dial()
    socket.write('a')
    await waitFor('an echo', () => said() === 'a')
    const mend = network.impose([there()], { type: 'cut' })
    socket.write('b')
    socket.write('c')
    await settle()
    expect(received).toBe('a')
    mend()
    await waitFor('the rest', () => said() === 'abc')
  })

  it('cuts one direction without affecting the other', async () => {
    const { socket, said } = dial()
    socket.write('a')
    await waitFor('an echo', () => said() === 'a')
    const mend = network.impose([back()], { type: 'cut' })
    socket.write('b')
    await waitFor('the request', () => received === 'ab')
    await settle()
    expect(said()).toBe('a')
    mend()
    await waitFor('the answer', () => said() === 'ab')
  })

  it('stalls a connection that is opened while its path is cut', async () => {
    const mend = network.impose([there()], { type: 'cut' })
    const { socket, said } = dial()
    socket.write('a')
    await settle()
    expect(received).toBe('')
    mend()
    await waitFor('the echo', () => said() === 'a')
  })

  it('resets old and new connections on a refused path, and accepts connections again once it is restored', async () => {
    const old = dial()
    old.socket.write('a')
    await waitFor('an echo', () => old.said() === 'a')
    const mend = network.impose(between([node], [CLIENTS]), { type: 'refused' })
    await closed(old.socket)
    await closed(dial().socket)
    mend()
    const fresh = dial()
    fresh.socket.write('b')
    await waitFor('an echo', () => fresh.said() === 'b')
  })

  it('breaks the connections on a path that is restored with a reset', async () => {
    const { socket, said } = dial()
    socket.write('a')
    await waitFor('an echo', () => said() === 'a')
    const mend = network.impose([there()], { type: 'cut' })
    mend(true)
    await closed(socket)
  })

  it('delays and throttles data without reordering it', async () => {
    const { socket, said } = dial()
    const mendDelay = network.impose([there()], { type: 'delayed', delayMs: 2 * SETTLE_MS })
    const beganMs = performance.now()
    socket.write('a')
    await waitFor('an echo', () => said() === 'a')
    expect(performance.now() - beganMs).toBeGreaterThanOrEqual(2 * SETTLE_MS - 1)
    const mendSlow = network.impose([back()], { type: 'slow', bytesPerSecond: 10_000 })
    mendDelay()
    const letters = Array.from({ length: 2_000 }, (_, n) => String(n % 10)).join('')
    const slowMs = performance.now()
    socket.write(letters)
    await waitFor('the slow echo', () => said().length === 1 + letters.length)
    expect(performance.now() - slowMs).toBeGreaterThan(SETTLE_MS)
    expect(said()).toBe(`a${letters}`)
    mendSlow()
  })

  it('applies the newest condition on a path, and falls back to the previous one when it is removed', async () => {
    const { socket, said } = dial()
    const mendCut = network.impose([there()], { type: 'cut' })
    const mendDelay = network.impose([there()], { type: 'delayed', delayMs: 1 })
    socket.write('a')
    await waitFor('an echo', () => said() === 'a')
    mendDelay()
    socket.write('b')
    await settle()
    expect(received).toBe('a')
    mendCut()
    await waitFor('the rest', () => said() === 'ab')
  })

  it('distinguishes nodes from clients by the connecting process', async () => {
    const mend = network.impose([{ from: other, to: node }], { type: 'cut' })
    const [host = '', port = ''] = node.split(':')
    const peer = spawn(process.execPath, ['-e', PEER, host, port], { stdio: ['pipe', 'pipe', 'inherit'] })
    let said = ''
    peer.stdout.on('data', (bytes) => (said += String(bytes)))
    network.started(other, peer.pid ?? 0)
    const { socket, said: answered } = dial()
    socket.write('from a client')
    await waitFor('an echo', () => answered() === 'from a client')
    await settle()
    expect(received).toBe('from a client')
    mend()
    await waitFor('the peer to get its echo', () => said === 'from a peer')
    const ended = once(peer, 'exit')
    peer.stdin.end()
    await ended
  })
})

/**
 * Resolves when the socket is closed. Unlike `once` from `node:events`, this function does not reject if the socket
 * emits an error first.
 */
function closed(socket: Socket): Promise<void> {
  return new Promise((resolve) => {
    socket.once('close', () => resolve())
  })
}
