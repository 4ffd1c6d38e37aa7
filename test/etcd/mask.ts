/**
 * Patterns and replacements for output that varies between runs, or between etcd and Decree, in ways that do not matter
 * to applications.
 */
const MASKS: readonly (readonly [RegExp, string])[] = [
  [/"(cluster_id|member_id|leader|ID)":"?\d+"?/g, '"$1":ID'],
  [/"(rev|revision|raft_term|raftTerm|raftIndex|raftAppliedIndex|dbSize|dbSizeInUse)":"?\d+"?/g, '"$1":N'],
  [/"(ClusterID|MemberID|RaftTerm|Revision)" : \d+/g, '"$1" : N'],
  [/"(ts|target)":"[^"]*"/g, '"$1":…'],
  [/"name":"[^"]*"/g, '"name":NAME'],
  [/(http:\/\/)?127(\.\d+){3}:\d+/g, 'ADDRESS'],
  [/took = [\d.]+m?s/g, 'took = TIME'],
  [/\b3\.[45]\.\d+/g, '3.N.N'],
  // The output lines of `etcdctl endpoint status` and `etcdctl member list`.
  [
    /^(ADDRESS), [0-9a-f]+, (3\.N\.N), [\d.]+ [kM]?B, (true|false), false, \d+, \d+, \d+/gm,
    '$1, ID, $2, SIZE, $3, false, N, N, N',
  ],
  [/^[0-9a-f]+, started, [^,]+, /gm, 'ID, started, NAME, '],
  // The test takes a few seconds, so a 500-second lease may have anywhere from 480 to 500 seconds left.
  [/(remaining\(|"ttl":)(4[89]\d|500)(?!\d)/g, '$1LEFT'],
]

const REVISION_OF_KEY = /(['"]?(?:create|mod)_?revision['"]? ?: ?['"]?)(\d+)/gi

/**
 * Normalizes output from etcd and Decree for comparison. Lease ids become LEASE1, LEASE2, ... in order of appearance.
 * Key revisions become R1, R2, ... from oldest to newest.
 */
export function mask(output: string): string {
  const revisions = [...new Set([...output.matchAll(REVISION_OF_KEY)].map((match) => Number(match[2])))]
  revisions.sort((a, b) => a - b)
  const ranked = output.replace(REVISION_OF_KEY, (_, name, revision) => {
    return `${name}R${revisions.indexOf(Number(revision)) + 1}`
  })
  const masked = MASKS.reduce((text, [pattern, replacement]) => text.replace(pattern, replacement), ranked)
  const leases: bigint[] = []
  const label = (id: bigint): string => {
    if (!leases.includes(id)) leases.push(id)
    return `LEASE${leases.indexOf(id) + 1}`
  }
  return masked
    .replace(/("(?:lease|id)" ?: ?"?)([1-9]\d*)/gi, (_, name, id) => name + label(BigInt(id)))
    .replace(/\b[0-9a-f]{12,16}\b/g, (id) => label(BigInt(`0x${id}`)))
}
