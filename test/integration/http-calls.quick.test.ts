import { MessageChannel } from 'node:worker_threads'
import { status } from '@grpc/grpc-js'
import { describe, expect, it, vi } from 'vitest'
import { nodeChannel } from '../../client/frontends/shared/node-channel.ts'
import type { Ending, FrameStream, Greeting } from '../../client/session/channel.ts'
import { ServedThreadCall } from '../../node/api/index.ts'
import { FrameQueue } from '../../node/shared/frames.ts'
import { ServerFrame } from '../../proto/gen/decree/v1/store.ts'
import { PLAIN_CREDENTIALS } from '../../proto/transport/channel.ts'

const until = (condition: () => void) => vi.waitFor(condition, { timeout: 20_000, interval: 2 })
const FRAME = Buffer.from(
  ServerFrame.encode({ responses: [{ number: 7, kind: undefined }], members: undefined }).finish(),
)

/**
 * Opens an in-process stream between the HTTP front end (`line`) and its node (`call`). The returned arrays record what
 * the front end receives.
 */
function open() {
  const greetings: Greeting[] = []
  const numbers: number[] = []
  const endings: Ending[] = []
  const calls: ServedThreadCall[] = []
  const channel = nodeChannel({
    address: 'node:1',
    token: 'secret',
    credentials: PLAIN_CREDENTIALS,
    callNode: (threadCall) => void calls.push(new ServedThreadCall(threadCall)),
  })
  const line: FrameStream = channel.open({
    onAccepted: (greeting) => void greetings.push(greeting),
    received: ({ responses }) => void numbers.push(...responses.map(({ number }) => number)),
    ended: (ending) => void endings.push(ending),
  })
  return { line, call: calls[0] as ServedThreadCall, greetings, numbers, endings }
}

describe('a call from the HTTP thread to its node', () => {
  it('passes the access token, and carries frames in both directions', async () => {
    const { line, call, greetings, numbers } = open()
    const frames: Buffer[] = []
    call.on('data', (frame: Buffer) => frames.push(frame))
    expect(call.metadata.get('authorization')).toEqual(['Bearer secret'])
    line.write({ hello: { protocolVersion: 1 }, session: 3, acked: 2, requests: [] })
    await until(() => expect(frames).toHaveLength(1))
    const written = vi.fn()
    call.sendMetadata(call.metadata)
    call.write(FRAME, written)
    await until(() => expect(written).toHaveBeenCalledOnce())
    expect([greetings.length, numbers]).toEqual([1, [7]])
    line.cancel()
  })

  it('reports up to 64 KiB of frames as written before the thread receives them', async () => {
    const { line, call, numbers } = open()
    const count = Math.ceil((64 * 1024) / FRAME.length)
    const received: number[] = []
    for (let index = 0; index < count; index += 1) call.write(FRAME, () => received.push(numbers.length))
    await until(() => expect(received).toHaveLength(count))
    expect(received.slice(-2)).toEqual([0, count])
    line.cancel()
  })

  it('holds back later frames too while an acknowledgement is outstanding', async () => {
    const { line, call, numbers } = open()
    call.write(Buffer.alloc(20_000 * FRAME.length, FRAME), () => undefined)
    const received = await new Promise((resolve) => call.write(FRAME, () => resolve(numbers.length)))
    expect(received).toBeGreaterThanOrEqual(20_000)
    line.cancel()
  })

  it('moves a large frame to the thread, and frees its space in the queue', async () => {
    const { line, call, numbers } = open()
    const queue = new FrameQueue(2 ** 20, (frame, written) => call.write(frame, written))
    const part = Buffer.alloc(20_000 * FRAME.length, FRAME)
    queue.add(part)
    queue.flush()
    expect(part).toHaveLength(0)
    await until(() => expect(queue.bytes).toBe(0))
    expect(numbers).toHaveLength(20_000)
    line.cancel()
  })

  it('copies a large frame of a watch, because other watchers may need it', () => {
    const call = new ServedThreadCall({ method: 'watch', token: '', port: new MessageChannel().port1 })
    const frame = Buffer.alloc(100_000)
    call.write(frame, () => undefined)
    call.end()
    expect(frame).toHaveLength(100_000)
  })

  it('reports a rejection by the node after the last frame', async () => {
    const { call, numbers, endings } = open()
    call.write(FRAME, () => undefined)
    call.reject({ code: status.UNAVAILABLE, details: 'not now' })
    await until(() => expect(endings).toHaveLength(1))
    expect(numbers).toEqual([7])
    expect(endings).toMatchObject([{ fatal: false, arrived: true, error: { code: 'unreachable' } }])
  })

  it('is reported as not delivered if the node rejects it before any response', async () => {
    const { call, endings } = open()
    call.reject({ code: status.UNAVAILABLE, details: 'not yet' })
    await until(() => expect(endings).toMatchObject([{ fatal: false, arrived: false }]))
  })

  it('is cancelled on the node when the thread cancels it', async () => {
    const { line, call } = open()
    const cancelled = vi.fn()
    call.on('cancelled', cancelled)
    line.cancel()
    await until(() => expect(cancelled).toHaveBeenCalledOnce())
    expect(call.hasEnded).toBe(true)
  })
})
