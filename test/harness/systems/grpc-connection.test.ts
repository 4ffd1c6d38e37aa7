import { Server, type ServerDuplexStream, status } from '@grpc/grpc-js'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { listen } from '../../../proto/testing/addresses.ts'
import { GrpcConnection, GrpcFailure } from './grpc-connection.ts'

const identity = (bytes: Buffer) => bytes
const server = new Server()
let address = ''
let connection: GrpcConnection

beforeAll(async () => {
  const method = {
    requestStream: false,
    responseStream: false,
    requestDeserialize: identity,
    requestSerialize: identity,
  }
  const encoding = { ...method, responseDeserialize: identity, responseSerialize: identity }
  server.addService(
    {
      Echo: { path: '/test/Echo', ...encoding },
      Refuse: { path: '/test/Refuse', ...encoding },
      Repeat: { path: '/test/Repeat', ...encoding, requestStream: true, responseStream: true },
    },
    {
      Echo: (call: { request: Buffer }, reply: (error: null, answer: Buffer) => void) => reply(null, call.request),
      Refuse: (_: unknown, reply: (error: object) => void) => reply({ code: status.NOT_FOUND, details: 'no' }),
      // Echoes each request 100 times. An empty request closes the call.
      Repeat: (call: ServerDuplexStream<Buffer, Buffer>) => {
        call.on('data', (request: Buffer) => {
          if (request.length === 0) return call.end()
          for (let n = 0; n < 100; n += 1) call.write(request)
        })
      },
    },
  )
  address = await listen(server)
  connection = await GrpcConnection.open(address)
})

afterAll(() => {
  connection.close()
  server.forceShutdown()
})

describe('GrpcConnection', () => {
  test('handles more concurrent calls than fit in the flow-control window', async () => {
    // Send 400 kB in total, about six times the size of the initial flow-control window.
    const messages = Array.from({ length: 2_000 }, (_, n) => Buffer.alloc(200, String(n)))
    const answers = await Promise.all(messages.map((message) => connection.call('/test/Echo', message)))
    expect(answers.every((answer, n) => messages[n]!.equals(answer))).toBe(true)
  })

  test('handles requests and responses that span several frames', async () => {
    const messages = Array.from({ length: 20 }, (_, n) => Buffer.alloc(32_000, String(n)))
    const answers = await Promise.all(messages.map((message) => connection.call('/test/Echo', message)))
    expect(answers.every((answer, n) => messages[n]!.equals(answer))).toBe(true)
  })

  test('distinguishes a rejected call from an empty response', async () => {
    await expect(connection.call('/test/Refuse', Buffer.alloc(3))).rejects.toThrow(GrpcFailure)
    expect(await connection.call('/test/Echo', Buffer.alloc(0))).toHaveLength(0)
  })

  test('receives a stream of responses, and reports when the stream closes', async () => {
    const other = await GrpcConnection.open(address)
    const requests = [Buffer.alloc(10_000, 'a'), Buffer.alloc(1, 'b'), Buffer.alloc(0)]
    const lengths: number[] = []
    const call = other.stream('/test/Repeat', requests, (message) => lengths.push(message.length))
    await expect(call).rejects.toThrow('The server has ended the call.')
    expect(lengths).toEqual([...Array(100).fill(10_000), ...Array(100).fill(1)])
    other.close()
  })

  test('rejects pending calls when it is closed', async () => {
    const other = await GrpcConnection.open(address)
    const waiting = other.call('/test/Echo', Buffer.alloc(1))
    other.close()
    await expect(waiting).rejects.toThrow('The connection was closed.')
  })
})
