import { readdir, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { ANONYMOUS } from '../access/index.ts'
import type { ApiHandler, LoadStatus, NodeStatus } from '../api/index.ts'
import type { CallerLoads } from '../exec/index.ts'

/** What the exporter reads from a node on each scrape. */
export interface ReadableNode extends Pick<ApiHandler, 'watches' | 'gatekeeper'> {
  readonly callers?: Pick<CallerLoads, 'programs' | 'shared'>
  status(wantsHash: boolean): Promise<NodeStatus>
  load?(): LoadStatus
  /** See `ProgramFailures.totals`. */
  readonly failureTotals?: ReadonlyMap<string, number>
  /** The number of slots that are known to be chosen but have not yet been durably applied on this node. */
  readonly lagSlots: number
  /** Whether the node has yet to catch up with the leader. See `LagMonitor`. */
  readonly isBehind?: boolean
  /** See `WarmPrograms.isCold`. */
  readonly isCold?: boolean
  /** The addresses of the nodes that must respond before this node can form or join a cluster. */
  readonly awaited?: readonly string[]
  readonly stopping: boolean
}

/** A node that runs in this process. */
export interface RunningNode {
  readonly node: ReadableNode
  /** Returns the number of open client streams. */
  readonly countStreams: () => number
}

/** A snapshot of a node's state, from which its metrics are computed. */
export type Reading = Awaited<ReturnType<typeof readNode>>

/**
 * Reads the state from which a node's metrics are computed. `dataDirectory` is null if the data is in memory.
 * `maxBytes` is the data limit set by `--max-bytes`, or `Infinity` if there is no limit. Tokens are labelled with their
 * names if `scraper` is an administrator, and otherwise with their ids.
 */
export async function readNode(
  { node, countStreams }: RunningNode,
  dataDirectory: string | null,
  maxBytes: number,
  scraper = ANONYMOUS,
) {
  const load = node.load?.()
  const showsNames = node.gatekeeper?.authenticate(scraper)?.isAdmin === true
  const callers = (load?.callers ?? []).map((caller) => ({ ...caller, label: tokenLabel(caller, showsNames) }))
  const status = await node.status(false)
  // The directory may have been deleted with the files. The other metrics must remain available to report that.
  const ignoreIfDeleted = (error: unknown) => (status.process?.deletedFiles ? null : Promise.reject(error))
  return {
    status,
    lagSlots: node.lagSlots,
    /** The number of programs that this node has received but not yet answered. */
    underWay: load?.waiting ?? 0,
    heavyPrograms: load?.heavy ?? [],
    failureTotals: node.failureTotals ?? null,
    programTotals: [...(node.callers?.programs ?? [])],
    callers: callers.filter(({ kind }) => kind !== 'certificate'),
    /** The counters of the labels that several callers share. */
    sharedTotals: Object.entries(node.callers?.shared ?? {}).map(([name, counts]) => [`(${name})`, counts] as const),
    certificates: callers.filter(({ kind }) => kind === 'certificate'),
    streams: countStreams(),
    live: node.watches?.liveStats ?? { queries: 0, runs: 0, lagMs: 0, bytes: 0 },
    maxBytes,
    disk: dataDirectory === null ? null : await readDisk(dataDirectory).catch(ignoreIfDeleted),
  }
}

/** The parentheses cannot occur in a token's name. Addresses are never labels, because their number has no limit. */
function tokenLabel({ kind, name, label }: LoadStatus['callers'][number], showsNames: boolean): string {
  if (kind !== 'token') return '(none)'
  return (showsNames ? name : label) || '(unknown)'
}

/** The file name prefix of the write-ahead log. */
const JOURNAL_FILE_PREFIX = 'journal-'

/** Returns disk usage statistics for a data directory. */
async function readDisk(directory: string) {
  const names = (await readdir(directory)).filter((name) => name.startsWith(JOURNAL_FILE_PREFIX))
  const sizes = await Promise.all(names.map((name) => sizeOf(join(directory, name))))
  const { bavail, blocks, bsize } = await statfs(directory)
  return {
    /** Size of the write-ahead log, including old files that are kept for reuse. */
    journalBytes: sizes.reduce((sum, size) => sum + size, 0),
    /** Free disk space, excluding any blocks reserved for root. */
    freeBytes: bavail * bsize,
    sizeBytes: blocks * bsize,
  }
}

/** Returns a file's size, or 0 if the file was concurrently renamed or removed, which is normal for log files. */
async function sizeOf(file: string): Promise<number> {
  try {
    return (await stat(file)).size
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    return 0
  }
}

/** A member counts as unreachable if it has not answered a ping for this long. Members are pinged twice a second. */
const SILENT_MS_MAX = 2_000

/** The addresses of the other members, and whether each is reachable. */
export function peerReachability({ peers }: NodeStatus): readonly (readonly [address: string, isReachable: boolean])[] {
  return peers.map(({ address, silentMs }) => [address, silentMs !== null && silentMs < SILENT_MS_MAX])
}

/** Counts the reachable members, including this node if it is a member. */
export function countReachableMembers(status: NodeStatus): number {
  const own = status.members.some(({ id }) => id === status.id) ? 1 : 0
  return own + peerReachability(status).filter(([, isReachable]) => isReachable).length
}

/**
 * Returns a sentence that explains why the node is not ready, or null if it is ready. A node is ready if it is a member
 * and can reach a majority of the members. `awaited` lists the nodes that must respond before this node can form or
 * join a cluster.
 */
export function describeNotReady(status: NodeStatus, awaited: readonly string[] = []): string | null {
  const { members, id } = status
  if (members.length === 0) {
    const missing = awaited.length === 0 ? '' : `: this node is waiting for ${awaited.join(', ')}`
    return `The cluster is not formed yet${missing}.`
  }
  if (!members.some((member) => member.id === id)) return 'This node is not a member of the cluster yet.'
  const count = countReachableMembers(status)
  if (count > members.length / 2) return null
  return `No majority is reachable: ${count} of ${members.length} members.`
}
