import type { MemberStatus, StatusResponse } from '../../../proto/gen/decree/v1/store.ts'
import type { Series } from '../backup/freshness.ts'
import { clientLine } from '../command-lines.ts'
import type { ServerStatus } from '../fetch-status.ts'
import { authoritativeStatus } from '../health.ts'
import type { StoredIndex } from '../modules/indexes.ts'
import { isReached, slowSyncMsOf } from '../presence.ts'
import type { Finding } from './finding.ts'

/** The observed state of a cluster. Some findings need two samples to distinguish faults from transient conditions. */
export interface View {
  /** The status of every known server, whether it was specified by the user or discovered through other servers. */
  readonly servers: readonly ServerStatus[]
  /** The statuses from about a second earlier. */
  readonly before: readonly ServerStatus[]
  /** A summary of the scheduled backups, if their directory is known. */
  readonly backups?: Series | undefined
  /** The store's indexes, if the leader has listed them. */
  readonly indexes?: readonly (StoredIndex & { readonly definition: string })[] | undefined
}

/** A problem that a rule has found. It has the same fields as a `Finding`, but `commands` is optional. */
export type FindingDraft = Omit<Finding, 'commands'> & Partial<Finding>

export type Rule = (view: View) => FindingDraft | readonly FindingDraft[]

/** Returns the most up-to-date member list that any node reported. */
export function membersOf({ servers }: View): readonly MemberStatus[] {
  return authoritativeStatus(servers)?.members ?? []
}

export function addressesOf(view: View): string[] {
  return membersOf(view).map(({ address }) => address)
}

/** Returns the `token` command with these words, addressed to all members. */
export function tokenLine(view: View, words: string): string {
  return clientLine(addressesOf(view), `token ${words}`)
}

/** The members that are running and can be examined. */
export function runningMembers(view: View): readonly StatusResponse[] {
  const { servers } = view
  const ids = new Set(membersOf(view).flatMap((member) => (isReached(servers, member) ? [member.id] : [])))
  return servers.flatMap((server) => (server.reached && ids.has(server.status.id) ? [server.status] : []))
}

/** Returns the node's status from the earlier sample, or undefined if it was unreachable then. */
export function earlierStatus({ before }: View, { id }: StatusResponse): StatusResponse | undefined {
  return before.flatMap((server) => (server.reached && server.status.id === id ? [server.status] : []))[0]
}

/** A peer counts as silent if no message has arrived from it for longer than this. Shorter gaps may be transient. */
const SILENT_MS_MIN = 2_000

/**
 * Whether `node` has stopped receiving messages from `peer`. Returns false if either of them runs a release that is too
 * old to support this check.
 */
export function isSilent(node: StatusResponse | undefined, peer: StatusResponse | undefined): boolean {
  if (peer?.process === undefined) return false
  const seen = node?.peers.find(({ address }) => address === peer.address)
  return seen !== undefined && (seen.silentMs ?? Number.POSITIVE_INFINITY) > SILENT_MS_MIN
}

/** Returns the median sync time of each running member whose disk is slow, by address. */
export function slowDisksOf(view: View): ReadonlyMap<string, number> {
  const times = membersOf(view).map((member) => [member.address, slowSyncMsOf(view.servers, member)] as const)
  return new Map(times.filter(([, ms]) => ms > 0))
}

/** Groups node addresses by the result of `keyOf`. */
export function groupAddresses(
  nodes: readonly StatusResponse[],
  keyOf: (node: StatusResponse) => string | undefined,
): ReadonlyMap<string, readonly string[]> {
  const found = new Map<string, string[]>()
  for (const node of nodes) {
    const key = keyOf(node)
    if (key !== undefined) found.set(key, [...(found.get(key) ?? []), node.address])
  }
  return found
}
