import type { SettingsStatus } from '../../../proto/gen/decree/v1/store.ts'
import { msText } from '../../../proto/util/number-text.ts'
import { areZoneRulesOutdated } from '../../../proto/util/zone-rules.ts'
import { PREVIOUS_RELEASE } from '../../../proto/wire/features.ts'
import { clientLine, serverLine } from '../command-lines.ts'
import { listText } from '../words.ts'
import { addressesOf, groupAddresses, type Rule, runningMembers, slowDisksOf } from './view.ts'

/**
 * The settings that should be the same on all nodes. `textOf` formats a node's value, or returns undefined if the
 * setting has no effect on that node.
 */
const SHARED_SETTINGS: readonly (readonly [flag: string, textOf: (settings: SettingsStatus) => string | undefined])[] =
  [
    ['--suspect', ({ suspectMs }) => `${suspectMs}ms`],
    ['--heartbeat', ({ heartbeatMs }) => `${heartbeatMs}ms`],
    ['--leader', ({ leader }) => leader],
    ['--rotate', describeRotation],
  ]

function describeRotation({ leader, rotateMs, rotateAuto }: SettingsStatus) {
  // `--leader nearest` disables rotation.
  if (leader === 'nearest') return undefined
  if (rotateAuto) return 'auto'
  return rotateMs === 0 ? 'off' : `${rotateMs}ms`
}

export const differingSettings: Rule = (view) => {
  const nodes = runningMembers(view)
  const differing = SHARED_SETTINGS.flatMap(([flag, textOf]) => {
    const values = groupAddresses(nodes, ({ process }) => process?.settings && textOf(process.settings))
    return values.size < 2 ? [] : [{ flag, values }]
  })
  if (differing.length === 0) return []
  const descriptions = differing.map(({ flag, values }) => {
    return `${flag} is ${Array.from(values, ([value, where]) => `${value} on ${listText(where)}`).join(', and ')}`
  })
  return {
    code: 'settings-differ',
    nodes: nodes.map(({ address }) => address),
    observed: `Settings that should be the same on all nodes differ: ${descriptions.join('; ')}.`,
    effect: 'The cluster works, but failure detection and leader selection vary from node to node.',
    remedy: 'Choose one value for each setting, and restart the nodes that use a different value, one at a time.',
  }
}

/** Reports nodes whose `--suspect` timeout is too short. The timeout must exceed the round-trip time to every peer. */
export const shortSuspectTimeout: Rule = (view) => {
  // A slow disk at either end inflates the round trip.
  const slow = slowDisksOf(view)
  return runningMembers(view).flatMap(({ address, peers, process }) => {
    const suspectMs = process?.settings?.suspectMs ?? Number.POSITIVE_INFINITY
    const far = peers.filter((peer) => (peer.roundTripMs ?? 0) >= suspectMs && !slow.has(peer.address))
    if (far.length === 0 || slow.has(address)) return []
    const longestMs = Math.max(...far.map(({ roundTripMs }) => roundTripMs ?? 0))
    return {
      code: 'suspect-short',
      nodes: [address],
      observed:
        `The round trip from ${address} to ${listText(far.map((peer) => peer.address))} takes ${msText(longestMs)}, ` +
        `but --suspect is only ${suspectMs}ms.`,
      effect: 'Nodes mistake healthy leaders for failed ones and replace them. Clients wait each time.',
      remedy: `Set --suspect to ${Math.ceil((2 * longestMs) / 50) * 50}ms or more on all nodes, and restart them one at a time.`,
    }
  })
}

export const volatileNodes: Rule = (view) => {
  const nodes = runningMembers(view).filter(({ process }) => process?.settings?.memory === true)
  if (nodes.length === 0) return []
  const addresses = nodes.map(({ address }) => address)
  const members = addressesOf(view)
  const remove = (address: string): string => {
    const others = members.filter((member) => member !== address)
    return clientLine(others.length === 0 ? members : others, `member remove ${address}`)
  }
  const isAlone = members.length === 1
  return {
    code: 'in-memory',
    nodes: addresses,
    observed: `${listText(addresses)} ${nodes.length === 1 ? 'keeps its' : 'keep their'} data in memory only (--memory).`,
    effect: 'A node that stops loses its copy, and its vote. If no majority is left then, all data is lost.',
    remedy: isAlone
      ? 'Use this for tests only. Otherwise add a node that stores its data (NEW is its address; add its --data-dir and TLS options), then remove this one:'
      : 'Use this for tests only. Otherwise remove each of these nodes, one at a time, and restart it with its other options and --data-dir instead of --memory:',
    // Remove each node from the cluster before restarting it. An in-memory node comes back empty and cannot vote, so
    // plain restarts could leave the cluster without a majority.
    commands: isAlone
      ? [serverLine('NEW', [...members, 'NEW'], '--join'), ...addresses.map(remove)]
      : addresses.flatMap((address) => [remove(address), serverLine(address, members, '--join')]),
  }
}

/**
 * Reports nodes that would refuse to restart because their `--node-ips` list contains none of the other members. A
 * partly outdated list is fine, because each node stores the full membership with its data.
 */
export const outdatedNodeIps: Rule = (view) => {
  const members = addressesOf(view)
  const lists = runningMembers(view).flatMap(({ address, process }) => {
    const nodeIps = process?.settings?.nodeIps ?? members
    const isUseful = members.length === 1 || nodeIps.some((each) => each !== address && members.includes(each))
    return isUseful ? [] : [{ address, text: `${address} has ${nodeIps.join(' ')}` }]
  })
  if (lists.length === 0) return []
  return {
    code: 'node-ips-outdated',
    nodes: lists.map(({ address }) => address),
    observed: `--node-ips lists none of the other members: ${lists.map(({ text }) => text).join('; ')}.`,
    effect: 'There is no effect yet, but the node will refuse to restart with this list.',
    remedy: `Correct the list before the next restart. The members are ${members.sort().join(' ')}`,
  }
}

export const differentVersions: Rule = (view) => {
  const nodes = runningMembers(view)
  const versions = groupAddresses(nodes, ({ version }) => version)
  if (versions.size < 2) return []
  const descriptions = Array.from(versions, ([version, where]) => `${version} on ${listText(where)}`)
  const previous = PREVIOUS_RELEASE.version
  const hasOld = [...versions.keys()].some((version) => version.localeCompare(previous, 'en', { numeric: true }) < 0)
  return {
    code: 'versions-differ',
    nodes: nodes.map(({ address }) => address),
    observed: `The nodes run different versions: ${descriptions.join(', and ')}.`,
    effect: hasOld
      ? `Nodes after ${previous} ignore the nodes before ${previous}, as if those were down.`
      : 'The versions are compatible, but new features may be unavailable until all nodes run the same version.',
    remedy: hasOld
      ? 'Upgrade one release at a time, or stop all nodes first. See docs/upgrading.md.'
      : 'Upgrade the older nodes, one at a time.',
  }
}

/** Compares all servers, because those that share a PostgreSQL store do not list each other as members. */
export const doubtfulZoneRules: Rule = ({ servers }) => {
  const nodes = servers.flatMap((server) => (server.reached ? server.status : []))
  if (!nodes.some(({ usesCalendars }) => usesCalendars)) return []
  const versions = [...groupAddresses(nodes, ({ zoneRules }) => zoneRules)]
  const areMixed = versions.length > 1
  if (!areMixed && !versions.some(([version]) => areZoneRulesOutdated(version, Date.now()))) return []
  const descriptions = versions.map(([version, where]) => `${version} on ${listText(where)}`)
  return {
    code: areMixed ? 'zone-rules-differ' : 'zone-rules-old',
    nodes: versions.flatMap(([, where]) => where),
    observed: `The time zone rules ${areMixed ? 'differ' : 'are more than a year old'}: ${descriptions.join(', and ')}.`,
    effect: areMixed
      ? 'A local time can depend on the node that runs the program. For example, a daily job can run twice.'
      : 'Local times are wrong in the zones whose rules have changed since then.',
    remedy: 'Run the same, current release of Node.js on all nodes. See docs/operating/deployment.md#time-zone-rules.',
  }
}
