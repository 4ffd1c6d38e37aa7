import { clientLine } from '../command-lines.ts'
import type { ServerStatus } from '../fetch-status.ts'
import { assessHealth, type Standstill } from '../health.ts'
import { toleratedFailures } from '../member-list.ts'
import { isDefinitelyDown, isUp, nodeOf } from '../presence.ts'
import { countText, listText } from '../words.ts'
import {
  addressesOf,
  type FindingDraft,
  groupAddresses,
  membersOf,
  type Rule,
  runningMembers,
  type View,
} from './view.ts'

export const standstill: Rule = (view) => {
  const why = assessHealth(view.servers).standstill
  return why === null ? [] : [EXPLAIN[why](view)]
}

/** Lists the servers that returned no status, each with the reason. */
function describeUnreachableServers(servers: readonly ServerStatus[]): string {
  return listText(servers.flatMap((server) => (server.reached ? [] : [`${server.address} (${server.why})`])))
}

/**
 * Returns a sentence that lists the empty nodes, which are reachable but belong to no cluster. Returns an empty string
 * if there are no such nodes.
 */
function describeEmptyNodes(servers: readonly ServerStatus[]): string {
  const empty = servers.flatMap((server) => (server.reached ? [server.status.address] : []))
  if (empty.length === 0) return ''
  return ` ${listText(empty)} ${empty.length === 1 ? 'is' : 'are'} running without data, outside the cluster.`
}

const IF_GONE =
  'If they are gone for good, save the remaining data with `backup --survivors`, and restore it in a new cluster.'

const EXPLAIN: Readonly<Record<Standstill, (view: View) => FindingDraft>> = {
  'no-answer': ({ servers }) => {
    const empty = describeEmptyNodes(servers)
    const nodes = servers.map(({ address }) => address)
    // No member responded, so we do not know the member list and cannot suggest a command to start the nodes. Guessing
    // is unsafe: a node with only its own address in `--node-ips` would create a separate cluster.
    return {
      code: 'no-answer',
      nodes,
      observed: `No ${empty === '' ? 'node' : 'member'} answers: ${describeUnreachableServers(servers)}.${empty}`,
      effect:
        'If these are all the nodes and they are down, the cluster is unavailable. Nothing that was written is lost. If only this ' +
        'machine cannot reach them, the cluster works.',
      remedy:
        'Check the addresses, and whether this machine can reach them. If they are right, start the nodes as they were ' +
        'started before, with their existing data. The last log line of each node says why it exited.',
    }
  },
  'no-access': ({ servers }) => {
    const rejected = servers.flatMap((server) => (!server.reached && server.isRejection ? [server] : []))
    return {
      code: 'no-access',
      nodes: rejected.map(({ address }) => address),
      observed: `No member could be examined: ${describeUnreachableServers(servers)}.${describeEmptyNodes(servers)}`,
      effect:
        `${listText(rejected.map(({ address }) => address))} ${rejected.length === 1 ? 'is' : 'are'} running, but ` +
        `${rejected.length === 1 ? 'its' : 'their'} status is not accessible to this command, so it is not known whether the cluster ` +
        'works. Clients with the same access token and certificate are rejected as well.',
      remedy:
        'Do not restart the nodes. Give this command the required credentials: a valid access token in DECREE_TOKEN or ' +
        '--token-file, and with TLS, --ca, --cert and --key; without TLS, none of these three. If the certificate of a ' +
        'node is wrong or has expired, replace its files; the node reloads them automatically.',
    }
  },
  'several-clusters': ({ servers }) => {
    const formed = servers.flatMap((server) => (server.reached && server.status.cluster !== '' ? [server.status] : []))
    const clusters = [...groupAddresses(formed, ({ cluster }) => cluster).values()]
    return {
      code: 'several-clusters',
      nodes: clusters.flat(),
      observed: `These are ${clusters.length} separate clusters: ${clusters.map(listText).join('; ')}.`,
      effect: 'They share no data. What callers read depends on the node that they connect to.',
      remedy:
        'If that is intended, examine one cluster at a time, and give callers the addresses of one cluster only. ' +
        'Otherwise decide which one has the right data, and move the nodes of the others into it: stop them, put their ' +
        'data directories aside, and start them with --join.',
      commands: clusters.map((addresses) => clientLine(addresses, 'doctor')),
    }
  },
  'no-cluster': ({ servers }) => {
    const waiting = servers.flatMap((server) => (server.reached ? [server.status] : []))
    const lists = groupAddresses(waiting, ({ process }) => process?.settings?.nodeIps.join(' '))
    const missing = servers.flatMap((server) => (server.reached ? [] : [server.address]))
    const finding = {
      code: 'no-cluster',
      nodes: waiting.map(({ address }) => address),
      effect:
        'The cluster is unavailable until it has formed, which requires all of its nodes to be running at the same time.',
    } as const
    if (lists.size > 1) {
      const descriptions = Array.from(lists, ([list, nodes]) => `${listText(nodes)} with ${list}`)
      return {
        ...finding,
        observed: `The nodes cannot form a cluster, because their --node-ips differ: ${descriptions.join('; ')}.`,
        remedy: 'Restart the nodes with the same --node-ips, listing all of them.',
      }
    }
    if (missing.length > 0) {
      const all = servers.map(({ address }) => address).sort()
      return {
        ...finding,
        observed: `${listText(finding.nodes)} cannot form a cluster without ${listText(missing)}.`,
        remedy:
          `Start ${listText(missing)}. A node that has run before needs its original --data-dir or --store. A new node ` +
          `needs --node-ips ${all.join(' ')}`,
      }
    }
    return {
      ...finding,
      observed: `${listText(finding.nodes)} ${finding.nodes.length === 1 ? 'has' : 'have'} not formed a cluster yet.`,
      remedy: 'Wait a few seconds. If that does not help, the last warning in the log of each node gives the reason.',
    }
  },
  'no-majority': (view) => {
    const members = membersOf(view)
    const up = members.flatMap((member) => (isUp(view.servers, member) ? [member.address] : [])).sort()
    const lacking = -toleratedFailures(view.servers, members)
    const finding = {
      code: 'no-majority',
      nodes: up,
      observed: `Only ${up.length} of ${countText(members.length, 'member')} ${up.length === 1 ? 'is' : 'are'} running.`,
    } as const
    // A member has lost its data if the node at its address responds but does not identify itself as that member.
    const lost = members.filter(
      (member) => !up.includes(member.address) && nodeOf(view.servers, member)?.reached !== false,
    )
    const empty = lost.map(({ address }) => address)
    if (2 * empty.length >= members.length) {
      return {
        ...finding,
        effect:
          `The cluster is unavailable: calls fail with \`timeout\`. ${listText(empty)} are running without their data, and the others ` +
          'do not form a majority. They may be missing the latest writes.',
        remedy:
          'If that data still exists, for example on disks that are not mounted, restart these nodes on it. If it is lost, ' +
          'this cluster cannot run again: back up the remaining nodes with the command below, and restore it in a new cluster.',
        commands: [clientLine(up, 'backup --survivors survivors.gz')],
      }
    }
    const silent = members.filter((member) => !up.includes(member.address) && !isDefinitelyDown(view.servers, member))
    if (silent.length > 0) {
      const others = listText(silent.map(({ address }) => address).sort())
      const [it, itself] = up.length === 1 ? ['it', 'it is'] : ['they', 'they are']
      return {
        ...finding,
        observed: `Only ${listText(up)} can be reached, and ${it} ${up.length === 1 ? 'receives' : 'receive'} no messages from ${others}.`,
        effect:
          `Calls to ${listText(up)} fail with \`timeout\`. If the others are down, the cluster is unavailable. If ${itself} cut ` +
          'off from them, they may work without it. Nothing that was written is lost.',
        remedy:
          'Log in to the other machines. If their nodes are running, repair the network between the machines. If not, start ' +
          `${lacking === 1 ? 'at least one' : `${lacking} or more`} of them with their existing data. The cluster then recovers immediately. ${IF_GONE}`,
      }
    }
    return {
      ...finding,
      effect: 'The cluster is unavailable: calls fail with `timeout`. Nothing that was written is lost.',
      remedy:
        `Start ${lacking === 1 ? 'at least one' : `${lacking} or more`} of the missing nodes with their existing data. ` +
        `The cluster then recovers immediately. ${IF_GONE}`,
    }
  },
  'no-leader': (view) => ({
    code: 'no-leader',
    nodes: runningMembers(view).map(({ address }) => address),
    observed: `${runningMembers(view).length} of ${countText(membersOf(view).length, 'member')} are running, but there is no leader.`,
    effect: 'The cluster is unavailable until a leader is elected, which usually takes a fifth of a second.',
    remedy:
      'Wait a few seconds, and examine the cluster again. If there is still no leader, the nodes cannot reach each other ' +
      'or are too busy: see the other findings, and the last lines of their logs.',
    commands: [clientLine(addressesOf(view), 'doctor')],
  }),
}
