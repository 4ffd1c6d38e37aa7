import type { ChangeStatus, MemberStatus, StatusResponse } from '../../proto/gen/decree/v1/store.ts'
import type { ServerStatus } from './fetch-status.ts'
import { assessHealth, authoritativeStatus, type Health } from './health.ts'
import { isUp, nodeOf } from './presence.ts'

/** A member, or a node that is being added. */
export interface Member {
  /** `host:port` */
  readonly address: string
  readonly id: string
  readonly state: 'leader' | 'follower' | 'candidate' | 'joining' | 'leaving' | 'down'
  /**
   * Details about the state: the progress of a joining node, or the reason why a node is down or unreachable. Null in
   * all other cases.
   */
  readonly detail: string | null
  /** The software version, or null if the node did not respond. */
  readonly version: string | null
}

/** The members of a cluster. */
export interface MemberList extends Pick<Health, 'summary' | 'leader'> {
  /** Whether the cluster is able to execute transactions. */
  readonly healthy: boolean
  /** How many members can fail before the cluster stops, or null if it has already stopped. */
  readonly tolerates: number | null
  readonly members: readonly Member[]
}

export function membersOf(servers: readonly ServerStatus[]): MemberList {
  const { isHealthy: healthy, leader, summary } = assessHealth(servers)
  const status = authoritativeStatus(servers)
  const { members = [], change } = status ?? {}
  const spare = toleratedFailures(servers, members)
  const parts = [
    summary,
    ...(healthy ? [`the cluster ${toleranceText(spare)}`] : []),
    ...(healthy && change !== undefined ? [changeText(change)] : []),
  ]
  const joining = status === undefined || change?.add === undefined ? [] : [joiningOf(servers, change.add, status)]
  const present = members.map((member) => memberOf(servers, member, change?.remove?.id === member.id))
  return {
    healthy,
    summary: parts.join('; '),
    leader,
    tolerates: healthy ? Math.max(0, spare) : null,
    members: [...present, ...joining].sort((a, b) => (a.address < b.address ? -1 : 1)),
  }
}

function joiningOf(servers: readonly ServerStatus[], member: MemberStatus, leader: StatusResponse): Member {
  const node = nodeOf(servers, member)
  const version = node?.reached ? node.status.version : null
  return { ...member, state: 'joining', detail: describeCatchUp(node, leader), version }
}

function memberOf(servers: readonly ServerStatus[], member: MemberStatus, isLeaving: boolean): Member {
  const node = nodeOf(servers, member)
  if (node?.reached === false && isUp(servers, member)) {
    const state = isLeaving ? 'leaving' : assessHealth(servers).leader === member.address ? 'leader' : 'follower'
    return { ...member, state, detail: `cannot be reached from here: ${node.why}`, version: null }
  }
  if (node?.reached !== true || !isUp(servers, member)) {
    const other = servers.some((server) => server.reached && server.status.address === member.address)
    const why = node?.reached === false ? node.why : other ? 'a new, empty node is running at this address' : null
    return { ...member, state: 'down', detail: why, version: null }
  }
  const { role, version } = node.status
  const state = isLeaving ? 'leaving' : role === 'leader' || role === 'candidate' ? role : 'follower'
  return { ...member, state, detail: null, version }
}

/** Returns the membership change in progress, if any, according to the node with the latest member list. */
export function changeOf(servers: readonly ServerStatus[]): ChangeStatus | undefined {
  return authoritativeStatus(servers)?.change
}

/** Describes a change: `10.0.0.4:50051 is being added`. */
export function changeText({ add, remove }: ChangeStatus): string {
  if (add === undefined) return `${remove?.address} is being removed`
  if (remove === undefined) return `${add.address} is being added`
  if (remove.address === add.address) return `the node at ${add.address} is being replaced by a new one`
  return `${add.address} is replacing ${remove.address}`
}

/** Describes the joining node's progress. Empty if no node is joining. */
export function joiningText(servers: readonly ServerStatus[]): string {
  const leader = authoritativeStatus(servers)
  const add = leader?.change?.add
  return leader === undefined || add === undefined ? '' : describeCatchUp(nodeOf(servers, add), leader)
}

/** Describes a new node's progress: the percentage of entries received, or the number of slots it is behind. */
function describeCatchUp(newcomer: ServerStatus | undefined, leader: StatusResponse): string {
  if (newcomer === undefined || !newcomer.reached)
    return `unreachable: ${newcomer?.why ?? 'a different node responds at this address'}`
  const { complete, held } = newcomer.status
  const entries = leader.held?.entries ?? 0
  // A new node stays at slot 0 until it has received the whole snapshot. Until then, measure its progress in entries.
  if (complete > 0 || entries === 0) return `${Math.max(0, leader.complete - complete)} slots behind`
  const share = Math.min(99, Math.floor((100 * (held?.entries ?? 0)) / entries))
  return `${share} % of ${entries.toLocaleString('en-US')} entries received`
}

/**
 * Returns how many more members can fail before the cluster loses its majority. The result is negative if the majority
 * is already lost.
 */
export function toleratedFailures(servers: readonly ServerStatus[], members: readonly MemberStatus[]): number {
  const up = members.filter((member) => isUp(servers, member)).length
  return up - (Math.floor(members.length / 2) + 1)
}

/** Describes the fault tolerance, such as `tolerates 1 failure`. */
export function toleranceText(spare: number): string {
  return `tolerates ${spare <= 0 ? 'no failure' : `${spare} failure${spare === 1 ? '' : 's'}`}`
}
