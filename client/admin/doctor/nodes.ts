import type { StatusResponse } from '../../../proto/gen/decree/v1/store.ts'
import { clientLine } from '../command-lines.ts'
import type { NoStatus } from '../fetch-status.ts'
import { highestApplied } from '../health.ts'
import { changeOf, toleranceText, toleratedFailures } from '../member-list.ts'
import { hasRecentPeerContact, isDefinitelyDown, isReached, isStalledBySyncs, nodeOf, silenceOf } from '../presence.ts'
import { countText, durationText, listText } from '../words.ts'
import {
  earlierStatus,
  type FindingDraft,
  isSilent,
  membersOf,
  type Rule,
  runningMembers,
  slowDisksOf,
  type View,
} from './view.ts'

/** Reports members that are down or unreachable from this client. */
export const missingNodes: Rule = (view) => {
  const { servers } = view
  const members = membersOf(view)
  const slow = slowDisksOf(view)
  return members.flatMap((member) => {
    if (isReached(servers, member) || slow.has(member.address)) return []
    const { address } = member
    const node = nodeOf(servers, member)
    if (node === undefined || node.reached) return [missingDataFinding(address, view)]
    if (hasRecentPeerContact(servers, member)) return [unreachableFinding(node)]
    const silentMs = silenceOf(servers, member)
    const since = silentMs === null ? '' : ` The other nodes have not heard from it for ${durationText(silentMs)}.`
    if (node.isRejection) return [tlsFailureFinding(node, since, toleranceOf(view))]
    return {
      code: 'node-down',
      nodes: [address],
      observed: `${address} ${isDefinitelyDown(servers, member) || toleratedFailures(servers, members) >= 0 ? 'is down' : 'does not answer'}: ${node.why}.${since}`,
      effect: toleranceOf(view),
      remedy:
        'Start it again with its original command, so that it finds its data: the same --data-dir or --store, in the same ' +
        'working directory. It catches up by itself. The last line of its log says why it exited. If the process still ' +
        'exists, it is hung or its network is down.',
    }
  })
}

function missingDataFinding(address: string, view: View): FindingDraft {
  const canJoin = toleratedFailures(view.servers, membersOf(view)) >= 0
  const whenLost = canJoin
    ? 'If the data is lost, let the node join as a new member, which copies everything from the others.'
    : 'A node whose data is lost can only join again when a majority is running: see the first finding.'
  const up = runningMembers(view).map((node) => node.address)
  return {
    code: 'node-without-data',
    nodes: [address],
    observed: `The node at ${address} is running without the data of the member that had this address.`,
    effect: toleranceOf(view),
    remedy: `If the data still exists, for example on a disk that is not mounted, restart the node on it. ${whenLost}`,
    commands: canJoin ? [clientLine(up, `member replace ${address}`)] : [],
  }
}

/**
 * Reports a node with a TLS problem, and advises against a restart. Nodes reload their certificates automatically, and
 * a restart would fail if the certificate has expired.
 */
function tlsFailureFinding({ address, why }: NoStatus, since: string, effect: string): FindingDraft {
  return {
    code: 'node-down',
    nodes: [address],
    observed: `${address} is running, but TLS connections to it fail: ${why}.${since}`,
    effect,
    remedy:
      'Do not restart it. Compare its certificate with those of the other nodes, and replace its files if they are wrong or ' +
      'have expired; it reloads them automatically. Only changed --tls options need a restart.',
  }
}

function unreachableFinding({ address, why, isRejection = false }: NoStatus): FindingDraft {
  return {
    code: 'node-unreachable',
    nodes: [address],
    observed: `${address} cannot be reached from here (${why}), but the other nodes are in contact with it.`,
    effect:
      'The cluster works. Clients on this machine are slower while this node is the leader, because other nodes must ' +
      'forward their requests to it.',
    remedy: isRejection
      ? 'Compare the access token and the certificates of this command with what that node requires.'
      : 'Allow connections from this machine to that address: check firewall, routes and name resolution.',
  }
}

/** Returns a sentence that states how many more node failures the cluster can tolerate. */
function toleranceOf(view: View): string {
  const spare = toleratedFailures(view.servers, membersOf(view))
  if (spare < 0) return 'The remaining nodes do not form a majority.'
  const rest = spare === 0 ? 'but it stops when one more node fails' : `and it still ${toleranceText(spare)}`
  return `The other nodes are enough for the cluster to work, ${rest}.`
}

export const cutOffNodes: Rule = (view) => {
  const nodes = runningMembers(view)
  const slow = slowDisksOf(view)
  const isStalled = (node: StatusResponse, { address }: StatusResponse): boolean => {
    const silentMs = node.peers.find((peer) => peer.address === address)?.silentMs
    return [node.address, address].some((each) => isStalledBySyncs(silentMs, slow.get(each)))
  }
  const isolated = nodes.flatMap((node) => {
    const peers = nodes.filter(
      (peer) =>
        isSilent(node, peer) &&
        !isStalled(node, peer) &&
        isSilent(earlierStatus(view, node), earlierStatus(view, peer)),
    )
    return peers.length === 0 ? [] : [{ node: node.address, peers: peers.map(({ address }) => address) }]
  })
  if (isolated.length === 0) return []
  const descriptions = isolated.map(({ node, peers }) => `${node} receives no messages from ${listText(peers)}`)
  return {
    code: 'nodes-cut-off',
    nodes: isolated.map(({ node }) => node),
    observed: `Running nodes cannot reach each other: ${descriptions.join('; ')}.`,
    effect: 'The cluster works as long as one node reaches a majority. Clients of the other nodes wait or fail.',
    remedy:
      'Each node must reach the address of every other one: check network and firewall on these machines. A node that ' +
      'hangs or is very busy looks the same.',
  }
}

/**
 * Reports members that are more than about a second behind the others. Nodes that are joining or leaving are covered by
 * `stuckChange` instead, and those with a slow disk by `constantlySlowDisks`.
 */
export const laggingNodes: Rule = (view) => {
  const { servers, before } = view
  const leaving = changeOf(servers)?.remove?.id
  const slow = slowDisksOf(view)
  return runningMembers(view).flatMap(({ id, address, complete }) => {
    if (complete >= highestApplied(before) || id === leaving || slow.has(address)) return []
    const lacking = highestApplied(servers) - complete
    return {
      code: 'node-behind',
      nodes: [address],
      observed: `${address} is behind the others: it is missing the latest ${countText(lacking, 'decree')} (batches of writes).`,
      effect: 'The cluster works. If another node fails, callers may have to wait until this one has caught up.',
      remedy:
        'It catches up automatically; examine the cluster again in a minute. If it is still behind then, its CPU, disk ' +
        'or network is too slow for the load: compare its machine with the others.',
      commands: [clientLine([address], 'doctor')],
    }
  })
}
