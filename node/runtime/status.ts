import { SYNTAX_MARKERS } from '../../proto/wire/entries-format.ts'
import { ACCESS_KEY } from '../access/index.ts'
import type { HeldStatus, NodeReport } from '../api/index.ts'
import { GRANTS_KEY, SUMMARY_PREFIX } from '../codec/modules.ts'
import type { Config } from '../core/index.ts'
import type { Engine } from '../engine/engine.ts'
import { FAULTS_MAX, recordAt } from '../engine/faults.ts'
import { expiryLagMs } from '../exec/index.ts'
import { TICK_MS } from '../shared/tick.ts'
import { VERSION } from '../shared/version.ts'
import { hashState, LostEntryError, type ReadView, type Store, type Usage, unlessLost } from '../store/index.ts'
import { ownMemoryBytes } from './process-memory.ts'

/**
 * Returns a node's status, except for the `process` field. Computes a hash of the stored state only if `wantsHash` is
 * true and all rows are readable.
 */
export async function statusOf(
  engine: Engine,
  store: Store,
  { id, address }: Pick<NodeReport, 'id' | 'address'>,
  wantsHash: boolean,
): Promise<NodeReport> {
  const { core, config } = engine
  const state = core?.state
  const hashed = wantsHash ? await hashState(store).catch(nullIfLost) : null
  const others = config?.members.filter((member) => member.id !== id) ?? []
  return {
    version: VERSION,
    id,
    address,
    role: core?.role ?? (config === null ? 'forming' : 'follower'),
    leader: state?.leader ?? null,
    ballot: state?.promised.counter ?? 0,
    applied: state?.marks.applied ?? 0,
    complete: state?.durableComplete ?? 0,
    revision: store.view.revision,
    programs: engine.executor.programs,
    clockAheadMs: engine.time.aheadMs,
    timeAheadMs: engine.timeAheadMs,
    held: usageStatusOf(engine, store.view, Date.now()),
    ...comparisonStatusOf(engine, store),
    members: (config ?? engine.outside)?.members ?? [],
    membersVersion: config?.version ?? 0,
    areMembersSettled: config !== null && (state?.settledVersion ?? 0) >= config.version,
    change: changeOf(config),
    peers: others.map((other) => ({ address: other.address, ...engine.distanceTo(other.id) })),
    ...(store.syncMs > 0 && { syncMs: store.syncMs }),
    cluster: config?.cluster ?? '',
    state: hashed,
  }
}

function changeOf(config: Config | null): NodeReport['change'] {
  if (config?.change === undefined) return null
  const { add, remove, timeMs } = config.change
  return { add, remove: config.members.find(({ id }) => id === remove) ?? null, timeMs }
}

/** Returns the status fields for stored data, memory and tombstones. `nowMs` is in milliseconds since 1970. */
function usageStatusOf(engine: Engine, view: ReadView, nowMs: number): HeldStatus {
  const { usage, warning, ownShortage } = engine.capacity
  return {
    ...view.rowCounts,
    entries:
      engine.copiedKeys +
      view.rowCounts.entries -
      unlessLost(
        () => countHiddenEntries(view),
        () => 0,
      ),
    sessions: view.rowCounts.sessions - engine.lineage.epochs.length,
    usedBytes: usage.usedBytes,
    fileBytes: usage.fileBytes,
    reclaimableBytes: reclaimableBytesOf(usage),
    expiryLagMs: unlessLost(
      () => expiryLagMs(view, Math.max(view.timeMs, Math.round(nowMs - engine.time.aheadMs))),
      () => 0,
    ),
    memoryBytes: ownMemoryBytes(),
    watches: engine.watches.size,
    isFull: ownShortage !== null,
    warning,
    delay: collectionDelayOf(engine, nowMs),
  }
}

/** Estimates the space that compaction would release. A store without files has none. */
export function reclaimableBytesOf({ fileBytes, reusableBytes, garbageBytes = 0 }: Usage): number {
  return Math.max(0, Math.min(fileBytes, reusableBytes + garbageBytes))
}

/** Returns the status fields for the consistency check, in which members compare their data with each other. */
function comparisonStatusOf(
  { comparison }: Engine,
  store: Store,
): Pick<NodeReport, 'faults' | 'comparedMs' | 'comparisonMs'> {
  const faults: NodeReport['faults'][number][] = comparison.faults.map(({ at, other }) => ({
    ...recordAt(at),
    other: other.address,
  }))
  for (const key of store.merged.lostKeys) {
    if (faults.length >= FAULTS_MAX) break
    faults.push({ key, other: null })
  }
  return { faults, comparedMs: comparison.comparedMs, comparisonMs: comparison.passMs }
}

/** The status reports lost entries in `faults`, so they must not make the whole request fail. */
function nullIfLost(error: unknown): null {
  if (!(error instanceof LostEntryError)) throw error
  return null
}

function collectionDelayOf({ core, config }: Engine, nowMs: number): HeldStatus['delay'] {
  const delay = core?.collectingDelay ?? null
  const address = config?.members.find(({ id }) => id === delay?.member)?.address
  if (delay === null || address === undefined) return null
  const { why, slots, awayTicks, leftTicks } = delay
  return {
    address,
    why,
    slots,
    sinceMs: awayTicks === null ? null : nowMs - awayTicks * TICK_MS,
    leftMs: leftTicks === null ? null : leftTicks * TICK_MS,
  }
}

/** Counts the internal entries that store tokens and modules. Clients do not see these entries as keys. */
function countHiddenEntries(view: ReadView): number {
  const tokens = view.features.has('tokens') && view.get(ACCESS_KEY) !== undefined ? 1 : 0
  if (!view.features.has('modules')) return tokens
  return (
    tokens +
    [GRANTS_KEY, ...SYNTAX_MARKERS.keys()].filter((key) => view.get(key) !== undefined).length +
    2 * [...view.scan(SUMMARY_PREFIX, '')].length
  )
}
