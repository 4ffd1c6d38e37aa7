import { describe, expect, it, vi } from 'vitest'
import type { ClientFrame } from '../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../errors.ts'
import { NO_WATCHES } from '../testing/call.ts'
import type { FrameStreamEvents } from './channel.ts'
import { Stream } from './stream.ts'

const turn = () => new Promise((resolve) => setImmediate(resolve))

describe('a stream', () => {
  it('sends hello after reopening, even if it closed while a request was queued', async () => {
    const frames: ClientFrame[] = []
    let events: FrameStreamEvents | undefined
    const channel = {
      ...NO_WATCHES,
      open(listener: FrameStreamEvents) {
        events = listener
        return { write: (frame: ClientFrame) => frames.push(frame), cancel: () => undefined }
      },
      close: () => undefined,
    }
    const nothing = () => undefined
    const owner = {
      acked: () => 1,
      onAccepted: nothing,
      responded: nothing,
      onMembers: nothing,
      onStreamError: nothing,
    }
    const stream = new Stream('a:1', channel, owner)
    const send = (number: number) => {
      const kind = { $case: 'open', value: {} } as const
      stream.send({ session: 0, request: { number, timeoutMs: 1000, kind }, bytes: 10 })
    }
    send(1)
    await turn()
    send(2)
    const error = new DecreeError('unreachable', 'the connection broke')
    events?.ended({ error, fatal: false, arrived: true })
    await turn()
    send(3)
    await turn()
    expect(frames.map(({ hello, requests }) => [hello !== undefined, requests[0]?.number])).toEqual([
      [true, 1],
      [true, 3],
    ])
  })

  it("does not mistake an announcement for the response to the request that tests a proxy's size limit", async () => {
    const write = vi.fn()
    const open = vi.fn((_: FrameStreamEvents) => ({ write, cancel: vi.fn() }))
    const owner = {
      acked: () => 1,
      onAccepted: vi.fn(),
      responded: vi.fn(),
      onMembers: vi.fn(),
      onStreamError: vi.fn(),
    }
    const stream = new Stream('a:1', { ...NO_WATCHES, open, close: vi.fn() }, owner)
    const events = () => open.mock.lastCall![0]
    stream.open()
    events().ended({ error: new DecreeError('unreachable', '413'), fatal: false, arrived: true, isTooLarge: true })
    write.mockClear()
    for (const number of [1, 2])
      stream.send({ session: 0, request: { number, timeoutMs: 1, kind: undefined }, bytes: 1 })
    await turn()
    events().received({ responses: [], members: undefined, cluster: 'c' })
    expect(write).toHaveBeenCalledTimes(1)
    events().received({ responses: [{ number: 1, kind: undefined }], members: undefined })
    expect(write).toHaveBeenCalledTimes(2)
  })
})
