import type { ChangeMembersRequest, MemberStatus, StatusResponse } from '../../proto/gen/decree/v1/store.ts'
import { serverLine } from './command-lines.ts'
import { type ClusterAccess, fetchNodeStatus, type ServerStatus } from './fetch-status.ts'
import { AdminRejection } from './leader-client.ts'
import { toleratedFailures } from './member-list.ts'
import { isUp } from './presence.ts'

/** A membership change requested by an operator. Addresses are `host:port`. */
export type RequestedChange =
  | { readonly type: 'add'; readonly address: string }
  /** `address` equals `old` if a node with an empty disk replaces the member at the same address. */
  | { readonly type: 'replace'; readonly old: string; readonly address: string }
  | { readonly type: 'remove'; readonly address: string }

/**
 * The goal of a membership change. `comes` is the id of the node to add, and `goes` lists the ids of the nodes to
 * remove.
 */
export interface Target {
  readonly comes: string | null
  readonly goes: readonly string[]
}

interface Plan {
  readonly request: ChangeMembersRequest
  /**
   * The intended result of the change, or null when removing a node that is not a member. The request is sent to the
   * leader in either case.
   */
  readonly target: Target | null
  /** The message to show on completion. */
  readonly done: string
  /** The message to show if no change was needed. */
  readonly already: string
  /** A warning that the operator must acknowledge before the change is made, or null if there is none. */
  readonly warning: string | null
}

/** Timeout for reaching a new node. It is generous because the node may still be starting on a busy machine. */
const NEW_NODE_TIMEOUT_MS = 10_000

/**
 * Plans a membership change by resolving the requested addresses to nodes. `leader` is the leader's status. Throws an
 * `AdminRejection` if the new node is unreachable or cannot join.
 */
export async function planMemberChange(
  access: ClusterAccess,
  requested: RequestedChange,
  servers: readonly ServerStatus[],
  leader: StatusResponse,
): Promise<Plan> {
  if (requested.type === 'remove') return planRemoval(requested.address, servers, leader)
  const newcomer = await identifyNewNode(access, requested, leader)
  const { id, address } = newcomer
  const base = { warning: null, already: `${address} is already a member, as node ${id}` }
  if (requested.type === 'add') {
    const request = { add: newcomer, replaces: '', remove: '' }
    return { ...base, request, target: { comes: id, goes: [] }, done: `${address} is a member now` }
  }
  const goes = leader.members.filter((member) => member.address === requested.old && member.id !== id)
  const done =
    address === requested.old
      ? `the new node at ${address} is a member now`
      : `${address} has replaced ${requested.old}`
  const request = { add: newcomer, replaces: requested.old, remove: '' }
  return { ...base, request, target: { comes: id, goes: goes.map((member) => member.id) }, done }
}

function planRemoval(address: string, servers: readonly ServerStatus[], { members, change }: StatusResponse): Plan {
  const request = { add: undefined, replaces: '', remove: address }
  const base = { request, already: `${address} is not a member`, warning: null }
  const joining = change?.add?.address === address ? change.add : undefined
  if (joining !== undefined) {
    return { ...base, target: { comes: null, goes: [joining.id] }, done: `${address} is no longer being added` }
  }
  const leaving = members.find((member) => member.address === address)
  if (leaving === undefined) return { ...base, target: null, done: base.already }
  const warning = change?.remove?.id === leaving.id ? null : removalWarning(leaving, servers, members)
  return { ...base, target: { comes: null, goes: [leaving.id] }, done: `${address} is not a member any more`, warning }
}

/** Returns a warning if removing the member `leaving` would leave the cluster unable to survive a node failure. */
function removalWarning(
  leaving: MemberStatus,
  servers: readonly ServerStatus[],
  members: readonly MemberStatus[],
): string | null {
  const rest = members.filter((member) => member !== leaving)
  // Warn only if removing a running member leaves a bare majority running. A removal that leaves less than a majority
  // needs no warning, because the leader rejects it.
  if (rest.length === 0 || !isUp(servers, leaving) || toleratedFailures(servers, rest) !== 0) return null
  const needed = rest.filter((member) => isUp(servers, member)).map(({ address }) => address)
  if (rest.length === 1)
    return `Without ${leaving.address}, ${needed.join()} is the only member, and has the only copy of the data.`
  return `Without ${leaving.address}, the cluster stops as soon as one of ${needed.sort().join(', ')} fails.`
}

/** Asks the new node for its id. The node must be running and must not belong to another cluster. */
async function identifyNewNode(
  access: ClusterAccess,
  requestedChange: Exclude<RequestedChange, { type: 'remove' }>,
  { cluster, members, change }: StatusResponse,
): Promise<MemberStatus> {
  const { address } = requestedChange
  const node = await fetchNodeStatus(access, address, { timeoutMs: NEW_NODE_TIMEOUT_MS })
  const start = `\`${serverLine(address, [...members.map((member) => member.address), address])}\``
  if (!node.reached) {
    // The node is unreachable, but the leader may already be adding it. If so, take the id from the leader's status.
    if (change?.add?.address === address) return change.add
    const isMember = requestedChange.type === 'add' && members.some((member) => member.address === address)
    if (isMember) throw new AdminRejection(`${address} is already a member, but cannot be reached: ${node.why}.`)
    throw new AdminRejection(`${address} cannot be reached: ${node.why}. Start the new node there first: ${start}.`)
  }
  const { id, address: own } = node.status
  const isKnown = [...members, ...(change?.add === undefined ? [] : [change.add])].some((known) => known.id === id)
  if (node.status.cluster === '' || isKnown) return { id, address: own }
  const remedy = `Stop it, delete its data directory, and start it again: ${start}.`
  if (node.status.cluster === cluster) throw new AdminRejection(`${address} was removed from this cluster. ${remedy}`)
  const others = node.status.members.map((member) => member.address).sort()
  throw new AdminRejection(`${address} belongs to another cluster, with the members ${others.join(', ')}. ${remedy}`)
}
