import { countReachableMembers, peerReachability, type Reading } from './reading.ts'

/** A metric's current reading, or null if there is none. A labelled metric maps each label value to a reading. */
export type Value = number | null | ReadonlyMap<string, number>

/** A metric whose value is read from the node's state on each scrape. */
export interface ReadMetric {
  readonly type: 'gauge' | 'counter'
  readonly help: string
  /** The name of the metric's label, if any. Labels are limited in number and never contain stored data or source text. */
  readonly label?: string
  readonly read: (reading: Reading) => Value
}

const ROLES = ['forming', 'follower', 'candidate', 'leader'] as const

/** The metrics, keyed by name without the prefix `decree_`. */
export const READ_METRICS: Readonly<Record<string, ReadMetric>> = {
  build_info: {
    type: 'gauge',
    help: 'Always 1; the label contains the version of Decree.',
    label: 'version',
    read: ({ status }) => new Map([[status.version, 1]]),
  },
  role: {
    type: 'gauge',
    help: 'Whether the node has this role: 1 or 0.',
    label: 'role',
    read: ({ status }) => new Map(ROLES.map((role) => [role, flag(status.role === role)])),
  },
  leader_known: gauge('Whether the node knows of a leader: 1 or 0.', ({ status }) => flag(status.leader !== null)),
  ballot: gauge(
    'Number of attempts to become leader in the cluster, as far as the node knows.',
    (r) => r.status.ballot,
  ),
  members: gauge('Members of the cluster; 0 until it is formed.', ({ status }) => status.members.length),
  members_reachable: gauge('Members that the node can reach, including itself.', ({ status }) =>
    countReachableMembers(status),
  ),
  peer_reachable: {
    type: 'gauge',
    help: 'Whether the node can reach this member: 1 or 0.',
    label: 'peer',
    read: ({ status }) =>
      new Map(peerReachability(status).map(([address, isReachable]) => [address, flag(isReachable)])),
  },
  applied_slot: gauge('Highest slot that the node has merged.', ({ status }) => status.applied),
  complete_slot: gauge('All slots up to this one are merged and on the disk.', ({ status }) => status.complete),
  lag_slots: gauge('Chosen slots that the node knows of and has not completed.', ({ lagSlots }) => lagSlots),
  revision: gauge('Number of the last write transaction that the node has merged.', ({ status }) => status.revision),
  clock_ahead_seconds: gauge(
    "How far the machine's clock is ahead of most members' clocks; 0 if it is accurate to within a second.",
    ({ status }) => status.clockAheadMs / 1_000,
  ),
  time_ahead_seconds: gauge(
    "How far the cluster's time is ahead of most members' clocks; 0 if it is accurate to within a second.",
    ({ status }) => status.timeAheadMs / 1_000,
  ),
  data_faults: gauge(
    'Records that differ from those of another member or cannot be read; 100 at most.',
    ({ status }) => status.faults.length,
  ),
  data_missing: gauge(
    'Whether the node runs without the data of the member that had its address: 1 or 0.',
    ({ status: { members, address, id } }) => flag(members.some((one) => one.address === address && one.id !== id)),
  ),
  data_files_deleted: gauge('Whether the data files were deleted while this process ran: 1 or 0.', ({ status }) =>
    flag(Boolean(status.process?.deletedFiles)),
  ),
  data_unsaved: gauge('Whether the deleted data files have yet to be rewritten: 1 or 0.', ({ status }) =>
    flag(status.process?.deletedFiles?.saved === false),
  ),
  audit_lost_timestamp_seconds: gauge('When the audit log last lost lines.', ({ status: { auditLostMs } }) =>
    auditLostMs === undefined ? null : auditLostMs / 1_000,
  ),
  transactions_in_progress: gauge(
    'Programs that are queued, running, or waiting for their slot or the leader.',
    ({ underWay }) => underWay,
  ),
  program_cache_lookups_total: {
    type: 'counter',
    help: 'Programs looked up in the cache: found by text or by shape, or missed and parsed.',
    label: 'result',
    read: ({ status: { programs } }) =>
      new Map([
        ['text_hit', programs.textHits],
        ['shape_hit', programs.shapeHits],
        ['miss', programs.misses],
      ]),
  },
  program_cache_shapes: gauge('Number of cached program shapes.', ({ status }) => status.programs.shapes),
  program_cache_bytes: gauge('Memory used by the program cache.', ({ status }) => status.programs.bytes),
  program_limit_ratio: {
    type: 'gauge',
    help: 'Peak fraction of the cost budget or scan limit, for programs that exceeded half within the last hour.',
    label: 'program',
    read: ({ heavyPrograms }) => new Map(heavyPrograms.map(({ label, ratio }) => [label, ratio])),
  },
  program_failures_total: {
    type: 'counter',
    help: 'Failed calls of each stored program. The label "other" covers the programs that have no label.',
    label: 'program',
    read: ({ failureTotals }) => failureTotals,
  },
  program_calls_total: byProgram('Calls of each deployed program.', 'calls'),
  program_cost_total: byProgram('Cost units that each deployed program has used.', 'cost'),
  token_calls_total: byToken('counter', 'Calls with each access token.', 'calls'),
  token_cost_total: byToken('counter', 'Cost units that the calls with each access token have used.', 'cost'),
  token_failures_total: byToken('counter', 'Calls with each access token that returned an error.', 'failed'),
  token_rejections_total: byToken('counter', 'Attempts to use a token that is not valid, or no token.', 'rejected'),
  token_connections: byToken('gauge', 'Connections that have used each access token.', 'connections'),
  token_expiry_timestamp_seconds: {
    type: 'gauge',
    help: 'When an access token expires, if it is in use and expires soon.',
    label: 'token',
    read: ({ callers }) =>
      new Map(callers.filter(isExpiring).map(({ label, expiresMs = 0 }) => [label, expiresMs / 1_000])),
  },
  client_certificate_expiry_timestamp_seconds: gauge(
    "When the first of the connected clients' certificates expires, if that is soon.",
    ({ certificates }) =>
      finite(Math.min(...certificates.filter(isExpiring).map(({ expiresMs = 0 }) => expiresMs / 1_000))),
  ),
  keys: gauge('Keys that have a value.', ({ status }) => status.held.entries),
  tombstones: gauge('Records of deleted keys.', ({ status }) => status.held.tombstones),
  expiry_lag_seconds: gauge(
    'How long the oldest expired key has been waiting for its deletion.',
    ({ status }) => status.held.expiryLagMs / 1_000,
  ),
  sessions: gauge('Client session records.', ({ status }) => status.held.sessions),
  streams: gauge('Open client session streams.', ({ streams }) => streams),
  watches: gauge('Open client watches.', ({ status }) => status.held.watches),
  live_queries: gauge('Distinct live queries. Each subscription also counts as a watch.', ({ live }) => live.queries),
  live_runs_total: {
    type: 'counter',
    help: 'Runs of live queries that the node has started.',
    read: (r) => r.live.runs,
  },
  live_lag_seconds: gauge('Longest current wait of a live query for a new result.', ({ live }) => live.lagMs / 1_000),
  live_bytes: gauge('Memory that counts toward the limit for live queries.', ({ live }) => live.bytes),
  connections: gauge("Clients' connections.", ({ status }) => status.process?.clients ?? null),
  connections_max: gauge(
    'Maximum number of client connections under the limit on open files.',
    ({ status }) => status.process?.clientsMax || null,
  ),
  certificate_expiry_timestamp_seconds: gauge("When the node's TLS certificate expires.", ({ status }) => {
    const { tls = null } = status.process ?? {}
    return tls === null ? null : tls.expiresMs / 1_000
  }),
  data_bytes: gauge('Size of the data, which --max-bytes limits.', ({ status }) => status.held.usedBytes),
  data_max_bytes: gauge('Maximum size of the data, if --max-bytes sets one.', ({ maxBytes }) => finite(maxBytes)),
  data_full: gauge(
    'Whether the node is full, so that the cluster rejects writes that add data: 1 or 0.',
    ({ status }) => flag(status.held.isFull),
  ),
  data_files_bytes: gauge(
    'Size of all data files, including the write-ahead log.',
    ({ status }) => status.held.fileBytes,
  ),
  data_reclaimable_bytes: gauge(
    'Estimated disk space that compaction would release.',
    ({ status }) => status.held.reclaimableBytes,
  ),
  journal_bytes: gauge('Size of the write-ahead log with its spare files.', ({ disk }) => disk?.journalBytes ?? null),
  disk_free_bytes: gauge('Free space on the file system that holds the data.', ({ disk }) => disk?.freeBytes ?? null),
  disk_size_bytes: gauge('Size of the file system that holds the data.', ({ disk }) => disk?.sizeBytes ?? null),
  memory_bytes: gauge('Process memory, excluding mapped file pages.', ({ status }) => status.held.memoryBytes),
}

function gauge(help: string, read: (reading: Reading) => number | null): ReadMetric {
  return { type: 'gauge', help, read }
}

function byProgram(help: string, field: 'calls' | 'cost'): ReadMetric {
  const read = ({ programTotals }: Reading) => new Map(programTotals.map(([name, totals]) => [name, totals[field]]))
  return { type: 'counter', help, label: 'program', read }
}

function byToken(
  type: ReadMetric['type'],
  help: string,
  field: 'calls' | 'cost' | 'failed' | 'rejected' | 'connections',
): ReadMetric {
  const read = ({ callers, sharedTotals }: Reading) => {
    const sums = new Map<string, number>()
    for (const caller of callers) sums.set(caller.label, (sums.get(caller.label) ?? 0) + caller[field])
    if (field !== 'connections') for (const [label, totals] of sharedTotals) sums.set(label, totals[field])
    return sums
  }
  return { type, help, label: 'token', read }
}

function isExpiring({ problem }: { readonly problem: string }): boolean {
  return problem === 'expiring'
}

function flag(condition: boolean): 0 | 1 {
  return condition ? 1 : 0
}

/** Returns the limit, or null if it is missing or infinite. */
function finite(max: number): number | null {
  return Number.isFinite(max) ? max : null
}
