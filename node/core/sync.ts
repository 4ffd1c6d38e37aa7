import { completeUpTo, merge } from './merging.ts'
import type { Body } from './messages.ts'
import type { Step } from './step.ts'
import type { NodeId } from './types.ts'

/**
 * How long to wait for a sync source to respond, as a multiple of `suspectTicksMax`. The source needs extra time
 * because it reads from disk and sends a lot of data.
 */
const SYNC_TIMEOUT_FACTOR = 3

/**
 * Called on each tick. Starts a sync if this node has been lagging for a while, and switches to another source if the
 * current one stops responding.
 */
export function tickSync(step: Step): void {
  const { state, options, rules } = step
  if (state.sync !== null) {
    if (state.tick - state.sync.progressAt < SYNC_TIMEOUT_FACTOR * options.suspectTicksMax) return
    const { source, everything } = state.sync
    state.sync = null
    // The source has stopped responding, so try the next one. A new leader picks its own sources in
    // `catchUpBeforeLeading`.
    if (!everything && state.phase.type !== 'leading') startSync(step, nextSource(step, source))
    return
  }
  if (state.phase.type === 'leading') return
  if (rules.completeThrough(state.marks) >= state.knownChosen) {
    state.behindSince = 0
    return
  }
  // Wait two heartbeat intervals before starting a sync, because the missing decrees may still be in transit.
  if (state.behindSince === 0) state.behindSince = state.tick
  else if (state.tick - state.behindSince >= 2 * options.heartbeatTicks) {
    startSync(step, firstSource(step))
  }
}

/**
 * Picks the first node to sync from. This is normally the leader, which has the latest decrees. A node that is far
 * behind picks another member, because serving a snapshot would leave the leader less time for clients.
 */
function firstSource(step: Step): NodeId {
  const { state, options, rules } = step
  if (state.leader === null || state.leader === state.id) return nextSource(step, state.id)
  const isFar = state.knownChosen - rules.completeThrough(state.marks) > options.recentSlotsMax
  return isFar ? nextSource(step, state.leader) : state.leader
}

function nextSource(step: Step, after: NodeId): NodeId {
  const others = step.state.config.members.map((member) => member.id).filter((id) => id !== step.state.id)
  return others.find((id) => id > after) ?? others[0] ?? step.state.id
}

export function startSync(step: Step, source: NodeId, everything = false): void {
  const { state } = step
  if (source === state.id) return
  state.behindSince = 0
  sendSyncRequest(step, source, everything ? '' : (state.syncMark?.cursor ?? ''), everything)
}

function sendSyncRequest(step: Step, source: NodeId, cursor: string, everything: boolean): void {
  const { state, rules } = step
  const complete = rules.completeThrough(state.marks)
  // If another node has dropped tombstones that this node needs, an incremental sync would miss deletions. Request a
  // full copy (a whole snapshot), in which deleted keys can be recognized by their absence.
  const whole = !everything && rules.isBelowFloor(complete, state.highestPeerFloor)
  const after = whole ? 0 : complete
  state.nonce += 1
  state.sync = { nonce: state.nonce, source, everything, whole, after, cursor, progressAt: state.tick }
  step.send(source, { type: 'syncRequest', nonce: state.nonce, after, cursor, everything, whole })
}

/**
 * Handles a sync request. Replies with recent decrees if they cover the request, and otherwise with a snapshot chunk.
 */
export function onSyncRequest(step: Step, from: NodeId, request: Body<'syncRequest'>): void {
  const { state, options } = step
  const { nonce, after, cursor, everything, whole } = request
  const complete = state.durableComplete
  if (!everything && !whole && cursor === '') {
    let slot = after + 1
    let bytes = 0
    for (; slot <= complete && bytes < options.syncBytesMax; slot += 1) {
      const decree = state.recent.get(slot)
      if (decree === undefined) break
      bytes += decree.body.length
      step.send(from, { type: 'chosen', slot, decree })
    }
    if (slot > after + 1 || complete <= after) {
      return step.send(from, { type: 'syncEnd', nonce, complete: Math.min(slot - 1, complete) })
    }
  }
  step.notice({ type: 'serve', to: from, nonce, after, cursor, upTo: complete })
}

/**
 * Handles a `syncEnd` message, which follows the last decree in a reply to a sync request. Nothing is left to merge,
 * because each decree was merged when it arrived.
 */
export function onSyncEnd(step: Step, from: NodeId, message: Body<'syncEnd'>): void {
  const { state, rules } = step
  const { sync } = state
  if (sync === null || sync.nonce !== message.nonce || sync.source !== from) return
  state.sync = null
  const complete = rules.completeThrough(state.marks)
  const hasHelped = !sync.whole && complete > sync.after
  if (!hasHelped) return fallBackToLeader(step, from)
  if (complete < state.knownChosen && state.phase.type !== 'leading') startSync(step, from)
}

/**
 * Syncs from the leader after `source` turned out to have nothing new. Without this fallback, two nodes that are far
 * behind could keep asking each other and never catch up.
 */
function fallBackToLeader(step: Step, source: NodeId): void {
  const { state, rules } = step
  if (state.leader === null || state.leader === source || state.phase.type === 'leading') return
  if (rules.completeThrough(state.marks) < state.knownChosen) startSync(step, state.leader)
}

/**
 * Handles a snapshot chunk. The chunk and the sync progress are written atomically. The snapshot's slots are marked as
 * merged only after the last chunk.
 */
export function onSyncChunk(step: Step, from: NodeId, message: Body<'syncChunk'>): void {
  const { state, rules } = step
  const { sync } = state
  if (sync === null || sync.nonce !== message.nonce || sync.source !== from || sync.after !== message.after) return
  if (state.phase.type === 'leading') state.phase.since = state.tick
  state.highestPeerFloor = Math.max(state.highestPeerFloor, message.floor)
  if (!sync.whole && rules.isBelowFloor(sync.after, message.floor)) return restartWithWholeSnapshot(step, from)
  if (sync.everything) onUnionChunk(step, from, message)
  else onSnapshotChunk(step, from, message, sync.whole ? sync.cursor : null)
}

/** Starts again with a whole snapshot, because the rows received so far may lack tombstones that this node needs. */
function restartWithWholeSnapshot(step: Step, source: NodeId): void {
  const { state } = step
  state.syncMark = null
  // A new leader may be collecting rows from each of its voters in turn. That progress is discarded too.
  if (state.phase.type === 'leading') state.phase.union = null
  sendSyncRequest(step, source, '', false)
}

/**
 * Handles a snapshot chunk for a new leader. If none of the nodes that elected it has every slot, the leader syncs from
 * each in turn and takes the union of their rows.
 */
function onUnionChunk(step: Step, from: NodeId, { chunk, cursor }: Body<'syncChunk'>): void {
  const { state } = step
  // Abandon any half-finished snapshot. This chunk may come from a lagging node and bring back a key that the snapshot
  // has already deleted. If the snapshot resumed where it left off, it would never delete that key again.
  state.syncMark = null
  step.persist({ type: 'chunk', after: state.marks.complete, chunk, sync: null, whole: null })
  if (cursor !== '') return sendSyncRequest(step, from, cursor, true)
  state.sync = null
  if (state.phase.type === 'leading') {
    state.phase.union = state.phase.union?.filter((id) => id !== from) ?? null
  }
}

/**
 * Applies a snapshot chunk, then requests the next chunk or finishes the sync.
 *
 * In a whole snapshot, a key's absence means that it was deleted, so the store must know which range the chunk covers.
 * `startCursor` marks the start of that range. It is null for an incremental snapshot, which contains only changed
 * rows.
 */
function onSnapshotChunk(step: Step, from: NodeId, message: Body<'syncChunk'>, startCursor: string | null): void {
  const { state, rules } = step
  const { chunk, cursor } = message
  // Each chunk is current as of its own slot, `message.upTo`, and may even come from a different node. The snapshot as
  // a whole is only as current as its oldest chunk.
  const upTo = Math.min(state.syncMark?.upTo ?? message.upTo, message.upTo)
  const floor = Math.max(state.syncMark?.floor ?? 0, message.floor)
  const isLast = cursor === ''
  state.syncMark = isLast ? null : { cursor, upTo, floor }
  const whole = startCursor === null ? null : { behind: startCursor, through: cursor, upTo: message.upTo }
  step.persist({ type: 'chunk', after: state.marks.complete, chunk, sync: state.syncMark, whole })
  if (!isLast) return sendSyncRequest(step, from, cursor, false)
  // A key may have been deleted after we copied it, and we rely on the next sync to fetch its tombstone. If a source
  // may already have dropped that tombstone, start over. Otherwise we could keep the key forever.
  if (startCursor !== null && !rules.mayEnd(upTo, floor)) return restartWithWholeSnapshot(step, from)
  state.sync = null
  const hasHelped = upTo > rules.completeThrough(state.marks)
  completeUpTo(step, upTo, startCursor === null ? 0 : floor)
  if (!hasHelped) fallBackToLeader(step, from)
}

export function onChosen(step: Step, from: NodeId, message: Body<'chosen'>): void {
  const { state } = step
  if (state.sync?.source === from) state.sync.progressAt = state.tick
  merge(step, message.slot, message.decree)
}

/**
 * Asks the leader for the latest decree, which watches and the history need. A node lacks that decree if it caught up
 * from a snapshot, because snapshots contain no decrees. This matters only in an idle cluster, since a busy cluster
 * soon produces a newer decree.
 */
export function requestLatestDecree(step: Step, leader: NodeId, { ballot, chosen }: Body<'heartbeat'>): void {
  const { state, options } = step
  if (chosen !== state.marks.complete || state.recent.has(chosen)) state.lacksDecreeSince = 0
  else if (state.lacksDecreeSince === 0) state.lacksDecreeSince = state.tick
  else if (state.tick - state.lacksDecreeSince >= SYNC_TIMEOUT_FACTOR * options.suspectTicksMax) {
    state.lacksDecreeSince = state.tick
    step.send(leader, { type: 'missing', ballot, slot: chosen, complete: state.durableComplete })
  }
}
