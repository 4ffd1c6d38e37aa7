import { type ClientHttp2Session, connect } from 'node:http2'
import { expect, it } from 'vitest'
import { ClientFrame } from '../../proto/gen/decree/v1/store.ts'
import { ProcessCluster } from '../support/cluster.ts'
import { leaderOf } from '../support/status.ts'
import { waitFor } from '../support/wait.ts'

const CLIENTS = 1_000

/** A client's first frame, which requests a session. */
function greeting(): Buffer {
  const requests = [{ number: 1, timeoutMs: 60_000, kind: { $case: 'open' as const, value: {} } }]
  const frame = ClientFrame.encode({ hello: { protocolVersion: 1 }, session: 0, acked: 0, requests }).finish()
  const head = Buffer.alloc(5)
  head.writeUInt32BE(frame.length, 1)
  return Buffer.concat([head, frame])
}

it('the leader serves a thousand clients that connect simultaneously, without losing leadership', async () => {
  // Use a long failure detection timeout, because running all the clients in this process leaves little CPU time for
  // the nodes.
  const cluster = await ProcessCluster.start(3, ['--rotate', 'off', '--suspect', '1s'])
  const sessions: ClientHttp2Session[] = []
  try {
    const leader = await leaderOf(cluster.addresses)
    const first = greeting()
    let answered = 0
    for (let n = 0; n < CLIENTS; n += 1) {
      const session = connect(`http://${leader}`).on('error', () => undefined)
      sessions.push(session)
      const call = session.request({
        ':method': 'POST',
        ':path': '/decree.v1.Store/Session',
        'content-type': 'application/grpc',
      })
      call.on('error', () => undefined).once('data', () => (answered += 1))
      call.write(first)
    }
    await waitFor('all to be answered', () => answered === CLIENTS)
    expect(cluster.output(leader)).not.toContain('no longer leading')
  } finally {
    for (const session of sessions) session.destroy()
    await cluster.stop()
  }
})
