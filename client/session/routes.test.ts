import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { ClientFrame } from '../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../errors.ts'
import { NO_WATCHES } from '../testing/call.ts'
import type { FrameStreamEvents } from './channel.ts'
import { Routes } from './routes.ts'
import type { Stream } from './stream.ts'

beforeEach(() => {
  vi.useFakeTimers()
})
afterEach(() => {
  vi.useRealTimers()
})

/** Creates routes to fake servers. `lines` holds the open streams, and `closed` lists the closed channels. */
function routesTo(...named: readonly string[]) {
  const lines = new Map<string, FrameStreamEvents>()
  const closed: string[] = []
  const frames: ClientFrame[] = []
  const owner = {
    acked: () => 1,
    onAccepted: () => undefined,
    responded: () => undefined,
    onMembers: () => undefined,
    onStreamError: (stream: Stream) => routes.lost(stream),
  }
  const dial = (address: string) => ({
    ...NO_WATCHES,
    open: (events: FrameStreamEvents) => {
      lines.set(address, events)
      return { write: (frame: ClientFrame) => frames.push(frame), cancel: () => undefined }
    },
    close: () => closed.push(address),
  })
  const routes: Routes = new Routes(named, dial, owner)
  const at = (address: string): Stream => routes.find(address) ?? expect.fail(`${address} is not known`)
  return {
    routes,
    closed,
    frames,
    at,
    known: () => routes.all.map(({ address }) => address).join(' '),
    open: () => [...lines.keys()].join(' '),
    learn: (from: string, version: number, addresses: string) =>
      routes.updateMembers(at(from), { version, addresses: addresses.split(' ') }),
    end: (address: string) => {
      const events = lines.get(address)
      lines.delete(address)
      events?.ended({ error: new DecreeError('unreachable', 'it ended'), fatal: false, arrived: true })
    },
  }
}

describe('the known servers', () => {
  it('track the membership: new members are added and former members are removed', () => {
    const { known, closed, learn } = routesTo('a', 'b')
    learn('a', 1, 'a b c')
    expect(known()).toBe('a b c')
    learn('b', 4, 'b c d')
    expect(known()).toBe('b c d')
    expect(closed).toEqual(['a'])
    // The client ignores a stale member list, which a node might send after being offline.
    learn('c', 2, 'a b c d')
    expect(known()).toBe('b c d')
  })

  it('include a former member until its stream closes, because it may still respond', () => {
    const { routes, known, at, learn, end } = routesTo('a')
    at('a').open()
    learn('a', 1, 'a b')
    learn('a', 3, 'b')
    expect(known()).toBe('a b')
    end('a')
    expect(known()).toBe('b')
    expect(routes.leader).toBe(at('b'))
  })

  it('include a configured address that never appears in a member list', () => {
    const { known, learn, end, at } = routesTo('proxy', 'a')
    at('proxy').open()
    learn('proxy', 1, 'a b')
    learn('proxy', 3, 'b c')
    end('proxy')
    expect(known()).toBe('proxy b c')
  })

  it('follow a restored cluster, whose membership versions start again, and keep the configured addresses', () => {
    const { routes, known, learn } = routesTo('a', 'b')
    learn('a', 7, 'a b c')
    routes.clusters.admit({ cluster: 'new', latestRestore: { revision: 9, source: undefined } })
    learn('a', 2, 'a d')
    expect(known()).toBe('a b d')
    learn('a', 1, 'a')
    expect(known()).toBe('a b d')
  })

  it('include all configured ones again after a restore', () => {
    const { routes, known, learn } = routesTo('a', 'b')
    learn('a', 1, 'a')
    learn('b', 2, 'b')
    expect(known()).toBe('b')
    routes.clusters.admit({ cluster: 'new', latestRestore: { revision: 9, source: undefined } })
    expect(known()).toBe('b a')
  })

  it('are limited to the configured ones if a non-member forwards the requests', () => {
    const { known, learn, at } = routesTo('proxy')
    at('proxy').forwardsRequests = true
    learn('proxy', 1, 'a b')
    expect(known()).toBe('proxy')
  })

  it('include a former member named in a redirect only until its stream closes', () => {
    const { routes, known, learn, at, end } = routesTo('a')
    learn('a', 1, 'a b')
    learn('b', 3, 'b')
    routes.follow('a')
    at('a').open()
    expect(known()).toBe('b a')
    end('a')
    expect(known()).toBe('b')
  })
})

describe('an idle client', () => {
  it('opens a new stream when its last one closes, to learn of membership changes', () => {
    const { routes, frames, at, learn, open, end } = routesTo('a')
    at('a').open()
    learn('a', 1, 'a b')
    end('a')
    expect(open()).toBe('')
    vi.advanceTimersByTime(1_000)
    expect(open()).toBe('b')
    const hello = { protocolVersion: 1, knownRestore: { revision: 0, cluster: '', replaced: [] } }
    expect(frames.at(-1)).toEqual({ hello, session: 0, acked: 1, requests: [] })
    end('b')
    routes.close()
    vi.advanceTimersByTime(10_000)
    expect(open()).toBe('')
  })

  it('does not reopen streams to older servers, which do not announce members', () => {
    const { at, open, end } = routesTo('a')
    at('a').open()
    end('a')
    vi.advanceTimersByTime(10_000)
    expect(open()).toBe('')
  })
})
