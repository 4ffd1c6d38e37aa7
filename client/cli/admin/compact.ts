import { setTimeout as pause } from 'node:timers/promises'
import { AdminClient, type CompactResponse } from '../../../proto/gen/decree/v1/store.ts'
import { sizeText } from '../../../proto/util/size.ts'
import type { ClusterAccess, FetchStatusOptions, ServerStatus } from '../../admin/fetch-status.ts'
import { highestApplied } from '../../admin/health.ts'
import {
  AdminRejection,
  type AdminRpc,
  callNode,
  fetchStatusAwaitingLeader,
  routeToLeader,
} from '../../admin/leader-client.ts'
import { readyToStop } from '../../admin/ready-to-stop.ts'
import { countText, listText } from '../../admin/words.ts'
import { invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { OWN_CONNECTION_OPTIONS } from '../../limits.ts'
import { type Progress, runAndReport, showWaiting } from '../command-result.ts'
import { addressOf, clusterOf, type Define, type Streams, timeoutOf } from '../shared-options.ts'

/** How long a node may take to catch up before or after its compaction, in ms. */
const CATCH_UP_MS_MAX = 600_000
const POLL_MS = 500

export function addCompactCommand(define: Define, streams: Streams): void {
  const description = 'shrinks the data files and removes deleted values from them, one node at a time'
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
      const members = leader.members.map(({ address }) => address).sort()
      const unknown = wanted.find((address) => !members.includes(address))
      if (unknown !== undefined) throw invalid(`${unknown} is not a member; the members are ${listText(members)}`)
      // The leader comes last, so that the leadership moves only once.
      const order = [...members.filter((address) => address !== leader.address), leader.address]
      const chosen = order.filter((each) => wanted.length === 0 || wanted.includes(each))
      const nodes: object[] = []
      const compact = async (address: string): Promise<void> => {
        // A lagging node would copy values that the others have already deleted.
        await waitUntilCaughtUp(fetch, address, progress, access.signal)
        // A smaller cluster cannot spare any node.
        if (members.length > 2) await waitUntilSpare(access, address, options, nodes.length > 0, progress)
        const compacting = compactNode(access, address === leader.address ? route.address : address)
        const { bytesBefore, bytesAfter } = await showWaiting(progress, `compacting ${address}`, compacting)
        nodes.push({ address, bytesBefore, bytesAfter })
        if (!given.json)
          streams.stdout.write(`${address}: ${sizeText(bytesBefore)} before, ${sizeText(bytesAfter)} now\n`)
        await waitUntilCaughtUp(fetch, address, progress, access.signal)
      }
      for (const address of chosen) {
        await compact(address).catch((error: unknown) => {
          if (!(error instanceof DecreeError) || nodes.length === chosen.length) throw error
          const status = statusAt(servers, address)
          const why =
            error.code === 'version_mismatch' && status !== undefined
              ? `${address} runs version ${status.version}, which cannot compact its data file. Upgrade it first`
              : error.message.replace(/\.$/, '')
          const { code, outcome, subject } = error
          const message = `${why}. Not compacted: ${listText(chosen.slice(nodes.length))}.`
          throw new DecreeError(code, message, { outcome, subject, cause: error })
        })
      }
      return { text: `compacted ${countText(nodes.length, 'node')}`, fields: { nodes } }
    })
  })
}

function statusAt(servers: readonly ServerStatus[], address: string) {
  return servers.flatMap((server) => (server.reached && server.status.address === address ? server.status : []))[0]
}

/** Waits until a member has all decrees that any node had at the previous check. A busy cluster is always a bit ahead. */
export async function waitUntilCaughtUp(
  fetch: () => Promise<readonly ServerStatus[]>,
  address: string,
  progress: Pick<Progress, 'show'>,
  signal?: AbortSignal,
): Promise<void> {
  const untilMs = performance.now() + CATCH_UP_MS_MAX
  for (let before: readonly ServerStatus[] | undefined; performance.now() < untilMs; ) {
    const servers = await fetch()
    const status = statusAt(servers, address)
    if (status !== undefined && status.complete >= highestApplied(before ?? servers)) return
    const node = servers.find((server) => server.address === address)
    // A node that is catching up can be too busy to respond in time.
    if (status === undefined && node?.reached === false && node.isTimeout !== true)
      throw new DecreeError('unreachable', `${address} cannot be reached: ${node.why}`)
    progress.show(`waiting for ${address} to ${status === undefined ? 'respond' : 'catch up'}`)
    before = servers
    await pause(POLL_MS, undefined, { signal })
  }
  throw new DecreeError('unreachable', `${address} has not caught up with the other members`)
}

/** Waits until the other members form a majority, because a node can fall behind during its compaction. */
async function waitUntilSpare(
  access: ClusterAccess,
  address: string,
  options: FetchStatusOptions,
  mayWait: boolean,
  progress: Progress,
): Promise<void> {
  const untilMs = performance.now() + (mayWait ? CATCH_UP_MS_MAX : 0)
  for (;;) {
    const { why } = await readyToStop(access, address, options)
    if (why === null) return
    if (performance.now() > untilMs) throw new DecreeError('unreachable', `${address} was not compacted: ${why}`)
    progress.show(`waiting to compact ${address}: ${why}`)
  }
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
