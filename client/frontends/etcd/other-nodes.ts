import { lifecycleOf } from '../../../lang/keys.ts'
import { DecreeError } from '../../errors.ts'
import { type Query, type RowsPage, readRows } from '../../history/read.ts'
import { dialGrpc } from '../../session/grpc.ts'
import { Session } from '../../session/session.ts'
import { withoutMembers } from '../shared/node-channel.ts'
import type { PooledSession } from '../shared/session-pool.ts'
import type { EtcdCall } from './call.ts'
import { compacted } from './errors.ts'

/** How long to wait for one node before trying the next, in ms. */
const NODE_TIMEOUT_MS = 2_000

/** The connections to other nodes, by address and token. Concurrent reads share one, and the last read closes it. */
const connections = new Map<string, { readonly session: Session; uses: number }>()

/**
 * Reads a page at a revision that this node's history lacks, for example after a restart. Rejects with a compaction
 * error if no other member returns the page.
 */
export async function readFromOtherNodes(call: EtcdCall, query: Query): Promise<RowsPage> {
  const { sessions, token, signal } = call
  const { id, members } = await sessions.admission.status(token)
  const options = { timeoutMs: Math.min(NODE_TIMEOUT_MS, Math.ceil(call.timeoutMs / (members.length || 1))), signal }
  const read = (session: Session) => readRows(session, { ...query, local: true }, options)
  for (const { address } of members.filter((member) => member.id !== id)) {
    try {
      const page = await sessions.with(token, (pooled) => withNode(address, pooled, read))
      // Other nodes treat us as a library client, and hide the leases that the token cannot read as keys.
      if (page.entries.every((entry) => lifecycleOf(entry) !== 'ownerHidden')) return page
    } catch (error) {
      if (!(error instanceof DecreeError) || signal.aborted) throw error
    }
  }
  throw compacted()
}

async function withNode<T>(
  address: string,
  { token, credentials }: PooledSession,
  act: (session: Session) => Promise<T>,
): Promise<T> {
  const connect = (): Session => {
    // Ignore redirects, because the leader's history may lack the revision too.
    const dial = () => withoutMembers(dialGrpc(credentials)(address))
    const session = new Session(
      [address],
      () => {},
      undefined,
      dial,
      false,
      ({ status }) => {
        if (status === 'lost') session.close()
      },
    )
    return session
  }
  const name = `${address} ${token}`
  const connection = connections.get(name) ?? { session: connect(), uses: 0 }
  connections.set(name, connection)
  connection.uses += 1
  try {
    return await act(connection.session)
  } finally {
    connection.uses -= 1
    if (connection.uses === 0) {
      connections.delete(name)
      connection.session.close()
    }
  }
}
