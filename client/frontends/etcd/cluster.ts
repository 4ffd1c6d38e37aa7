import { status } from '@grpc/grpc-js'
import {
  AlarmRequest_AlarmAction as AlarmAction,
  type AuthDefinition,
  type ClusterDefinition,
  type MaintenanceDefinition,
  type ResponseHeader,
} from '../../../proto/gen/etcd.ts'
import { DecreeError } from '../../errors.ts'
import { type Call, headerAt, headerOf, run, type Serving } from './call.ts'
import { authenticationFailed, EtcdError, unserved } from './errors.ts'

/**
 * The version of etcd whose API this is. Some clients choose their paths by it, and Kubernetes requests the progress of
 * watches only from 3.4.31 on.
 */
export const VERSION = '3.4.31'

/** What this node is to etcd's clients. */
export interface Place {
  /** Where it serves them. */
  readonly url: string
}

/**
 * The members, each at the port at which this node serves etcd's clients. They replace the addresses that clients were
 * given, so all nodes must use one port.
 */
export const cluster = ({ url }: Place): Serving<typeof ClusterDefinition> => ({
  async memberList(call, { linearizable }) {
    // A node that is cut off from the majority may know outdated members.
    if (linearizable) await headerNow(call)
    const node = await call.sessions.admission.status(call.token)
    // A server for PostgreSQL knows no others.
    const members = node.members.length === 0 ? [node] : node.members
    return {
      header: headerAt(0),
      members: members.map((member) => ({
        ID: idOf(member.id),
        name: member.address,
        peerURLs: [`${new URL(url).protocol}//${member.address}`],
        clientURLs: [url.replace(/[^/]+(?=:\d+$)/, member.address.replace(/:\d+$/, ''))],
        isLearner: false,
      })),
    }
  },
})

export const maintenance: Serving<typeof MaintenanceDefinition> = {
  async status(call) {
    const { revision, id, held, leader, applied, ballot } = await call.sessions.admission.status(call.token)
    return {
      // A client recognizes the leader by comparing the two.
      header: { ...headerAt(Math.max(1, revision)), memberId: idOf(id) },
      version: VERSION,
      dbSize: BigInt(held?.fileBytes ?? 0),
      dbSizeInUse: BigInt(held?.usedBytes ?? 0),
      leader: idOf(leader),
      raftIndex: BigInt(applied),
      raftAppliedIndex: BigInt(applied),
      raftTerm: BigInt(ballot),
      errors: [],
      isLearner: false,
    }
  },
  /** No alarm is ever active. The console and the metrics show Decree's warnings. */
  async alarm(call, { action }) {
    if (action !== AlarmAction.GET && action !== AlarmAction.DEACTIVATE) {
      throw unserved('activation of alarms', 'To stop writes, use access tokens that may only read.')
    }
    return { header: await headerNow(call) }
  },
  /** There is nothing to do. */
  defragment: async (call) => ({ header: await headerNow(call) }),
}

export const authentication = {
  /** The password is an access token, and so is what the client sends from then on. */
  async authenticate(call, { password }) {
    if (await isValid(call, '')) throw new EtcdError(status.FAILED_PRECONDITION, 'authentication is not enabled')
    if (!(await isValid(call, password))) throw authenticationFailed()
    return { header: headerAt(0), token: password }
  },
} satisfies Serving<typeof AuthDefinition>

async function isValid({ sessions }: Call, token: string): Promise<boolean> {
  try {
    await sessions.accessOf(token)
    return true
  } catch (error) {
    if (error instanceof DecreeError && error.code === 'not_allowed') return false
    throw error
  }
}

async function headerNow(call: Call): Promise<ResponseHeader> {
  return headerOf(await run(call, ''))
}

/** The id of a node; 0: none. */
function idOf(id: string): bigint {
  return BigInt(`0x${id || 0}`)
}
