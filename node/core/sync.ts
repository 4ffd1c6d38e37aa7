import { completeUpTo, merge } from './merging.ts'
import type { Body } from './messages.ts'
import type { State } from './state.ts'
import type { Step } from './step.ts'
import type { NodeId } from './types.ts'

/**
 * The timeout for a sync request, as a multiple of `suspectTicksMax`. The other node needs extra time because it reads
 * from disk and sends a lot of data.
 */
const SYNC_TIMEOUT_FACTOR = 3
/** The maximum number of chunks in the response to one request. */
const SERIES_CHUNKS_MAX = 64
/** The `seriesBytes` of the shortest series, which has a single chunk. */
const ONE_CHUNK = 0

/**
 * Called on each tick. Starts a sync if this node has been lagging for a while, and switches to another source if the
 * current one stops responding.
 */
export function tickSync(step: Step): void {
  const { state, options, rules } = step
  if (state.sync !== null) {
    if (syncAwaitsDisk(state)) state.sync.progressAt = state.tick
    if (state.tick - state.sync.progressAt < SYNC_TIMEOUT_FACTOR * options.suspectTicksMax) return
    const { source, everything } = state.sync
    state.sync = null
    // The source has stopped responding, so try the next one. If this node is a new leader, leave the retry to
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

/** Whether the next request of a sync is held back until the previous chunk is durable. */
export function syncAwaitsDisk({ sync, durableToken }: State): boolean {
  return sync !== null && durableToken < sync.token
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

/**
 * Requests one chunk, or a series of `seriesBytes`. A series is requested only once this step's write is durable, so
 * that a fast source cannot fill this node's memory.
 */
function sendSyncRequest(step: Step, source: NodeId, cursor: string, everything: boolean, seriesBytes?: number): void {
  const { state, rules } = step
  const complete = rules.completeThrough(state.marks)
  // If another node has dropped tombstones that this node needs, an incremental sync would miss deletions. Request a
  // full copy (a whole snapshot), in which deleted keys can be recognized by their absence.
  const whole = !everything && rules.isBelowFloor(complete, state.highestPeerFloor)
  const after = whole ? 0 : complete
  state.nonce += 1
  const request = { nonce: state.nonce, after, cursor, everything, whole }
  state.sync = { ...request, source, token: seriesBytes === undefined ? 0 : state.token + 1, progressAt: state.tick }
  if (seriesBytes === undefined) step.send(source, { type: 'syncRequest', ...request })
  else step.sendWhenDurable(source, { type: 'syncRequest', ...request, seriesBytes })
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
  const series = { chunks: SERIES_CHUNKS_MAX, bytes: Math.min(request.seriesBytes ?? 0, options.syncBytesMax) }
  step.notice({ type: 'serve', to: from, series, nonce, after, cursor, upTo: complete })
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
  if (!hasHelped) return skipSource(step, from)
  if (complete < state.knownChosen && state.phase.type !== 'leading') startSync(step, from)
}

/**
 * Syncs from the member after `source`, which had no useful data. Otherwise, two lagging nodes could keep asking each
 * other. Going straight to the leader would skip the other members, which matters if the leader's chunks are lost.
 * The search ends at the leader, so it cannot spin.
 */
function skipSource(step: Step, source: NodeId): void {
  const leader = leaderAhead(step, source)
  if (leader === null) return
  // A lagging node's configuration may not contain the leader yet.
  const isLeaderMember = step.state.config.members.some(({ id }) => id === leader)
  startSync(step, isLeaderMember ? nextSource(step, source) : leader)
}

/** Returns the leader if this node follows it and still lags, unless the leader is `source`. */
function leaderAhead({ state, rules }: Step, source: NodeId): NodeId | null {
  if (state.leader === source || state.phase.type === 'leading') return null
  return rules.completeThrough(state.marks) < state.knownChosen ? state.leader : null
}

/**
 * Handles a snapshot chunk. The chunk and the sync progress are written atomically. The snapshot's slots are marked as
 * merged only after the last chunk.
 */
export function onSyncChunk(step: Step, from: NodeId, message: Body<'syncChunk'>): void {
  const { state, rules } = step
  const { sync } = state
  if (sync === null || sync.nonce !== message.nonce || sync.source !== from || sync.after !== message.after) return
  // A chunk of a series was lost, repeated or overtaken.
  if ((message.behind ?? sync.cursor) !== sync.cursor) return sendSyncRequest(step, from, sync.cursor, sync.everything)
  if (state.phase.type === 'leading') state.phase.since = state.tick
  state.highestPeerFloor = Math.max(state.highestPeerFloor, message.floor)
  if (!sync.whole && rules.isBelowFloor(sync.after, message.floor)) return restartWithWholeSnapshot(step, from)
  if (sync.everything) onUnionChunk(step, from, message)
  else if (wouldSpoilSnapshot(step, from, message)) skipSource(step, from)
  else onSnapshotChunk(step, from, message, sync.whole ? sync.cursor : null)
}

/**
 * A snapshot is only as up to date as its oldest chunk, so one chunk from a lagging node can make the others useless. On a
 * lossy link, where every long snapshot changes its source, this node would never catch up. A source lags too much if it
 * is not ahead of this node, or if it needs a whole snapshot itself.
 */
function wouldSpoilSnapshot(step: Step, from: NodeId, { upTo }: Body<'syncChunk'>): boolean {
  const { state, rules } = step
  if (leaderAhead(step, from) === null) return false
  const complete = rules.completeThrough(state.marks)
  if (state.sync?.whole && rules.isBelowFloor(upTo, state.highestPeerFloor)) return true
  return upTo <= complete && complete < (state.syncMark?.upTo ?? 0)
}

/** Restarts the sync with a whole snapshot. Called when the current sync may have missed deletions. */
function restartWithWholeSnapshot(step: Step, source: NodeId): void {
  const { state } = step
  state.syncMark = null
  // A new leader must also restart collecting rows from its voters (see `onUnionChunk`).
  if (state.phase.type === 'leading') state.phase.union = null
  sendSyncRequest(step, source, '', false)
}

/**
 * Handles a snapshot chunk while a new leader is catching up. Sometimes no single voter has every slot. The leader then
 * syncs from each voter in turn and takes the union of their rows.
 */
function onUnionChunk(step: Step, from: NodeId, { chunk, cursor }: Body<'syncChunk'>): void {
  const { state } = step
  // Discard the saved position of any interrupted sync. If `chunk` comes from a lagging node, it may bring back a
  // deleted key. Resuming from the saved position could skip that key and leave it in the store forever.
  state.syncMark = null
  step.persist({ type: 'chunk', after: state.marks.complete, chunk, sync: null, whole: null })
  if (cursor !== '') return sendSyncRequest(step, from, cursor, true, ONE_CHUNK)
  state.sync = null
  if (state.phase.type === 'leading') {
    state.phase.union = state.phase.union?.filter((id) => id !== from) ?? null
  }
}

/**
 * Applies a snapshot chunk, then requests the next chunk or finishes the sync.
 *
 * For a whole snapshot, `startCursor` is the start of the chunk's key range. A key in that range counts as deleted if
 * it is missing from the chunk. For an incremental snapshot, which contains only changed rows, `startCursor` is null.
 */
function onSnapshotChunk(step: Step, from: NodeId, message: Body<'syncChunk'>, startCursor: string | null): void {
  const { state, rules } = step
  const { chunk, cursor } = message
  // Chunks are read at different times, and possibly from different nodes. The snapshot is only as up to date as its
  // oldest chunk.
  const upTo = Math.min(state.syncMark?.upTo ?? message.upTo, message.upTo)
  const floor = Math.max(state.syncMark?.floor ?? 0, message.floor)
  const isLast = cursor === ''
  state.syncMark = isLast ? null : { cursor, upTo, floor }
  const whole = startCursor === null ? null : { behind: startCursor, through: cursor, upTo: message.upTo }
  step.persist({ type: 'chunk', after: state.marks.complete, chunk, sync: state.syncMark, whole })
  if (!isLast) return awaitNextChunk(step, from, message)
  // Keys can be deleted while the snapshot is being copied, and we rely on the next sync to fetch their tombstones.
  // Start over unless those tombstones are known to be available. Otherwise, we could keep a deleted key forever.
  if (startCursor !== null && !rules.mayEnd(upTo, floor)) return restartWithWholeSnapshot(step, from)
  state.sync = null
  const hasHelped = upTo > rules.completeThrough(state.marks)
  completeUpTo(step, upTo, startCursor === null ? 0 : floor)
  if (!hasHelped) skipSource(step, from)
}

/**
 * Waits for the rest of a series, or requests the next one. Series grow until one takes about an election timeout to
 * arrive. That hides the round trips of a distant link, without queuing so much on a slow link that votes are delayed.
 */
function awaitNextChunk(step: Step, from: NodeId, { chunk, cursor, continues }: Body<'syncChunk'>): void {
  const { state, options } = step
  // A new leader must send heartbeats between chunks, so it takes them one at a time.
  if (state.phase.type === 'leading') return sendSyncRequest(step, from, cursor, false, ONE_CHUNK)
  // A chunk need not belong to a series.
  if (continues === undefined || state.sync === null) return sendSyncRequest(step, from, cursor, false)
  const since = state.sync.received?.since ?? state.tick
  const bytes = (state.sync.received?.bytes ?? 0) + chunk.length
  state.sync = { ...state.sync, cursor, received: { bytes, since }, progressAt: state.tick }
  const isFast = state.tick - since < options.suspectTicksMin
  if (!continues) sendSyncRequest(step, from, cursor, false, isFast ? 2 * bytes : Math.floor(bytes / 2))
}

export function onChosen(step: Step, from: NodeId, message: Body<'chosen'>): void {
  const { state } = step
  if (state.sync?.source === from) state.sync.progressAt = state.tick
  merge(step, message.slot, message.decree)
}

/**
 * Asks the leader for the latest decree if this node does not have it. That happens after catching up from a snapshot,
 * because snapshots contain no decrees. The node needs the decree to serve watches and history, and an idle cluster may
 * not produce another one soon.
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
