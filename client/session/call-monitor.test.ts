import { describe, expect, it } from 'vitest'
import { NO_WATCHES } from '../testing/call.ts'
import { SessionCall } from './call.ts'
import { isSilent } from './call-monitor.ts'
import { Stream } from './stream.ts'

const OWNER = {
  acked: () => 1,
  onAccepted: () => {},
  responded: () => {},
  onMembers: () => {},
  onStreamError: () => {},
}

/** Creates a pending call of size `bytes`, sent at time 0. Increase `line.arrived` to simulate incoming data. */
function createPendingCall(bytes: number) {
  const line = { arrived: 0 }
  const open = () => ({ write: () => {}, cancel: () => {} })
  const channel = { ...NO_WATCHES, open, arrived: () => line.arrived, close: () => {} }
  const stream = new Stream('a:1', channel, OWNER)
  const kind = { $case: 'program' as const, value: { text: '', parameters: [] } }
  const call = new SessionCall({ kind, bytes, mayWrite: true, resolve: () => {}, reject: () => {} }, 5_000)
  call.askedOn.push(stream)
  stream.checkActivity(0)
  return { line, stream, call }
}

describe('a server', () => {
  it('is considered silent after 100 ms without data', () => {
    const { stream, call } = createPendingCall(100)
    stream.checkActivity(99)
    expect(isSilent(call, 99)).toBe(false)
    stream.checkActivity(101)
    expect(isSilent(call, 101)).toBe(true)
  })

  it('is not silent while parts of a response are arriving', () => {
    const { line, stream, call } = createPendingCall(100)
    for (let now = 0; now < 3_000; now += 50) {
      line.arrived += 1_460
      stream.checkActivity(now)
      expect(isSilent(call, now)).toBe(false)
    }
    // Closing the connection resets the count of received bytes. This must not be mistaken for new data.
    line.arrived = 0
    stream.checkActivity(3_200)
    expect(isSilent(call, 3_200)).toBe(true)
  })

  it('is not silent while it acknowledges parts of a large request twice a second', () => {
    const { line, stream, call } = createPendingCall(500_000)
    for (let now = 0; now < 5_000; now += 10) {
      if (now % 500 === 490) line.arrived += 13
      stream.checkActivity(now)
      expect(isSilent(call, now)).toBe(false)
    }
    expect(isSilent(call, 5_800)).toBe(true)
  })
})
