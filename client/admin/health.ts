import type { StatusResponse } from '../../proto/gen/decree/v1/store.ts'
import type { ServerStatus } from './fetch-status.ts'
import { isDefinitelyDown, isReached, isUp } from './presence.ts'
import { listText } from './words.ts'

/** The reason why a cluster cannot run programs. `no-leader` occurs briefly during every leadership change. */
export type Standstill = 'no-answer' | 'no-access' | 'several-clusters' | 'no-cluster' | 'no-majority' | 'no-leader'

/** The health of a cluster, based on the status of its servers. */
export interface Health {
  /**
   * The leader's address, or null if there is no leader. If this client cannot reach the leader, the address comes from
   * the other nodes.
   */
  readonly leader: string | null
  /**
   * The number of running members. A member counts as running if it responded, or if a responding node is in contact
   * with it.
   */
  readonly up: number
  readonly members: number
  /**
   * The result of comparing the nodes' state hashes. Two values mean that the comparison was inconclusive:
   * - `incomparable`: the hashes were taken at different slots, which is normal while programs run.
   * - `incomplete`: some nodes returned no hash.
   */
  readonly states: 'not asked' | 'agree' | 'differ' | 'incomparable' | 'incomplete'
  /** Whether programs can run: there is a leader, a majority is up, and no node's data is known to have diverged. */
  readonly isHealthy: boolean
  /** The reason why the cluster cannot run programs, or null if it can. */
  readonly standstill: Standstill | null
  /** A summary in one sentence. */
  readonly summary: string
}

export function assessHealth(servers: readonly ServerStatus[]): Health {
  const responses = servers.flatMap((server) => (server.reached ? [server.status] : []))
  const formed = responses.filter(({ cluster }) => cluster !== '')
  const clusters = new Set(formed.map(({ cluster }) => cluster))
  const members = authoritativeStatus(servers)?.members ?? []
  const running = members.filter((member) => isUp(servers, member))
  const up = running.length
  const unseen = running.filter((member) => !isReached(servers, member))
  // If the leader is unreachable from here, use what the other nodes report.
  const leader =
    withHighestBallot(formed.filter(({ role }) => role === 'leader')) ??
    unseen.find(({ id }) => id === withHighestBallot(formed)?.leader)
  const unhashed = servers.flatMap((server) => {
    if (!server.reached || server.status.cluster === '' || server.unhashed === undefined) return []
    return [`${server.address} (${server.unhashed})`]
  })
  const states = compareStates(formed, unhashed.length > 0)
  const head = { leader: leader?.address ?? null, up, members: members.length, states }
  const healthy = (summary: string) => ({ ...head, isHealthy: true, standstill: null, summary })
  const unhealthy = (summary: string, standstill: Standstill | null = null) => {
    return { ...head, isHealthy: false, standstill, summary }
  }

  const isRejected = servers.some((server) => !server.reached && server.isRejection)
  if (responses.length === 0) {
    return isRejected
      ? unhealthy('no node can be queried: check the access token and the TLS settings', 'no-access')
      : unhealthy('no node can be reached', 'no-answer')
  }
  if (clusters.size > 1) {
    const summary = `these nodes belong to ${clusters.size} separate clusters`
    return unhealthy(summary, 'several-clusters')
  }
  if (formed.length === 0) {
    const empty = listText(responses.map(({ address }) => address))
    // With the wrong credentials, a healthy cluster can look empty. Nodes with data reject our request, but empty nodes
    // accept it because they do not require an access token.
    if (isRejected) {
      const why = 'and the other nodes cannot be queried: check the access token and the TLS settings'
      return unhealthy(`${empty} ${responses.length === 1 ? 'has' : 'have'} no data, ${why}`, 'no-access')
    }
    const knownMembers = responses.find((node) => node.members.length > 0)?.members ?? []
    if (knownMembers.length > 0) {
      const cluster = `the cluster of ${listText(knownMembers.map(({ address }) => address).sort())}`
      return unhealthy(
        `${empty} ${responses.length === 1 ? 'is' : 'are'} outside ${cluster}, which cannot be reached from here`,
        'no-answer',
      )
    }
    const missing = servers.flatMap((server) => (server.reached ? [] : [server.address]))
    const awaited = missing.length === 0 ? 'the others' : listText(missing)
    return unhealthy(`these nodes have not formed a cluster yet: they are waiting for ${awaited}`, 'no-cluster')
  }
  const count = `${up} of ${members.length} nodes ${up === 1 ? 'is' : 'are'} up`
  if (2 * up <= members.length) {
    const isCertain = members.every((member) => running.includes(member) || isDefinitelyDown(servers, member))
    return isCertain
      ? unhealthy(`${count}: no majority, so no programs can run`, 'no-majority')
      : unhealthy(
          `only ${up} of ${members.length} nodes can be reached, and the others are down or cut off: no majority, so no programs can run here`,
          'no-majority',
        )
  }
  if (leader === undefined) return unhealthy(`${count}, but there is no leader`, 'no-leader')
  const addresses = listText(unseen.map(({ address }) => address).sort())
  const hidden = unseen.length === 0 ? '' : ` (${addresses} cannot be reached from here)`
  const lead = `${count}, ${leader.address} leads${hidden}`
  switch (states) {
    case 'differ':
      return unhealthy(`${lead}, and nodes at the same slot hold different states, which indicates a bug in Decree`)
    case 'incomplete': {
      const nodes = unhashed.length === 1 ? 'node' : 'nodes'
      return unhealthy(`${lead}; ${unhashed.length} ${nodes} did not return a hash: ${unhashed.join(', ')}`)
    }
    case 'agree':
      return healthy(`${lead}, all that ${unseen.length === 0 ? 'are up' : 'respond'} hold the same state`)
    case 'incomparable':
      return healthy(`${lead}; their states are at different slots: retry when the cluster is idle`)
    case 'not asked':
      return healthy(lead)
  }
}

/** Returns the leader's status. If no leader responded, returns the status of the node with the highest ballot. */
export function authoritativeStatus(servers: readonly ServerStatus[]): StatusResponse | undefined {
  const formed = servers.flatMap((server) => (server.reached && server.status.cluster !== '' ? [server.status] : []))
  return withHighestBallot(formed.filter(({ role }) => role === 'leader')) ?? withHighestBallot(formed)
}

/**
 * Whether the servers store their data in PostgreSQL. Such a server does not run Paxos, so it reports itself as the
 * leader with ballot 0.
 */
export function usesPostgres(servers: readonly ServerStatus[]): boolean {
  const status = authoritativeStatus(servers)
  return status?.role === 'leader' && status.ballot === 0
}

/**
 * Returns the node with the highest ballot. Several nodes can claim to be leader, because a former leader may not know
 * yet that it has been replaced.
 */
function withHighestBallot(nodes: readonly StatusResponse[]): StatusResponse | undefined {
  return [...nodes].sort((a, b) => b.ballot - a.ballot)[0]
}

function compareStates(nodes: readonly StatusResponse[], isIncomplete: boolean): Health['states'] {
  const hashed = nodes.filter(({ stateHash }) => stateHash.length > 0)
  if (hashed.length === 0) return isIncomplete ? 'incomplete' : 'not asked'
  // A node that is catching up can apply slots out of order. Its hash is not comparable until it has filled the gaps,
  // so skip it.
  const whole = hashed.filter(({ hashSlot, complete }) => hashSlot === complete)
  const slots = new Set(whole.map(({ hashSlot }) => hashSlot))
  const states = new Set(whole.map(({ hashSlot, stateHash }) => `${hashSlot} ${stateHash.toString('hex')}`))
  if (states.size > slots.size) return 'differ'
  if (isIncomplete) return 'incomplete'
  return slots.size === 1 && whole.length === nodes.length ? 'agree' : 'incomparable'
}

/** Returns the highest slot that any server has applied. Replication lag is measured against this slot. */
export function highestApplied(servers: readonly ServerStatus[]): number {
  return Math.max(0, ...servers.map((server) => (server.reached ? server.status.applied : 0)))
}
