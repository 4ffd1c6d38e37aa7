import { Server } from '@grpc/grpc-js'
import { afterEach, describe, expect, it } from 'vitest'
import { ForwardFrame } from '../../proto/gen/decree/v1/peer.ts'
import { listen } from '../../proto/testing/addresses.ts'
import { callerWith } from '../access/index.ts'
import type { NodeStatus } from '../api/status.ts'
import { decodeNodeId } from '../codec/records.ts'
import type { Backing } from '../core/index.ts'
import type { Request, Respond, Response } from '../exec/requests.ts'
import { encodeResult } from '../exec/sessions/result-encoding.ts'
import { LIMITS, SERVER_OPTIONS } from '../shared/limits.ts'
import { encodeForwarded } from './codec.ts'
import { Forwarder, type ForwardingNode } from './forwarder.ts'
import { serveForwarded } from './incoming.ts'

const DONE: Response = {
  type: 'committed',
  revision: 7,
  reads: new Map([['a', [1n, 2.5, new Map([['x', null]])]]]),
  value: Uint8Array.of(1, 2),
  complete: true,
}

const REQUEST: Request = {
  session: 's5',
  number: 12,
  acked: 9,
  deadlineMs: 10_000,
  caller: callerWith('the secret of the client'),
  kind: { type: 'program', text: 'put "a" $x;', parameters: new Map([['x', ['one', 2n]]]) },
}

/** A fake node whose responses are controlled by the test. */
class FakeNode implements ForwardingNode {
  readonly asked: { readonly request: Request; readonly respond: Respond }[] = []
  /**
   * The callbacks registered by `watchForwarded`. A real node calls the callback when the request's result appears in a
   * chosen decree. Here, the test calls it instead.
   */
  readonly passed = new Map<Request, Respond>()
  respond: (request: Request) => Response | null
  leader: { readonly address: string } | null = null
  backing: Backing | null = null
  stopping = false

  constructor(respond: (request: Request) => Response | null) {
    this.respond = respond
  }

  submit(request: Request, respond: Respond): void {
    this.asked.push({ request, respond })
    const response = this.respond(request)
    if (response !== null) respond(response)
  }

  watchForwarded(request: Request, respond: Respond): () => void {
    this.passed.set(request, respond)
    return () => this.passed.delete(request)
  }

  status(): Promise<NodeStatus> {
    return Promise.reject(new Error('unexpected call to status()'))
  }

  nowMs(): number {
    return performance.now()
  }
}

const cleanups: (() => void | Promise<void>)[] = []

/** Starts a server that delivers forwarded requests to `node`. */
async function serve(
  node: FakeNode,
  addressOfMember?: () => undefined,
): Promise<{ readonly address: string; stop(): void; close(): void }> {
  const server = new Server(SERVER_OPTIONS)
  const served = serveForwarded(server, node, addressOfMember)
  const address = await listen(server)
  const stop = () => server.forceShutdown()
  cleanups.push(stop)
  return { address, stop, close: () => served.close() }
}

const redirect = (address: string | null, proposed = false): Response => ({
  type: 'redirect',
  leader: address === null ? null : { id: '000000000000000b', address },
  proposed,
})

function forwarder(follower: FakeNode): Forwarder {
  const made = new Forwarder(follower)
  cleanups.push(() => made.close())
  return made
}

/** A timeout that is longer than any test takes. */
const TIMEOUT_MS = 50_000

const ask = (by: Forwarder, request: Partial<Request> = {}): Promise<Response> =>
  new Promise((resolve) => {
    by.forward({ ...REQUEST, deadlineMs: performance.now() + TIMEOUT_MS, ...request }, resolve)
  })

const waitForRequests = async (node: FakeNode, times: number) => {
  await expect.poll(() => node.asked.length, { interval: 5, timeout: TIMEOUT_MS }).toBe(times)
}

afterEach(async () => {
  for (const end of cleanups.splice(0).reverse()) await end()
})

describe('a node that forwards requests', () => {
  it('relays the request and the response unchanged', async () => {
    const leader = new FakeNode(() => DONE)
    const { address } = await serve(leader)
    const by = forwarder(new FakeNode(() => redirect(address)))
    expect(await ask(by)).toEqual(DONE)
    const { deadlineMs, ...rest } = leader.asked[0]?.request ?? REQUEST
    const { deadlineMs: _, ...sent } = REQUEST
    expect(rest).toEqual(sent)
    // The leader receives the time that remains until the deadline.
    expect(deadlineMs - performance.now()).toBeGreaterThan(3_000)
    expect(deadlineMs - performance.now()).toBeLessThanOrEqual(TIMEOUT_MS + 1)
  })

  it.each([
    ['a member', true, undefined, true],
    ['an anonymous sender', false, undefined, false],
    ['an unverified sender', true, () => undefined, false],
  ])("decides whether %s gets a read set, which is never in the client's bytes", async (_, isNamed, verify, gets) => {
    const readSet = Buffer.from('a private key')
    const leader = new FakeNode(({ recordsReads }) => ({ ...DONE, ...(recordsReads && { readSet }) }))
    const { address } = await serve(leader, verify)
    const follower = new FakeNode(() => redirect(address))
    const node = decodeNodeId('000000000000000a')
    if (isNamed) follower.backing = { node, promised: { counter: 1, node } }
    const request = { ...REQUEST, deadlineMs: performance.now() + TIMEOUT_MS, recordsReads: true }
    const [response, encoded] = await new Promise<Parameters<Respond>>((resolve) =>
      forwarder(follower).forward(request, (...args) => resolve(args)),
    )
    expect([response.type, 'readSet' in response]).toEqual(['committed', gets])
    expect(Buffer.from(encoded!).includes(readSet)).toBe(false)
  })

  it('attaches its promised ballot, so that the leader can confirm reads', async () => {
    const leader = new FakeNode(() => DONE)
    const { address } = await serve(leader)
    const follower = new FakeNode(() => redirect(address))
    follower.backing = { node: '000000000000000c', promised: { counter: 7, node: '000000000000000b' } }
    await ask(forwarder(follower))
    expect(leader.asked[0]?.request.backing).toEqual(follower.backing)
  })

  it.each<[string, Request['kind'], string, Response]>([
    ['a request to open a session', { type: 'open' }, '', { type: 'opened', session: 3 }],
    [
      'an outcome query',
      { type: 'outcome', number: 4 },
      's5',
      { type: 'failed', code: 'cancelled', message: 'never', outcome: 'none' },
    ],
    [
      'a request in a one-request session',
      { type: 'program', text: 'abort "no";', parameters: new Map() },
      'l77',
      { type: 'aborted', value: 'no', reads: new Map() },
    ],
    [
      'a program without a session, with the lane number of its stream',
      { type: 'program', text: 'get "a";', parameters: new Map() },
      `r${2 ** 48 - 2}`,
      DONE,
    ],
  ])('forwards %s', async (_, kind, session, response) => {
    const leader = new FakeNode(() => response)
    const { address } = await serve(leader)
    expect(await ask(forwarder(new FakeNode(() => redirect(address))), { kind, session })).toEqual(response)
    expect(leader.asked[0]?.request).toMatchObject({ kind, session })
  })

  it('sends the lane number separately, so that an older leader cannot mistake it for a session', () => {
    const { requests } = ForwardFrame.decode(encodeForwarded(1, { ...REQUEST, session: 'r5' }, 0, null))
    expect(requests).toMatchObject([{ id: 1, session: '', lane: 5, request: { number: 12 } }])
  })

  it("relays the leader's encoded result to the client's stream", async () => {
    const { whole } = encodeResult(DONE, 1_000)
    const leader = new FakeNode(() => null)
    const { address } = await serve(leader)
    const by = forwarder(new FakeNode(() => redirect(address)))
    const response = new Promise((resolve) => {
      by.forward({ ...REQUEST, deadlineMs: performance.now() + TIMEOUT_MS }, (...given) => resolve(given))
    })
    await waitForRequests(leader, 1)
    leader.asked[0]?.respond(DONE, whole)
    expect(await response).toEqual([DONE, Buffer.from(whole)])
  })

  it('answers locally when it can', async () => {
    expect(await ask(forwarder(new FakeNode(() => DONE)))).toEqual(DONE)
  })

  it('never redirects its clients to the leader', async () => {
    expect(await ask(forwarder(new FakeNode(() => redirect(null))))).toEqual(redirect(null))
    expect(await ask(forwarder(new FakeNode(() => redirect('127.0.0.1:1', true))))).toEqual(redirect(null, true))
  })

  it('follows a redirect from a former leader', async () => {
    const leader = new FakeNode(() => DONE)
    const { address } = await serve(leader)
    const before = await serve(new FakeNode(() => redirect(address)))
    expect(await ask(forwarder(new FakeNode(() => redirect(before.address))))).toEqual(DONE)
  })

  it('stops following a redirect loop', async () => {
    const nodes = [new FakeNode(() => null), new FakeNode(() => null)] as const
    const one = await serve(nodes[0])
    const other = await serve(nodes[1])
    nodes[0].respond = () => redirect(other.address)
    nodes[1].respond = () => redirect(one.address)
    expect(await ask(forwarder(new FakeNode(() => redirect(one.address))))).toEqual(redirect(null))
    expect(nodes[0].asked.length + nodes[1].asked.length).toBe(3)
  })

  it('reports that a request may have been executed if the leader dies after it was sent', async () => {
    const leader = new FakeNode(() => null)
    const served = await serve(leader)
    const response = ask(forwarder(new FakeNode(() => redirect(served.address))))
    await waitForRequests(leader, 1)
    served.stop()
    expect(await response).toEqual(redirect(null, true))
  })

  it('reports that a request was not executed if the leader is unreachable', async () => {
    const served = await serve(new FakeNode(() => DONE))
    served.stop()
    expect(await ask(forwarder(new FakeNode(() => redirect(served.address))))).toEqual(redirect(null, false))
  })

  it('stops waiting for an unresponsive leader once another node takes over', async () => {
    const silent = new FakeNode(() => null)
    const { address } = await serve(silent)
    const follower = new FakeNode(() => redirect(address))
    const response = ask(forwarder(follower))
    await waitForRequests(silent, 1)
    follower.leader = { address: '127.0.0.1:1' }
    expect(await response).toEqual(redirect(null, true))
  })

  it('times out if the leader never responds', async () => {
    const silent = new FakeNode(() => null)
    const { address } = await serve(silent)
    const follower = new FakeNode(() => redirect(address))
    follower.leader = { address }
    const response = await ask(forwarder(follower), { deadlineMs: performance.now() + 50 })
    expect(response).toMatchObject({ type: 'failed', code: 'timeout', outcome: 'unknown' })
  })

  it('rejects requests beyond its limit on pending requests', async () => {
    const silent = new FakeNode(() => null)
    const { address } = await serve(silent)
    const by = forwarder(new FakeNode(() => redirect(address)))
    const held = Array.from({ length: LIMITS.forwardedRequestsMax }, () => ask(by))
    expect(await ask(by)).toMatchObject({ type: 'failed', code: 'overloaded', outcome: 'none' })
    await waitForRequests(silent, LIMITS.forwardedRequestsMax)
    for (const { respond } of silent.asked.splice(0)) respond(DONE)
    expect(new Set((await Promise.all(held)).map(({ type }) => type))).toEqual(new Set(['committed']))
    silent.respond = () => DONE
    expect(await ask(by)).toEqual(DONE)
  })

  it('responds exactly once if it learns the outcome before the leader responds', async () => {
    const leader = new FakeNode(() => null)
    const { address } = await serve(leader)
    const follower = new FakeNode(() => redirect(address))
    const responses: Response[] = []
    const request = { ...REQUEST, deadlineMs: performance.now() + TIMEOUT_MS }
    forwarder(follower).forward(request, (response) => responses.push(response))
    await waitForRequests(leader, 1)
    follower.passed.get(request)?.(DONE)
    expect(responses).toEqual([DONE])
    // The client already has its result, so the follower must discard the leader's late reply. `follower.passed`
    // becomes empty once that reply has been handled.
    leader.asked[0]?.respond(DONE)
    await expect.poll(() => follower.passed.size, { interval: 5, timeout: TIMEOUT_MS }).toBe(0)
    expect(responses).toHaveLength(1)
  })

  it('waits for forwarded requests before closing', async () => {
    const leader = new FakeNode(() => null)
    const { address } = await serve(leader)
    const by = forwarder(new FakeNode(() => redirect(address)))
    const response = ask(by)
    await waitForRequests(leader, 1)
    const closed = by.close()
    leader.asked[0]?.respond(DONE)
    expect(await response).toEqual(DONE)
    await closed
  })
})

describe('a node that receives forwarded requests', () => {
  it('redirects new requests during shutdown, but answers those already accepted', async () => {
    const leader = new FakeNode(() => null)
    const served = await serve(leader)
    const by = forwarder(new FakeNode(() => redirect(served.address)))
    const taken = ask(by)
    await waitForRequests(leader, 1)
    served.close()
    expect(await ask(by)).toEqual(redirect(null))
    leader.asked[0]?.respond(DONE)
    expect(await taken).toEqual(DONE)
  })

  it('rejects an undecodable request without affecting the others', async () => {
    const leader = new FakeNode(() => DONE)
    const { address } = await serve(leader)
    const by = forwarder(new FakeNode(() => redirect(address)))
    const parameters = new Map([['x', Number.NaN]])
    const bad = await ask(by, { kind: { type: 'program', text: '', parameters } })
    expect(bad).toMatchObject({ type: 'failed', outcome: 'none' })
    expect(await ask(by)).toEqual(DONE)
  })
})
