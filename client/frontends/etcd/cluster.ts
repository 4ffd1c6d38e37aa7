import { status } from '@grpc/grpc-js'
import {
  AlarmRequest_AlarmAction as AlarmAction,
  type AuthDefinition,
  type ClusterDefinition,
  type MaintenanceDefinition,
} from '../../../proto/gen/etcd.ts'
import { DecreeError } from '../../errors.ts'
import { type EtcdCall, headerAt, headerNow, type ServiceHandlers } from './call.ts'
import { authenticationFailed, EtcdError, unsupportedFeature } from './errors.ts'

/**
 * The etcd version that Decree reports to clients. Some clients choose their URL paths by version, and Kubernetes
 * requests watch progress only from 3.5.13 or later. kubeadm 1.34.3 requires 3.5.24.
 */
export const VERSION = '3.5.24'

/** How this node appears to etcd clients. */
export interface EtcdEndpoint {
  /** The URL at which the node serves etcd clients. */
  readonly url: string
}

/**
 * Creates etcd's Cluster service.
 *
 * All nodes must serve the etcd API on the same port, because `memberList` advertises this node's port in every
 * member's client URL.
 */
export const cluster = ({ url }: EtcdEndpoint): ServiceHandlers<typeof ClusterDefinition> => ({
  async memberList(call, { linearizable }) {
    // For a linearizable request, first confirm that a majority is reachable, because a partitioned node may have a
    // stale member list.
    if (linearizable) await headerNow(call)
    const node = await call.sessions.admission.status(call.token)
    // A server backed by PostgreSQL does not know about other servers, so it lists only itself.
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

export const maintenance: ServiceHandlers<typeof MaintenanceDefinition> = {
  async status(call) {
    const { revision, id, held, leader, applied, ballot } = await call.sessions.admission.status(call.token)
    return {
      // Clients identify the leader by comparing `memberId` with `leader`.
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
  /** Always reports that no alarms are active. Decree shows its warnings in the console and the metrics instead. */
  async alarm(call, { action }) {
    if (action !== AlarmAction.GET && action !== AlarmAction.DEACTIVATE) {
      throw unsupportedFeature('activation of alarms', 'To stop writes, use read-only access tokens.')
    }
    return { header: await headerNow(call) }
  },
  /** Reports success without defragmenting anything. */
  defragment: async (call) => ({ header: await headerNow(call) }),
}

export const authentication = {
  authStatus: async (call) => ({ header: headerAt(0), enabled: !(await isValid(call, '')) }),
  /** Validates the password as a Decree access token, and returns it as the auth token for later requests. */
  async authenticate(call, { password }) {
    if (await isValid(call, '')) throw new EtcdError(status.FAILED_PRECONDITION, 'authentication is not enabled')
    if (!(await isValid(call, password))) throw authenticationFailed()
    return { header: headerAt(0), token: password }
  },
} satisfies ServiceHandlers<typeof AuthDefinition>

async function isValid({ sessions }: EtcdCall, token: string): Promise<boolean> {
  try {
    await sessions.accessOf(token)
    return true
  } catch (error) {
    if (error instanceof DecreeError && error.code === 'not_allowed') return false
    throw error
  }
}

/** Converts a node id to an etcd member id. An empty id becomes 0. */
function idOf(id: string): bigint {
  return BigInt(`0x${id || 0}`)
}
