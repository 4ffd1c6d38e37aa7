import { setTimeout as pause } from 'node:timers/promises'
import type { ChangeStatus, StatusResponse } from '../../proto/gen/decree/v1/store.ts'
import { DecreeError } from '../errors.ts'
import { type ClusterAccess, fetchClusterStatus, type ServerStatus } from './fetch-status.ts'
import { assessHealth, authoritativeStatus } from './health.ts'
import {
  ADMIN_RETRY_MS_MAX,
  AdminRejection,
  callLeader,
  fetchStatusAwaitingLeader,
  routeToLeader,
} from './leader-client.ts'
import { changeText, joiningText, toleranceText, toleratedFailures } from './member-list.ts'
import { planMemberChange, type RequestedChange, type Target } from './member-plan.ts'
import { nodeOf } from './presence.ts'
import { Rate } from './rate.ts'

/** A completed membership change. */
export interface MembersChange {
  /** A human-readable description of the change and the resulting fault tolerance. */
  readonly summary: string
  /** `host:port` of the members, sorted. */
  readonly members: readonly string[]
  /** The number of member failures that the cluster can tolerate. */
  readonly tolerates: number
}

/** Options for membership changes. */
export interface ChangeMembersOptions {
  /**
   * Milliseconds without progress before the call fails with `timeout`. The change itself continues. Default 60,000.
   */
  readonly timeoutMs?: number | undefined
  /** If this signal is aborted, the call fails with `cancelled`. A change that has already started continues. */
  readonly signal?: AbortSignal | undefined
  /** Called with a progress message after each poll of the cluster. */
  readonly onProgress?: ((progress: string) => void) | undefined
  /**
   * Called to confirm a removal that would leave the cluster unable to tolerate any failure. `warning` describes the
   * risk. By default, such a removal is rejected.
   */
  readonly confirm?: ((warning: string) => boolean | Promise<boolean>) | undefined
}

const PROGRESS_TIMEOUT_MS = 60_000
/** Polling interval, in ms. */
const POLL_MS = 200
/** A request may be lost when the leader fails, so it is resent after this many ms. */
const RESEND_DELAY_MS = 3_000

/**
 * Changes the membership and waits for the change to complete. Throws a DecreeError on failure. Errors thrown by
 * `confirm` propagate unchanged.
 *
 * If the call times out or is cancelled while the change is in progress, the error's outcome is `unknown`. Request the
 * same change again to resume waiting.
 */
export async function changeMembers(
  access: ClusterAccess,
  requested: RequestedChange,
  { timeoutMs = PROGRESS_TIMEOUT_MS, signal, onProgress, confirm = () => false }: ChangeMembersOptions = {},
): Promise<MembersChange> {
  /**
   * The addresses to poll. Every member seen so far is added, because the change may remove all the nodes that the
   * caller listed.
   */
  const known = new Set(access.servers)
  const remember = (servers: readonly ServerStatus[]) => {
    for (const { address } of authoritativeStatus(servers)?.members ?? []) known.add(address)
    return { servers, route: routeToLeader(servers) }
  }
  const look = async () => remember(await fetchClusterStatus({ ...access, servers: [...known] }))

  const { servers, route } = remember(await fetchStatusAwaitingLeader(access, {}, ADMIN_RETRY_MS_MAX))
  if ('why' in route) throw new DecreeError('unreachable', route.why)
  const { target, request, done, already, warning } = await planMemberChange(access, requested, servers, route.leader)
  if (target !== null && isDone(route.leader, target)) return resultOf(already, servers)
  if (warning !== null && !(await confirm(warning))) throw new AdminRejection(warning)

  // Only retries are conditional, so that a command can cancel or follow a change that is still advancing.
  let attempts = 0
  let unchangedSince = route.leader.membersVersion
  const nextRequest = () => (attempts++ === 0 ? request : { ...request, unchangedSince })
  /** Whether the new node of a replacement has joined by itself (`--join`), or is doing so, since the last request. */
  const isJoiningAlone = ({ members, change, membersVersion }: StatusResponse, { comes, goes }: Target): boolean => {
    const isAlone = change === undefined ? membersVersion > unchangedSince : change.remove === undefined
    return (
      isAlone && members.some(({ id }) => goes.includes(id)) && [...members, change?.add].some((m) => m?.id === comes)
    )
  }
  const ask = async (leader: string) => {
    const all = { ...access, servers: [leader, ...known] }
    try {
      await callLeader(all, ADMIN_RETRY_MS_MAX, (client, ...rest) => client.changeMembers(nextRequest(), ...rest))
    } catch (error) {
      // If a response is lost, we resend the request, and the leader may reject the duplicate. So ignore a rejection if
      // the change has taken effect.
      const now = error instanceof AdminRejection && target !== null ? (await look()).route : null
      if (now === null || 'why' in now || target === null) throw error
      if (!matchesTarget(now.leader, target) && !isJoiningAlone(now.leader, target)) throw error
    }
  }
  await ask(route.address)
  // The leader has just confirmed that the node was already removed, so there is nothing to wait for.
  if (target === null) return resultOf(already, servers)

  let askedAtMs = performance.now()
  let progressedAtMs = askedAtMs
  let before = ''
  const rate = new Rate()
  /**
   * The last membership version in which we saw our change pending, or 0 if we have not seen the change yet. Used to
   * distinguish a cancelled change from a lost request.
   */
  let seenVersion = 0
  for (;;) {
    const { servers: now, route: present } = await look()
    const found = 'why' in present ? undefined : present
    if (found !== undefined) {
      const { leader, address } = found
      if (isDone(leader, target)) return resultOf(done, now)
      if (seenVersion === 0 && isJoiningAlone(leader, target)) {
        // The old member remains after such a join, so ask again once the join is complete.
        if (leader.change === undefined) {
          unchangedSince = leader.membersVersion
          await ask(address)
          askedAtMs = performance.now()
        }
      } else if (affectsTarget(leader.change, target)) seenVersion = leader.membersVersion
      else if (!matchesTarget(leader, target)) {
        if (seenVersion > 0 && leader.membersVersion > seenVersion) {
          throw new AdminRejection('the change was cancelled by another command.')
        }
        if (seenVersion === 0 && performance.now() - askedAtMs > RESEND_DELAY_MS) {
          await ask(address)
          askedAtMs = performance.now()
        }
      }
    }
    const { text, mark } = progressOf(now, found?.leader, rate)
    onProgress?.(text)
    if (mark !== before) progressedAtMs = performance.now()
    before = mark
    const isLate = performance.now() - progressedAtMs > timeoutMs
    if (isLate || signal?.aborted) {
      const why = isLate ? `no progress for ${timeoutMs / 1_000} s` : 'the call was cancelled'
      throw new DecreeError(isLate ? 'timeout' : 'cancelled', `${why}: ${text}. The change is still in progress`, {
        outcome: 'unknown',
      })
    }
    await pause(POLL_MS)
  }
}

function resultOf(what: string, servers: readonly ServerStatus[]): MembersChange {
  const members = authoritativeStatus(servers)?.members ?? []
  const spare = toleratedFailures(servers, members)
  return {
    summary: `${what}; the cluster of ${members.length} ${toleranceText(spare)}`,
    members: members.map(({ address }) => address).sort(),
    tolerates: Math.max(0, spare),
  }
}

/** Whether the change is complete: the member list matches the target, and removed nodes can safely be stopped. */
function isDone(leader: StatusResponse, target: Target): boolean {
  return matchesTarget(leader, target) && !affectsTarget(leader.change, target) && leader.membersSettled
}

function matchesTarget({ members }: StatusResponse, { comes, goes }: Target): boolean {
  const ids = members.map(({ id }) => id)
  return (comes === null || ids.includes(comes)) && !goes.some((id) => ids.includes(id))
}

function affectsTarget(change: ChangeStatus | undefined, { comes, goes }: Target): boolean {
  const ids = [change?.add?.id, change?.remove?.id].filter((id) => id !== undefined)
  return ids.some((id) => id === comes || goes.includes(id))
}

/**
 * Describes the progress of a membership change. `text` is for the user. `mark` is for detecting stalls: it stays the
 * same between polls if no progress was made.
 */
function progressOf(
  servers: readonly ServerStatus[],
  leader: StatusResponse | undefined,
  rate: Rate,
): { readonly text: string; readonly mark: string } {
  if (leader === undefined) return { text: `waiting for a leader: ${assessHealth(servers).summary}`, mark: '' }
  const { change, membersVersion, membersSettled } = leader
  const list = `${membersVersion} ${membersSettled}`
  if (change === undefined) return { text: 'waiting for the new membership to take effect', mark: list }
  if (change.add === undefined) return { text: changeText(change), mark: list }
  const newcomer = nodeOf(servers, change.add)
  const { complete = 0, held } = newcomer?.reached ? newcomer.status : {}
  const text = `${changeText(change)}: ${joiningText(servers)}`
  const isCopying = held !== undefined && held.entries > 0
  if (isCopying) rate.sample(held.entries)
  return {
    text: isCopying ? rate.withTimeLeft(text, leader.held?.entries ?? 0) : text,
    mark: `${list} ${complete} ${held?.entries}`,
  }
}
