import { type ClusterAccess, fetchClusterStatus, fetchNodeStatus, reportedAddresses } from '../../admin/fetch-status.ts'
import { usesPostgres } from '../../admin/health.ts'
import { invalid } from '../../arguments.ts'

export const SEVERAL_CLUSTERS = 'the servers belong to different clusters'

/**
 * Replaces the given addresses that do not respond with those of the members. An absent server cannot be checked, and
 * may return with an old copy of the store. Returns undefined if there is nothing to replace.
 */
export async function replaceAbsentServers(access: ClusterAccess): Promise<readonly string[] | undefined> {
  if (access.servers.length === 1) return undefined
  const all = await Promise.all(access.servers.map((address) => fetchNodeStatus(access, address)))
  const known = new Set(all.flatMap((each) => (each.reached ? [each.address, ...reportedAddresses(each.status)] : [])))
  return known.size === 0 || access.servers.every((address) => known.has(address)) ? undefined : [...known]
}

/** Returns the given addresses and those of the members. Throws unless the servers that respond have the same store. */
export async function findServers(
  access: ClusterAccess,
  readEpoch: (address: string) => Promise<unknown>,
): Promise<readonly string[]> {
  const found = await fetchClusterStatus(access)
  // That list has each node's id only once.
  const omitted = access.servers.filter((given) => !found.some(({ address }) => address === given))
  const all = [...found, ...(await Promise.all(omitted.map((address) => fetchNodeStatus(access, address))))]
  const formed = all.flatMap((each) => (each.reached && each.status.cluster !== '' ? each : []))
  const hasEpochs = formed.length > 1 && usesPostgres(found)
  const epochs = hasEpochs ? await Promise.all(formed.map(({ address }) => readEpoch(address))) : []
  for (const [i, { address, status: a }] of formed.entries())
    for (const [j, { address: other, status: b }] of formed.entries()) {
      // A copy has the store's id, but another epoch in its database, or the same node at another address.
      const isCopy = (epochs[i] && epochs[j] && epochs[i] !== epochs[j]) || (a.id === b.id && a.address !== b.address)
      if (isCopy || a.cluster !== b.cluster)
        throw invalid(`${SEVERAL_CLUSTERS}: ${address}, ${other}; correct --server-ip`)
    }
  return all.map(({ address }) => address)
}
