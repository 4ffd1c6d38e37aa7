import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2'
import { expect, it } from 'vitest'
import { ClientFrame, type Response, ServerFrame } from '../../proto/gen/decree/v1/store.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { leaderOf } from '../support/status.ts'

const CLIENTS = 1_000

/** A client's first frame, which requests a session. */
function greeting(): Buffer {
  const requests = [{ number: 1, timeoutMs: 60_000, kind: { $case: 'open' as const, value: {} } }]
  const frame = ClientFrame.encode({ hello: { protocolVersion: 1 }, session: 0, acked: 0, requests }).finish()
  const head = Buffer.alloc(5)
  head.writeUInt32BE(frame.length, 1)
  return Buffer.concat([head, frame])
}

/** Returns the first response on a stream, and leaves the stream open. */
async function firstResponse(call: ClientHttp2Stream): Promise<Response> {
  let unread = Buffer.alloc(0)
  for await (const data of call.iterator({ destroyOnReturn: false })) {
    unread = Buffer.concat([unread, data])
    while (unread.length >= 5 && unread.length >= 5 + unread.readUInt32BE(1)) {
      const end = 5 + unread.readUInt32BE(1)
      const [response] = ServerFrame.decode(unread.subarray(5, end)).responses
      if (response !== undefined) return response
      unread = unread.subarray(end)
    }
  }
  throw new Error('the stream closed before the server responded')
}

it('the leader serves a thousand clients that connect simultaneously, without losing leadership', async () => {
  // Use a long failure detection timeout, because running all the clients in this process leaves little CPU time for
  // the nodes.
  const cluster = await ProcessCluster.start(3, ['--rotate', 'off', '--suspect', '1s'])
  const sessions: ClientHttp2Session[] = []
  try {
    const leader = await leaderOf(cluster.addresses)
    const first = greeting()
    const responses: Promise<Response>[] = []
    for (let n = 0; n < CLIENTS; n += 1) {
      const session = connect(`http://${leader}`).on('error', () => undefined)
      sessions.push(session)
      const call = session.request({
        ':method': 'POST',
        ':path': '/decree.v1.Store/Session',
        'content-type': 'application/grpc',
      })
      responses.push(firstResponse(call))
      call.write(first)
    }
    const ids = new Set<number>()
    for (const { kind } of await Promise.all(responses)) {
      if (kind?.$case !== 'opened') expect.fail(`a client received ${JSON.stringify(kind)}`)
      ids.add(kind.value.session)
    }
    expect(ids.size).toBe(CLIENTS)
    expect(cluster.output(leader)).not.toContain('no longer leading')
  } finally {
    for (const session of sessions) session.destroy()
    await cluster.stop()
  }
})
