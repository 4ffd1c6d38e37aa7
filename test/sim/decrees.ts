import { BEING_DELETED_EXPIRY } from '../../lang/keys.ts'
import { isOfKind } from '../../node/codec/session-name.ts'
import { type Ballot, compareBallots, NO_BALLOT } from '../../node/core/index.ts'
import { OVERDUE_MS } from '../../node/exec/expiry/overdue-keys.ts'
import type { Request, Response } from '../../node/exec/index.ts'
import { decodeResult } from '../../node/exec/sessions/result-encoding.ts'
import { withScopedSession } from '../../node/exec/sessions/scoped-session.ts'
import { decodePatch, encodePatch, type Patch, type PatchEntry, type ReadView } from '../../node/store/index.ts'
import { isIndexKey, isModuleKey } from '../../proto/wire/entries-format.ts'
import { VISIBLE_MS_MAX } from '../workload/expiry-backlog.ts'
import { AccessTruth } from './access-truth.ts'
import { Failure } from './failure.ts'
import { IndexTruth, ITEM_PREFIX } from './index-truth.ts'
import { ModuleTruth } from './module-truth.ts'
import { isReadOnly } from './programs.ts'
import type { RestoreTruth } from './restore.ts'
import { TrueClock } from './true-clock.ts'
import { TrueUptime } from './true-uptime.ts'
import type { WitnessName } from './witness.ts'

/** The executor settings used in a simulation run. */
export interface DecreeBounds {
  readonly batchBytesMax: number
  readonly sessionIdleMs: number
  readonly renewalMs: number
  readonly ownedMax?: number
  /** By how many keys the lease keys may increase during an expiry backlog. Only runs with a stable leader set this. */
  readonly backlogGrowthMax?: number
}

interface Written {
  readonly slot: number
  readonly revision: number
  readonly isDelete: boolean
}

/** How long a single-request session must be idle before the cluster may drop it, in ms. */
const ONE_SHOT_IDLE_MS = 600_000

/** The keys that workloads delete and then write again. One program writes or deletes such a key up to `writesMax` times. */
const RECREATED_KEYS = [
  { prefix: 'mixed', writesMax: 9 },
  { prefix: 'team', writesMax: 2 },
  { prefix: 'live/', writesMax: 1 },
  { prefix: ITEM_PREFIX, writesMax: 1 },
]

/** Tracks the contents of the chosen decrees in slot order, and checks that they are consistent. */
export class Decrees {
  readonly clock = new TrueClock()
  readonly uptime: TrueUptime
  /** Checks that a backup is restored correctly. Null if this run does not restore a backup. */
  restore: RestoreTruth | null = null
  readonly modules = new ModuleTruth()
  readonly indexes: IndexTruth
  readonly #access = new AccessTruth()
  readonly #bounds: DecreeBounds
  readonly #witness: (what: WitnessName) => void
  readonly #results = new Map<string, Response>()
  /** For each key, the slots and revisions that wrote it. */
  readonly #written = new Map<string, Written[]>()
  readonly #versions = new Map<string, number>()
  /** The highest revision reported in any response so far. */
  #respondedRevision = 0
  readonly #respondedWhenForwarded = new WeakMap<Request, number>()
  /** The expiry time of each expiring key. */
  readonly #expiries = new Map<string, number>()
  /**
   * The expiry time of each owner key in the `owners` workload. Unlike the keys in `#expiries`, these keys may be
   * deleted before they expire.
   */
  readonly #ownerExpiries = new Map<string, number>()
  /** Maps each owned key to its owner. */
  readonly #owned = new Map<string, string>()
  readonly #acked = new Map<string, number>()
  /**
   * Requests whose outcome we cannot determine. Once a client gives up on a request, the leader may leave its result
   * out of the decree. A missing result then does not prove that the request never ran.
   */
  readonly #indeterminate = new Set<string>()
  /** For each session, the time of the last decree that changed it. */
  readonly #touched = new Map<string, number>()
  /** The number of lease keys when the current expiry backlog began; null if there is no backlog. */
  #keysAtBacklog: number | null = null
  #origin = NO_BALLOT
  #revision = 0
  #timeMs = 0

  /** The `witness` callback records test coverage. */
  constructor(bounds: DecreeBounds, witness: (what: WitnessName) => void) {
    this.#bounds = bounds
    this.#witness = witness
    this.indexes = new IndexTruth(witness)
    this.uptime = new TrueUptime(bounds.renewalMs)
  }

  /** The timestamp of the latest chosen decree. */
  get timeMs(): number {
    return this.#timeMs
  }

  /** Whether a lease key is still stored, although no request may see it any more. */
  get hasExpiryBacklog(): boolean {
    return Math.min(...this.#expiries.values()) + VISIBLE_MS_MAX < this.#timeMs
  }

  /** Adds the decree chosen for `slot`, which `origin` first proposed. The decrees of all lower slots must have been added. */
  add(slot: number, origin: Ballot, body: Uint8Array): void {
    const patch = decodePatch(body)
    const excessBytes = body.byteLength - this.#bounds.batchBytesMax
    if (excessBytes > 0 && excessBytes > epochBytes(patch))
      fail(`the body of slot ${slot} has ${body.byteLength} bytes`)
    if (slot === 1) this.uptime.skipGracePeriod()
    const { revision, timeMs } = patch
    if (timeMs < this.#timeMs) fail(`the time of slot ${slot} went back by ${this.#timeMs - timeMs} ms`)
    if (revision < this.#revision) fail(`slot ${slot} ends at revision ${revision}, after ${this.#revision}`)
    this.clock.check(slot, timeMs, this.#timeMs)
    this.#checkClock(slot, patch)
    const previousMs = this.#timeMs
    this.#timeMs = timeMs
    const restored = this.restore?.add(slot, patch) ?? new Set()
    if (restored.size > 0 && this.restore?.isFinished === true) this.uptime.skipGracePeriod()
    for (const [key, entry] of patch.entries) {
      if (restored.has(key)) this.#addRestored(slot, key, entry)
      else this.#addEntry(slot, key, entry, revision)
    }
    this.#checkVersions(patch, restored)
    this.#access.add(slot, patch)
    this.modules.add(slot, patch)
    this.indexes.add(slot, patch, this.restore?.isInProgress === true)
    this.#checkExpired(slot, patch, previousMs)
    this.#checkBacklogGrowth(slot, origin)
    this.#checkOwned(slot, patch)
    this.#checkOwnerDeletion(slot, patch)
    this.#addSessions(slot, patch)
    this.#revision = revision
  }

  /**
   * Returns the result that the chosen decrees recorded for a request. Returns null if the request was not executed, or
   * undefined if its outcome cannot be determined.
   */
  resultOf(session: string, number: number): Response | null | undefined {
    const request = `${session}/${number}`
    return this.#results.get(request) ?? (this.#indeterminate.has(request) ? undefined : null)
  }

  /**
   * Call this when a follower forwards a request. If a read carries the follower's promised ballot (`backing`), the
   * read only has to see the revisions that clients received before it was forwarded. See rule E in
   * docs/internals/protocol.md.
   */
  forwarded(request: Request): void {
    if (request.backing !== undefined) this.#respondedWhenForwarded.set(request, this.#respondedRevision)
  }

  /**
   * Call this when a follower responds to a client with a result taken from a chosen decree. Later reads must see the
   * response's revision or a newer one.
   */
  servedByFollower(response: Response): void {
    if (response.type === 'committed') this.#respondedRevision = Math.max(this.#respondedRevision, response.revision)
  }

  /**
   * Call this when a node receives a request. Returns a function that checks the response. The response must not reveal
   * anything from a decree that has not been chosen. A read must also see every revision that was reported to a client
   * before the read arrived.
   */
  expectResponse(node: string, request: Request): (response: Response) => void {
    const { kind } = request
    const isRead = isReadOnly(kind)
    const isRecorded = 'parameters' in kind && !isRead
    const revisionMin = isRead ? (this.#respondedWhenForwarded.get(request) ?? this.#respondedRevision) : 0
    return (response) => {
      if (isRecorded && response.type === 'failed' && response.code === 'type_error') {
        const { session, number } = withScopedSession(request)
        const result = this.resultOf(session, number)
        if (result === null) {
          fail(`${node} answered ${response.code} to ${session}/${number}, which is in no chosen decree`)
        }
      }
      const revision =
        response.type === 'committed' ? response.revision : response.type === 'opened' ? response.session : 0
      if (revision > this.#revision) fail(`${node} answered at revision ${revision}; ${this.#revision} is chosen`)
      if (response.type === 'committed' && revision < revisionMin) {
        fail(`${node} answered a read at revision ${revision}; ${revisionMin} had been answered before`)
      }
      this.#respondedRevision = Math.max(this.#respondedRevision, revision)
    }
  }

  /** Checks that the expiry index of a newly started process contains every key that has an expiry time. */
  checkExpiryIndex(node: string, view: ReadView): void {
    const known = new Set(view.expiring(Number.POSITIVE_INFINITY))
    for (const [key, { expiresMs }] of view.scan('', '')) {
      if (expiresMs !== undefined && !known.has(key)) fail(`${node} does not know when ${key} expires`)
    }
  }

  /**
   * Checks that a node's store reflects every write and delete up to slot `complete`. The store is also allowed to
   * reflect later slots.
   */
  checkComplete(node: string, complete: number, view: ReadView): void {
    for (const [key, written] of this.#written) {
      const last = written.findLast(({ slot }) => slot <= complete)
      if (last === undefined) continue
      const held = view.get(key)
      const isDeletedLater = written.some(({ slot, isDelete }) => slot > complete && isDelete)
      const isRight = held === undefined ? last.isDelete || isDeletedLater : held.revision >= last.revision
      if (!isRight || (held?.revision === last.revision && last.isDelete)) {
        const what = held === undefined ? 'lacks' : `holds revision ${held.revision} of`
        const should = last.isDelete ? 'was deleted' : 'was written'
        fail(`${node} is complete up to ${complete} and ${what} ${key}, which ${should} at revision ${last.revision}`)
      }
    }
  }

  /**
   * Checks the `now()` values that workloads store. Each value must lie between the previous decree's timestamp and
   * this decree's.
   */
  #checkClock(slot: number, { timeMs, entries }: Patch): void {
    for (const [key, { value }] of entries) {
      if (key !== 'clock' && !key.startsWith('uuid ')) continue
      const storedMs = Number(value)
      if (storedMs < this.#timeMs || storedMs > timeMs) {
        fail(`slot ${slot} stores the time ${storedMs}; expected ${this.#timeMs} to ${timeMs}`)
      }
    }
  }

  /** Checks that no lease key is deleted early. Programs never delete these keys, so every deletion is an expiry. */
  #checkExpired(slot: number, { timeMs, entries, replaced = [], isWhole }: Patch, previousMs: number): void {
    let latestDueMs = 0
    // A key can become overdue, and be deleted, in the decree that writes it. Only a whole patch shows that write.
    for (const [key, { expiresMs }] of replaced)
      if (key.startsWith('lease ') && expiresMs !== undefined) this.#expiries.set(key, expiresMs)
    const unseenDueMs = isWhole ? Number.POSITIVE_INFINITY : previousMs + OVERDUE_MS
    for (const [key, { value, expiresMs }] of entries) {
      if (!key.startsWith('lease ')) continue
      const dueMs = this.#expiries.get(key) ?? unseenDueMs
      if (value !== null && expiresMs !== undefined) this.#expiries.set(key, expiresMs)
      if (value !== null) continue
      if (dueMs > timeMs) fail(`slot ${slot} deletes ${key} ${dueMs - timeMs} ms too early`)
      this.uptime.check(slot)
      this.#expiries.delete(key)
      this.#witness('expired key deleted')
      latestDueMs = Math.max(latestDueMs, dueMs)
    }
    if (latestDueMs > 0 && this.hasExpiryBacklog && Math.min(...this.#expiries.values()) < latestDueMs)
      this.#witness('overdue key deleted ahead of the backlog')
    if (!this.uptime.isInGracePeriod) return
    if ([...this.#expiries.values()].some((dueMs) => dueMs <= timeMs)) this.#witness('expired key kept after an outage')
  }

  /** Checks that the leader deletes keys as fast as it accepts new ones, once expiry has fallen behind. */
  #checkBacklogGrowth(slot: number, origin: Ballot): void {
    const { backlogGrowthMax } = this.#bounds
    if (backlogGrowthMax === undefined) return
    const { size } = this.#expiries
    // A new leader knows of no debt, so it accepts waiting requests once.
    if (compareBallots(origin, this.#origin) !== 0) this.#keysAtBacklog = null
    this.#origin = origin
    this.#keysAtBacklog = this.hasExpiryBacklog ? (this.#keysAtBacklog ?? size) : null
    const growth = size - (this.#keysAtBacklog ?? size)
    if (growth > backlogGrowthMax) fail(`by slot ${slot}, the expiry backlog has grown by ${growth} keys`)
  }

  /** Checks that no key outlives its owner. */
  #checkOwned(slot: number, { entries }: Patch): void {
    for (const [key, { value, owner }] of entries) {
      const before = this.#owned.get(key)
      if (value === null && before !== undefined && entries.get(before)?.value === null) {
        this.#witness('owned key deleted with its owner')
      }
      if (owner === undefined) this.#owned.delete(key)
      else this.#owned.set(key, owner)
    }
    for (const [key, owner] of this.#owned) {
      if (entries.get(owner)?.value === null) fail(`slot ${slot} deletes ${owner} and leaves ${key}, which it owns`)
    }
  }

  /**
   * Checks that nothing writes to an owner key while it is being deleted. Deleting an owner with many attached keys can
   * take several decrees.
   */
  #checkOwnerDeletion(slot: number, { timeMs, entries }: Patch): void {
    for (const [key, { value, expiresMs }] of entries) {
      if (!key.startsWith('owner ')) continue
      const beforeMs = this.#ownerExpiries.get(key)
      if (expiresMs === undefined) this.#ownerExpiries.delete(key)
      else this.#ownerExpiries.set(key, expiresMs)
      if (beforeMs === BEING_DELETED_EXPIRY && value !== null)
        fail(`slot ${slot} writes ${key}, whose deletion has begun`)
      if (beforeMs === undefined || expiresMs !== BEING_DELETED_EXPIRY) continue
      this.#witness(
        beforeMs <= timeMs ? 'owner expired in several decrees' : 'delete of an owner finished by later decrees',
      )
    }
  }

  /** Checks that each version follows the key's previous one. Only a deletion resets the version. */
  #checkVersions({ entries, replaced = [], isWhole }: Patch, restored: ReadonlySet<string>): void {
    for (const [key, { revision, version, value }] of [...(isWhole ? replaced : []), ...entries]) {
      const before = this.#versions.get(key) ?? -1
      this.#versions.set(key, value === null ? -1 : version)
      if (value === null || restored.has(key)) continue
      const writesMax = RECREATED_KEYS.find(({ prefix }) => key.startsWith(prefix))?.writesMax
      // A decree omits what a program has overwritten itself. A partial decree also omits earlier programs' writes.
      const omittedMax = (writesMax ?? 1) * (isWhole ? 1 : revision - this.#revision) - 1
      const isNext = version > before && version <= before + 1 + omittedMax
      const mayFollowDeletion = writesMax !== undefined && version < omittedMax
      const isRight = isModuleKey(key) || isIndexKey(key) ? version === 0 : isNext || mayFollowDeletion
      if (!isRight) fail(`version ${version} of ${key} follows ${before}`)
    }
  }

  /** Checks a written entry's revision, and records the write. `last` is the decree's last revision. */
  #addEntry(slot: number, key: string, { revision, value }: PatchEntry, last: number): void {
    if (revision <= this.#revision || revision > last) fail(`slot ${slot} writes ${key} at revision ${revision}`)
    const written = this.#written.get(key) ?? []
    written.push({ slot, revision, isDelete: value === null })
    this.#written.set(key, written)
  }

  /**
   * Records an entry restored from a backup. Unlike `#addEntry`, this method does not check the revision, because a
   * restored entry keeps its original revision.
   */
  #addRestored(slot: number, key: string, { revision }: PatchEntry): void {
    this.#written.set(key, [{ slot, revision, isDelete: false }])
  }

  #addSessions(slot: number, { timeMs, sessions }: Patch): void {
    for (const [session, { dropped, acked, results }] of sessions) {
      if (dropped) this.#checkIdle(slot, session, acked > 0 || results.size > 0, timeMs)
      this.#touched.set(session, timeMs)
      if (isOfKind('restore', session)) continue
      for (const [number, result] of results) {
        const request = `${session}/${number}`
        if (this.#results.has(request)) fail(`request ${request} was executed twice, the second time in slot ${slot}`)
        this.#results.set(request, decodeResult(result))
      }
      // The client is no longer waiting for requests numbered below `acked`. Those without a recorded result were
      // abandoned, and may or may not have run.
      for (let number = this.#acked.get(session) ?? 1; number < acked; number += 1) {
        if (!this.#results.has(`${session}/${number}`)) this.#indeterminate.add(`${session}/${number}`)
      }
      this.#acked.set(session, Math.max(acked, this.#acked.get(session) ?? 1))
    }
  }

  #checkIdle(slot: number, session: string, isUsed: boolean, timeMs: number): void {
    if (isUsed) fail(`slot ${slot} drops ${session}, which it uses`)
    // Epochs are dropped by their number, not by their age.
    if (isOfKind('epoch', session)) return
    const idleMs = timeMs - (this.#touched.get(session) ?? timeMs)
    const idleMsMin = isOfKind('client', session) ? this.#bounds.sessionIdleMs : ONE_SHOT_IDLE_MS
    if (idleMs <= idleMsMin) fail(`slot ${slot} drops ${session} after ${idleMs} ms`)
  }
}

/** Returns the encoded size of a patch's epoch records. The leader adds them even if the batch is full. */
function epochBytes({ sessions }: Patch): number {
  const empty: Patch = { revision: 0, timeMs: 0, entries: new Map(), sessions: new Map() }
  const epochs = new Map([...sessions].filter(([name]) => isOfKind('epoch', name)))
  return encodePatch({ ...empty, sessions: epochs }).byteLength - encodePatch(empty).byteLength
}

function fail(what: string): never {
  throw new Failure('invariants', what)
}
