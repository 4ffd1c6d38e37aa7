import { setTimeout as pause } from 'node:timers/promises'
import { invalid } from '../arguments.ts'
import { isSilent, membersOf, runningMembers, type View } from './doctor/view.ts'
import type { ClusterAccess, FetchStatusOptions } from './fetch-status.ts'
import { assessHealth, highestApplied } from './health.ts'
import { fetchStatusAwaitingLeader } from './leader-client.ts'
import { changeOf, changeText } from './member-list.ts'
import { listText } from './words.ts'

/** The pause between the two status checks in `readyToStop`, in ms. It lets a slightly lagging node catch up. */
const SAMPLE_INTERVAL_MS = 1_000

/** Whether the cluster would stay available if a given member stopped now. */
export interface Readiness {
  readonly ready: boolean
  /** The reason why stopping the member is unsafe, or null if it is safe. */
  readonly why: string | null
}

/**
 * Checks whether the member at `address` can be stopped without making the cluster unavailable. Throws
 * `invalid_argument` if there is no such member.
 */
export async function readyToStop(
  access: ClusterAccess,
  address: string,
  options: FetchStatusOptions = {},
): Promise<Readiness> {
  const before = await fetchStatusAwaitingLeader(access, options)
  await pause(SAMPLE_INTERVAL_MS, undefined, { signal: access.signal })
  const why = describeStopRisk({ before, servers: await fetchStatusAwaitingLeader(access, options) }, address)
  return { ready: why === null, why }
}

/** Explains why the cluster would be unavailable without this member. Returns null if it would stay available. */
export function describeStopRisk(view: View, address: string): string | null {
  const { servers, before } = view
  const { isHealthy, summary } = assessHealth(servers)
  if (!isHealthy) return `the cluster is currently unavailable: ${summary}`
  const members = membersOf(view)
  const addresses = members.map((member) => member.address).sort()
  if (!addresses.includes(address)) {
    throw invalid(`${address} is not a member; the members are ${listText(addresses)}`)
  }
  const change = changeOf(servers)
  if (change !== undefined) return `${changeText(change)}; wait until that is complete`
  if (members.length === 1) return `${address} is the only member`

  const others = runningMembers(view).filter((node) => node.address !== address)
  const current = others.filter(({ complete }) => complete >= highestApplied(before))
  // The remaining nodes must be able to elect a leader. For each up-to-date node, count the votes that it could get:
  // its own, plus those of the up-to-date peers that it can reach.
  const reachableCounts = current.map((node) => current.filter((peer) => peer === node || !isSilent(node, peer)).length)
  if (2 * Math.max(0, ...reachableCounts) > members.length) return null
  const away = addresses.filter((each) => each !== address && !others.some((node) => node.address === each))
  const behind = others.filter((node) => !current.includes(node)).map((node) => node.address)
  const reasons = [
    ...(away.length === 0 ? [] : [`${listText(away)} cannot be reached`]),
    ...(behind.length === 0 ? [] : [`${listText(behind)} must catch up first`]),
  ]
  const reason = reasons.length === 0 ? 'the other nodes cannot all reach each other' : reasons.join(', and ')
  return `without ${address}, the cluster would have no majority: ${reason}`
}
