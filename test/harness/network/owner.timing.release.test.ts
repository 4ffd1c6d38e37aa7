import { on, once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { freeAddress } from '../../../proto/testing/addresses.ts'
import { hostOf, portOf } from '../../../proto/transport/address.ts'
import { ConnectionOwners } from './owner.ts'

const CONNECTIONS = 10

describe('the owner of a connection', () => {
  let server: Server
  let owners: ConnectionOwners
  let reads: number
  let opened: Socket[]
  let accepted: Socket[]

  beforeEach(async () => {
    reads = 0
    owners = new ConnectionOwners(() => {
      reads += 1
      return readFileSync('/proc/net/tcp', 'latin1')
    })
    owners.name(process.pid, 'this process')
    const address = await freeAddress()
    const place = { host: hostOf(address), port: portOf(address) }
    server = createServer({ pauseOnConnect: true }).listen(place)
    await once(server, 'listening')
    opened = Array.from({ length: CONNECTIONS }, () => connect(place))
    const connected = Promise.all(opened.map((socket) => once(socket, 'connect')))
    accepted = []
    for await (const [socket] of on(server, 'connection')) if (accepted.push(socket) === CONNECTIONS) break
    await connected
  })

  afterEach(() => {
    for (const socket of [...opened, ...accepted]) socket.destroy()
    server.close()
  })

  const findAll = () => new Set(accepted.map((socket) => owners.find(socket)))

  // These tests tolerate some extra reads of `/proc/net/tcp`, because the kernel may omit rows while other tests open
  // and close connections.
  it('is found for many pending connections without rereading the table for each', () => {
    expect(findAll()).toEqual(new Set(['this process']))
    expect(reads).toBeLessThan(CONNECTIONS / 2)
  })

  it('is undefined if the connection was closed, which takes one table read to detect', async () => {
    await Promise.all(opened.map((socket) => once(socket.destroy(), 'close')))
    expect(findAll()).toEqual(new Set([undefined]))
    expect(reads).toBeLessThan(2 * CONNECTIONS)
  })

  it('is undefined if the connection was reset, which takes no table read to detect', async () => {
    await Promise.all(opened.map((socket) => once(socket.resetAndDestroy(), 'close')))
    expect(findAll()).toEqual(new Set([undefined]))
    expect(reads).toBe(0)
  })
})
