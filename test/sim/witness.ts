import { isIndexEntry } from '../../lang/indexes/catalog.ts'
import type { Config, CoreOptions, Message, NodeId } from '../../node/core/index.ts'
import type { State } from '../../node/core/state.ts'
import type { Engine } from '../../node/engine/engine.ts'
import type { MemberBody } from '../../node/peer/index.ts'
import { decodeChunk } from '../../node/store/format/chunk.ts'
import type { ReadView } from '../../node/store/index.ts'

/**
 * Coverage events: situations that the simulation should exercise. Each must occur at least once in a series of runs.
 */
export const WITNESSES = [
  'leader lost with requests in flight',
  'decree re-proposed',
  'duplicate request answered from its record',
  'acceptor reported a missing decree',
  'own accepted decree merged',
  'decree sent as chosen',
  'synced by recent decrees',
  'synced by snapshot',
  'snapshot sent in several chunks',
  'chunks sent in a series',
  'gap in a series of chunks',
  'chunk read from disk and memory',
  'snapshot read from the changed keys',
  'snapshot searched all rows',
  'data file installed',
  'lost part repeated on a slow link',
  'node exited after the only member cancelled its addition',
  'data file abandoned by its source',
  'process ended while it received a data file',
  'write while a checkpoint rested',
  'row read from the cache',
  'leader caught up from several peers',
  'tombstones dropped',
  'whole snapshot',
  'chunk shortened by its receiver',
  'leader caught up from a whole snapshot',
  'leader below the floor had no complete voter',
  'handoff',
  'handoff to a requested member',
  'handoff by a leader that was far behind',
  'member added',
  'member removed',
  'leader removed',
  'idle leader removed after failed handoffs',
  'lost disk replaced',
  'deleted files saved',
  'commit failed while deleted files were saved',
  'removed node exited',
  'leader without its disk',
  'follower without its disk',
  'rotation waited for a returned member',
  'rotation waited for a silent member',
  'handoff after the longest term',
  'extended term ended by a fault',
  'slot waited for callers',
  'tick postponed',
  'heartbeat repeated',
  'session expired',
  'read confirmed by a round',
  'read confirmed by the forwarding node',
  'read answered before the slot in flight',
  'read without a session',
  'answered by a follower',
  'outcome queried',
  'oldest request executed in a full session',
  'settled request rejected',
  'overloaded request executed later',
  'overloaded request abandoned',
  'renewal overtook a request of its session',
  'request overtook one with another token',
  'cheap requests overtook costly ones',
  'costly request rested',
  'token suspended',
  'write rejected because storage is full',
  'backup restored',
  'late undo of a restore ignored',
  'late chunk of a finished restore acknowledged',
  'program rejected during a restore',
  'program aborted',
  'program parsed in the parser thread',
  'parser died',
  'parser died in the background',
  'follower prepared programs',
  'node elected while it prepared programs',
  'deployment waited for its programs',
  'log replayed',
  'log replayed again',
  'patch merge deferred',
  'patch merged in several turns',
  'answer waited for the next turn',
  'deferred record flushed',
  'deferred record lost in a crash',
  'torn record dropped',
  'crash while a checkpoint was written',
  'crash between checkpoint and truncation',
  'writes waited for a checkpoint',
  'decree reached a backlogged node',
  'backlogged node continued a series',
  'watch resumed from memory',
  'watch resumed with latest states',
  'watch resumed with all entries',
  'watch resumed from the oldest revision with tombstones',
  'watch of a lost cluster got all entries of the restored one',
  'watch ahead of the cluster got all entries',
  'watch ahead of a lagging node resumed without a reset',
  'watch of an earlier epoch resumed without a reset',
  'watch of another history got all entries',
  'slow watch got latest states',
  'lagging watch got the state after an earlier slot',
  'transaction sent to a watch in parts',
  'watched keys changed while they were read',
  'watch got changes of evicted decrees during its scan',
  'watch got previous values',
  'idle live query was current',
  'live query reported as stale',
  'live query updated by a write',
  'live query updated by a deployment',
  'read of entries that have changed since',
  'range read by the executor',
  'read of a revision older than the history',
  'all data of a node compared',
  'mismatched rows compared again',
  'expired key deleted',
  'owned key deleted with its owner',
  'owner expired in several decrees',
  'delete of an owner finished by later decrees',
  'expired key kept after an outage',
  'overdue key deleted ahead of the backlog',
  'requests waited for expiry to catch up',
  'history read prepared during an expiry backlog',
  'program rejected for lack of permission',
  'dry run listed a write',
  'rights of a token updated',
  'backup caught up on tokens or modules',
  'program rejected with a revoked token',
  'program without the right to write',
  'recorded result of a token that may not write any more',
  'read-only call by name',
  'request id reused',
  "stored program from the parser's thread",
  'failure of a stored program redacted',
  'retry of a failed call not counted again',
  'stored program with a named type',
  'stored program from a packed module',
  'late deployment rejected after a rollback',
  'late revocation ignored',
  'late copy of a deployment got its recorded result',
  'call retried after its module was removed',
  'call retried after its program became read-only',
  'call retried after its grant was revoked',
  'index became ready',
  'index removed in several steps',
  'write during an index build',
  'index build met a duplicate',
  'index build resumed under another leader',
  'duplicate rejected',
  'indexed record changed without being decoded',
  'duplicate justified by the records',
  'indexed record expired',
  'records of one group expired in one revision',
  'replayed counters compared with the store',
  'list indexed without counters',
  'indexed owner deleted in several decrees',
  'indexed record deleted with its owner',
  'indexed record deleted in an earlier decree than its owner',
  'indexed record written without read access',
  'index read compared with the records',
  'indexed writes undone by a caught abort',
  'stored index entry scanned without a lookup',
  'page continued from a cursor',
  'backup with an index restored',
  'addend of an entry changed',
  'counted owner deleted in several decrees',
  'group recounted in several steps',
  'write adjusted a recount',
  'totals and groups compared with the records',
  'records found after an offset',
  'columns named an expiring record',
  'running node damaged',
  'stopped node damaged',
  'damaged file stopped a leader',
  'damaged file stopped a follower',
  'damaged file stopped a starting node',
  'node with a damaged file rebuilt',
  'corrupt data kept until a majority was sound',
  'corrupt node rebuilt',
  'lost log tail detected by the sync mark',
  'new leader combined rows in several chunks',
  'leader with a slow disk handed off',
  'rotation skipped a slow disk',
  'leader stayed while all disks were slow',
  'sorted files merged',
  'sorted file corrected by its parity',
] as const

/**
 * Coverage events for rare conditions that have triggered bugs in the past. Runs with random seeds are not required to
 * produce these events. Instead, each seed in regressions.ts must produce the event listed for it.
 */
export const RARE_WITNESSES = [
  'lagging node synced from another lagging node',
  'lagging source offered the rest of a snapshot',
  'whole snapshot skipped a source below the floor',
  'whole snapshot with a tombstone in the slot of a live row',
  'removed node knew no remaining member',
  'removed node asked the new node at a former address',
  'needed member knew no other member',
  'decree proposed before the first tick',
  'decree requested after a snapshot',
  'damaged files rejected by their receiver',
  'reverted disk detected by a peer',
  'sorted files installed',
] as const

export type RareWitnessName = (typeof RARE_WITNESSES)[number]
export type WitnessName = (typeof WITNESSES)[number] | RareWitnessName

/** Counts the coverage events in one run. */
export class Witness {
  readonly counts = new Map<WitnessName, number>(WITNESSES.map((name) => [name, 0]))
  /** The transfers of data files whose last part has not been sent. */
  readonly #sendingFile = new Set<string>()

  record(name: WitnessName): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1)
  }

  /** Returns a view that records when a scan skips the lookup of an index entry. */
  watching(view: ReadView): ReadView {
    const scan: ReadView['scan'] = (prefix, from, to, isReverse, isReplaced) =>
      view.scan(prefix, from, to, isReverse, (key) => {
        const isSkipped = isReplaced?.(key) === true
        if (isSkipped && isIndexEntry(key)) this.record('stored index entry scanned without a lookup')
        return isSkipped
      })
    return Object.assign(Object.create(view), { scan })
  }

  leaderLostWithRequests(): void {
    this.record('leader lost with requests in flight')
  }

  /** Records the coverage events for an outgoing message. `state` is the sender's state. */
  sent({ from, body }: Message<MemberBody>, state: State | undefined): void {
    switch (body.type) {
      case 'accept':
        if (state?.tick === 0) this.record('decree proposed before the first tick')
        if (body.origin.counter !== body.ballot.counter || body.origin.node !== body.ballot.node) {
          this.record('decree re-proposed')
        }
        return
      case 'missing':
        if (body.slot === state?.marks.complete) return this.record('decree requested after a snapshot')
        return this.record('acceptor reported a missing decree')
      case 'handoff':
        return this.record(state?.role === 'candidate' ? 'handoff by a leader that was far behind' : 'handoff')
      case 'chosen':
        return this.record('decree sent as chosen')
      case 'syncRequest':
        if (body.everything) this.record('leader caught up from several peers')
        return
      case 'fileDeclined':
        if (this.#sendingFile.delete(`${from} ${body.id}`)) this.record('data file abandoned by its source')
        return
      case 'filePart':
        if (body.chunk.length > 0) this.#sendingFile.add(`${from} ${body.id}`)
        if (body.offset + body.chunk.length === body.fileBytes) this.#sendingFile.delete(`${from} ${body.id}`)
        return
      case 'compareRequest':
        if (body.slotMin > 0) this.record('mismatched rows compared again')
        return
      default:
        return
    }
  }

  /**
   * Records the coverage events (see `WITNESSES` and `RARE_WITNESSES`) for an incoming message. Call this before
   * `engine` receives the message. `view` and `options` must belong to that engine.
   */
  delivered(
    engine: Engine,
    view: ReadView,
    { from, to, body }: Message<MemberBody>,
    options: Partial<CoreOptions>,
  ): void {
    const state = engine.core?.state
    if (state === undefined) return
    const { rotateTicks = 0, recentSlotsMax = Number.POSITIVE_INFINITY } = options
    const syncEnded = (sourceComplete: number): void => {
      const { leader, knownChosen, marks } = state
      const isLagging = knownChosen - marks.complete > recentSlotsMax
      if (isLagging && sourceComplete <= marks.complete && leader !== null && leader !== from && leader !== to) {
        this.record('lagging node synced from another lagging node')
      }
    }
    const waitsFor = rotateTicks > 0 ? rotationDelayReason(state, rotateTicks) : null
    if (waitsFor !== null) this.record(`rotation waited for a ${waitsFor} member`)
    switch (body.type) {
      case 'accept':
        if (state.accepted?.slot === body.slot - 1 && state.marks.applied < body.slot - 1) {
          this.record('own accepted decree merged')
        }
        return
      case 'syncEnd':
        if (state.sync?.nonce !== body.nonce) return
        this.record('synced by recent decrees')
        return syncEnded(body.complete)
      case 'syncChunk':
        if (state.sync?.nonce !== body.nonce) return
        if (body.behind !== state.sync.cursor) return this.record('gap in a series of chunks')
        if (body.upTo <= state.marks.complete && state.marks.complete < (state.syncMark?.upTo ?? 0))
          this.record('lagging source offered the rest of a snapshot')
        if (state.sync.everything && body.cursor !== '') this.record('new leader combined rows in several chunks')
        if (body.continues === true) this.record('chunks sent in a series')
        this.record(body.cursor === '' ? 'synced by snapshot' : 'snapshot sent in several chunks')
        if (body.cursor === '') syncEnded(body.upTo)
        if (!state.sync.whole) return
        this.record('whole snapshot')
        if (hidesLiveRow(body.chunk, view)) this.record('whole snapshot with a tombstone in the slot of a live row')
        if (state.phase.type === 'leading') this.record('leader caught up from a whole snapshot')
        return
      case 'config': {
        const others = body.config.members.filter(({ id }) => id !== state.id)
        if (to !== state.id) {
          if (!hasMember(body.config, from)) this.record('removed node asked the new node at a former address')
        } else if (hasMember(body.config, to) && !others.some(({ id }) => hasMember(state.config, id))) {
          this.record('needed member knew no other member')
        }
        return
      }
      default:
        return
    }
  }
}

function hasMember({ members }: Config, node: NodeId): boolean {
  return members.some(({ id }) => id === node)
}

/**
 * Whether the snapshot chunk contains a tombstone with the same key and slot as a live row in `view`.
 *
 * When a node receives a full snapshot, it creates a tombstone for each local row that is missing from the snapshot.
 * The node does not know when the row was deleted, so the tombstone reuses the row's slot.
 */
function hidesLiveRow(chunk: Uint8Array, view: ReadView): boolean {
  const { entries, sessions } = decodeChunk(chunk)
  return (
    entries.some(([key, { value, slot }]) => value === null && view.get(key)?.slot === slot) ||
    sessions.some(([id, { dropped, slot }]) => dropped && view.session(id)?.slot === slot)
  )
}

/** A member counts as silent after this many ticks without a message, whatever the run's heartbeat interval. */
const SILENT_TICKS = 10

/**
 * Returns the reason why leader rotation has been postponed:
 * - `returned`: a member has come back after a suspected failure.
 * - `silent`: a member has stopped responding.
 *
 * Returns null if rotation is not overdue, or if neither reason applies.
 */
function rotationDelayReason({ phase, tick }: State, rotateTicks: number): 'returned' | 'silent' | null {
  if (phase.type !== 'leading' || phase.stage !== 'established' || phase.handoff !== null) return null
  if (tick - phase.since <= rotateTicks) return null
  const followers = [...phase.followers.values()]
  if (followers.some(({ returnedAt }) => returnedAt > 0)) return 'returned'
  return followers.some(({ heardAt }) => tick - heardAt > SILENT_TICKS) ? 'silent' : null
}
