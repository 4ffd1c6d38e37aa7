import { sizeText } from '../../../proto/util/size.ts'
import { formatAbsentNode, type ServerStatus } from '../../admin/fetch-status.ts'
import { assessHealth, highestApplied } from '../../admin/health.ts'
import { changeOf, changeText, joiningText } from '../../admin/member-list.ts'
import {
  certificateFault,
  clockFault,
  deletedFilesFault,
  faultRemarks,
  storageRemarks,
  timeFault,
} from '../../admin/remarks.ts'
import { durationText } from '../../admin/words.ts'
import { type Row, table } from '../table.ts'

const STORAGE_COLUMNS = ['data', 'keys', 'tombstones', 'sessions', 'expired', 'in use', 'on disk', 'memory']

const CACHE_COLUMNS = ['program cache', 'shapes', 'bytes', 'text hits', 'shape hits', 'misses']

const COLUMNS = ['address', 'role', 'lag', 'keys', 'in use', 'on disk', 'memory', 'version']

const VERBOSE_COLUMNS = ['address', 'role', 'ballot', 'applied', 'complete', 'lag', 'revision', 'version', 'id']

/**
 * Formats the status as a table followed by a summary. The leader's row is marked with `*`. `isVerbose` adds internal
 * counters.
 */
export function statusTable(servers: readonly ServerStatus[], isVerbose = false): string {
  const hasHashes = servers.some((server) => server.reached && server.status.stateHash.length > 0)
  const change = changeOf(servers)
  const progress = joiningText(servers)
  const rows = servers.map((server) => row(server, highestApplied(servers), change?.add?.id, isVerbose))
  const columns = isVerbose ? VERBOSE_COLUMNS : COLUMNS
  const details = [table(STORAGE_COLUMNS, servers.flatMap(storageRow)), table(CACHE_COLUMNS, servers.flatMap(cacheRow))]
  return [
    ...table(hasHashes ? [...columns, 'state'] : columns, rows),
    ...(isVerbose ? [...details.flat(), ...comparisonRemark(servers)] : []),
    ...servers.flatMap((server) => (server.reached ? faultRemarks(server.status) : [])).map(({ text }) => text),
    ...servers.flatMap(deletedFilesFault).map(({ text }) => `${text}; run decree-client doctor`),
    ...storageRemarks(servers),
    ...servers.flatMap(clockFault).map((fault) => `${fault}; correct the clock`),
    ...timeFault(servers),
    ...servers.flatMap((server) => certificateFault(server)).map((fault) => `${fault}; renew it`),
    ...(change === undefined ? [] : [`${changeText(change)}${progress && ` (${progress})`}`]),
    assessHealth(servers).summary,
  ].join('\n')
}

function comparisonRemark(servers: readonly ServerStatus[]): readonly string[] {
  const ms = Math.max(0, ...servers.map((server) => (server.reached ? server.status.comparisonMs : 0)))
  return ms === 0 ? [] : [`a background check of all data takes about ${durationText(ms)}`]
}

function row(server: ServerStatus, highest: number, joining: string | undefined, isVerbose: boolean): Row {
  if (!server.reached) return { cells: [server.address], remark: formatAbsentNode(server) }
  const { address, id, role, ballot, applied, complete, revision, version, stateHash, hashSlot, held } = server.status
  const lag = highest - complete
  const sizes = [held?.usedBytes, held?.fileBytes, held?.memoryBytes].map((bytes) =>
    bytes === undefined ? '-' : sizeText(bytes),
  )
  const facts = isVerbose
    ? [ballot, applied, complete, lag, revision, version, id]
    : [lag, held?.entries ?? '-', ...sizes, version]
  const state = stateHash.length === 0 ? '' : `${stateHash.toString('hex').slice(0, 12)} @${hashSlot}`
  return { mark: markOf(role), cells: [address, id === joining ? 'joining' : role, ...facts.map(String), state] }
}

/** Returns the table row for a node's storage statistics, if it reports any. */
function storageRow(server: ServerStatus): readonly Row[] {
  if (!server.reached || server.status.held === undefined) return []
  const { entries, tombstones, sessions, expiredSessions, usedBytes, fileBytes, memoryBytes } = server.status.held
  const counts = [entries, tombstones, sessions, expiredSessions].map(String)
  const sizes = [usedBytes, fileBytes, memoryBytes].map(sizeText)
  return [{ mark: markOf(server.status.role), cells: [server.address, ...counts, ...sizes] }]
}

/**
 * Returns the table row for a node's program cache statistics. Returns an empty list if the node has compiled no
 * programs, as is usual for a follower.
 */
function cacheRow(server: ServerStatus): readonly Row[] {
  if (!server.reached || server.status.programs === undefined) return []
  const { shapes, bytes, textHits, shapeHits, misses } = server.status.programs
  if (textHits + shapeHits + misses === 0) return []
  const numbers = [shapes, bytes, textHits, shapeHits, misses].map(String)
  return [{ mark: markOf(server.status.role), cells: [server.address, ...numbers] }]
}

function markOf(role: string): string {
  return role === 'leader' ? '*' : ''
}
