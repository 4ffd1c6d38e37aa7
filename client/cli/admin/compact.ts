import { setTimeout as pause } from 'node:timers/promises'
import { compareKeys } from '../../../lang/value-operations.ts'
import { AdminClient, type CompactResponse, type MemberStatus } from '../../../proto/gen/decree/v1/store.ts'
import { sizeText } from '../../../proto/util/size.ts'
import type { ClusterAccess, ServerStatus } from '../../admin/fetch-status.ts'
import { highestApplied } from '../../admin/health.ts'
import {
  AdminRejection,
  type AdminRpc,
  callNode,
  fetchStatusAwaitingLeader,
  routeToLeader,
} from '../../admin/leader-client.ts'
import { nodeOf } from '../../admin/presence.ts'
import { countText, listText } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { OWN_CONNECTION_OPTIONS } from '../../limits.ts'
import { type Progress, runAndReport, showWaiting } from '../command-result.ts'
import { addressOf, clusterOf, type Define, type Streams, timeoutOf } from '../shared-options.ts'

/** How long a node may take to catch up before its compaction, in ms. */
const CATCH_UP_MS_MAX = 600_000
const POLL_MS = 500

export function addCompactCommand(define: Define, streams: Streams): void {
  const description = 'removes deleted and replaced values from the data files, one node at a time'
  define('compact [addresses...]', description, async (given, texts) => {
    const wanted = texts.map((text) => addressOf(text, 'compact'))
    const access = clusterOf(given)
    const options = { timeoutMs: timeoutOf(given) }
    return runAndReport(given, streams, async (progress) => {
      const fetch = () => fetchStatusAwaitingLeader(access, options)
      const servers = await fetch()
      const route = routeToLeader(servers)
      if ('why' in route) throw new DecreeError('unreachable', route.why)
      const { leader } = route
      const members = leader.members.toSorted((a, b) => compareKeys(a.address, b.address))
      const addresses = members.map(({ address }) => address)
      const unknown = wanted.find((address) => !addresses.includes(address))
      if (unknown !== undefined) throw invalid(`${unknown} is not a member; the members are ${listText(addresses)}`)
      // The leader comes last, because a compaction slows it down.
      const order = [...members.filter(({ id }) => id !== leader.id), leader]
      const chosen = order.filter(({ address }) => wanted.length === 0 || wanted.includes(address))
      const nodes: object[] = []
      const compact = async (member: MemberStatus): Promise<void> => {
        const { address } = member
        // A lagging node would keep values that the others have already deleted.
        await waitUntilCaughtUp(fetch, member, progress, access.signal)
        const compacting = compactNode(access, address === leader.address ? route.address : address)
        const { bytesBefore, bytesAfter } = await showWaiting(progress, `compacting ${address}`, compacting)
        nodes.push({ address, bytesBefore, bytesAfter })
        if (!given.json)
          streams.stdout.write(`${address}: ${sizeText(bytesBefore)} before, ${sizeText(bytesAfter)} now\n`)
      }
      for (const member of chosen) {
        await compact(member).catch((error: unknown) => {
          if (!(error instanceof DecreeError) || nodes.length === chosen.length) throw error
          const why = error.message.replace(/\.$/, '')
          const { code, outcome, subject } = error
          const left = chosen.slice(nodes.length).map(({ address }) => address)
          const message = `${why}. Not compacted: ${listText(left)}.`
          throw new DecreeError(code, message, { outcome, subject, cause: error })
        })
      }
      return { text: `compacted ${countText(nodes.length, 'node')}`, fields: { nodes } }
    })
  })
}

/** Waits until a member has all decrees that any node had at the previous check. A busy cluster is always a bit ahead. */
export async function waitUntilCaughtUp(
  fetch: () => Promise<readonly ServerStatus[]>,
  member: MemberStatus,
  progress: Pick<Progress, 'show'>,
  signal?: AbortSignal,
): Promise<void> {
  const { address } = member
  const untilMs = performance.now() + CATCH_UP_MS_MAX
  for (let before: readonly ServerStatus[] | undefined; performance.now() < untilMs; ) {
    const servers = await fetch()
    const node = nodeOf(servers, member)
    if (node?.reached && node.status.complete >= highestApplied(before ?? servers)) return
    // A node that is catching up can be too busy to respond in time.
    if (node?.reached === false && node.isTimeout !== true)
      throw new DecreeError('unreachable', `${address} cannot be reached: ${node.why}`)
    progress.show(`waiting for ${address} to ${node?.reached ? 'catch up' : 'respond'}`)
    before = servers
    await pause(POLL_MS, undefined, { signal })
  }
  throw new DecreeError('unreachable', `${address} has not caught up with the other members`)
}

async function compactNode({ credentials, signal }: ClusterAccess, address: string): Promise<CompactResponse> {
  const client = new AdminClient(address, credentials, OWN_CONNECTION_OPTIONS)
  const request: AdminRpc<CompactResponse> = (admin, ...rest) => admin.compact({}, ...rest)
  const response = await callNode(client, address, request, { signal, timeoutMs: Number.POSITIVE_INFINITY })
  client.close()
  if ('error' in response) throw response.error
  if (response.why !== '') throw new AdminRejection(`${address} was not compacted: ${response.why}`)
  return response
}
