import { CATCH_UP_MUTANTS } from './catch-up-mutants.ts'
import { DAMAGE_MUTANTS } from './damage-mutants.ts'
import { INDEX_MUTANTS } from './index-mutants.ts'
import { LIVE_MUTANTS } from './live-mutants.ts'

/** A single text replacement in the body of a function. */
export interface Edit {
  /** The path relative to the project root. */
  readonly file: string
  /** The text to replace, which must occur exactly once in the file. */
  readonly from: string
  readonly to: string
}

/** A version of Decree with one deliberate bug. */
export interface Mutant {
  readonly name: string
  readonly changes: readonly Edit[]
  /** The cluster size needed to expose the bug. Default 3. */
  readonly nodes?: 5
}

/**
 * Stops the simulator from comparing the nodes' data at the end of a run. The nodes must then detect any divergence
 * themselves.
 */
const SKIP_FINAL_HASH_CHECK: Edit = {
  file: 'test/sim/run.ts',
  from: 'if (machine.hash() !== first?.hash())',
  to: 'if (first === undefined)',
}

/**
 * Deliberate bugs that can lose, duplicate or reorder data. The simulator must detect every one. Each bug is applied
 * only to a temporary build.
 */
export const MUTANTS: readonly Mutant[] = [
  mutant('a leader that is far behind stays', 'node/core/rotation.ts', '2 * lagOf(best[1]) < ownLag', 'false'),
  mutant('A1 without the slot', 'node/core/rules.ts', ' || (accepted !== null && accepted.slot > slot)', ''),
  mutant(
    'A3 skipped',
    'node/core/rules.ts',
    'mayAcceptWithoutPrevious: () => false',
    'mayAcceptWithoutPrevious: () => true',
  ),
  mutant(
    'A3 without its ballot check',
    'node/core/rules.ts',
    'isChosenOne: (accepted, chosenIn) => compareBallots(accepted.ballot, chosenIn) >= 0',
    'isChosenOne: (accepted, chosenIn) => true',
  ),
  mutant(
    'accepted written before answering missing',
    'node/core/rules.ts',
    'writesBeforeMissing: () => false',
    'writesBeforeMissing: () => true',
  ),
  {
    name: 'gaps below the applied slot are ignored',
    changes: [
      change('node/core/marks.ts', 'marks.from <= slot && slot <= marks.applied', 'slot <= marks.applied'),
      change(
        'node/core/rules.ts',
        'completeThrough: (marks) => marks.complete',
        'completeThrough: (marks) => marks.applied',
      ),
    ],
  },
  mutant(
    'accepting does not promise',
    'node/core/acceptor.ts',
    "        state.promised = ballot\n        step.persist({ type: 'promised', ballot })",
    '',
  ),
  mutant(
    'commit notice without its ballot check',
    'node/core/acceptor.ts',
    'accepted.slot === slot && rules.isChosenOne(accepted, ballot)',
    'accepted.slot === slot',
  ),
  mutant(
    'followers count votes of any ballot',
    'node/core/rules.ts',
    'accepted.slot === slot && compareBallots(accepted.ballot, ballot) === 0',
    'accepted.slot === slot',
  ),
  mutant(
    'a follower treats a single vote as a quorum',
    'node/core/learner.ts',
    '  if (!rules.isQuorum(accepted.decree.header.config, (id) => votesHeard.has(id))) return\n',
    '',
  ),
  mutant(
    're-proposal skipped',
    'node/core/leader.ts',
    '  putInFlight(step, phase, { ...reproposed, votesToAll: false })\n',
    '  phase.chosen = reproposed.slot\n  establish(step, phase)\n',
  ),
  mutant(
    'the decree of the lowest ballot re-proposed',
    'node/core/leader.ts',
    'compareBallots(accepted.ballot, newest.ballot) > 0',
    'compareBallots(accepted.ballot, newest.ballot) < 0',
  ),
  mutant(
    'answers before the re-proposed slot is chosen',
    'node/core/leader.ts',
    '  putInFlight(step, phase, { ...reproposed, votesToAll: false })\n',
    '  putInFlight(step, phase, { ...reproposed, votesToAll: false })\n  establish(step, phase)\n',
  ),
  mutant(
    'leading without being complete',
    'node/core/leader.ts',
    'if (rules.completeThrough(state.marks) >= last) return repropose(step, phase)',
    'if (last >= 0) return repropose(step, phase)',
  ),
  mutant(
    'promises of any ballot counted',
    'node/core/election.ts',
    "phase.type !== 'preparing' || compareBallots(phase.ballot, message.ballot) !== 0",
    "phase.type !== 'preparing'",
  ),
  mutant(
    'a failed handoff is never abandoned',
    'node/core/rotation.ts',
    'if (phase.handoff.sentAt > 0 && ',
    'if (phase.handoff.sentAt > state.tick && ',
  ),
  mutant(
    'busy: a term is extended forever',
    'node/core/rotation.ts',
    ' || phase.extensions >= options.extensionsMax',
    '',
  ),
  mutant('busy: earlier load extends an idle term', 'node/core/rotation.ts', 'phase.busyMs = 0', ''),
  mutant('a slow vote counts forever', 'node/core/rotation.ts', ' && !isLongAgo(step, follower.timedAt)', ''),
  mutant(
    'a ballot used twice',
    'node/core/election.ts',
    'Math.max(state.counter, state.promised.counter) + 1',
    'Math.max(state.counter, state.promised.counter) + (state.promised.node === state.id ? 0 : 1)',
  ),
  mutant(
    'messages sent before writes are durable',
    'node/core/step.ts',
    'this.#post(this.#afterDurable, to, body)',
    'this.#post(to === this.state.id ? this.#afterDurable : this.#send, to, body)',
  ),
  mutant(
    'learners count',
    'node/core/rules.ts',
    'for (const { id } of config.members) if (has(id)) count += 1',
    'for (const { id } of [...config.members, ...(config.change?.add ? [config.change.add] : [])]) if (has(id)) count += 1',
  ),
  mutant(
    'members changed without a complete majority',
    'node/core/rules.ts',
    'hasEnough: (complete, slot) => complete >= slot - 2',
    'hasEnough: (complete, slot) => true',
  ),
  mutant(
    'a member replaced in one decree',
    'node/core/rules.ts',
    'replacesAtOnce: () => false',
    'replacesAtOnce: () => true',
  ),
  mutant(
    'a removed member leaves too early',
    'node/core/rules.ts',
    'mayDismiss: (config, settledVersion) => settledVersion >= config.version',
    'mayDismiss: (config, settledVersion) => true',
  ),
  mutant(
    'candidates do not share their configuration',
    'node/core/election.ts',
    "if (state.phase.type === 'preVoting') shareConfig(step)",
    '',
  ),
  mutant(
    'no decree is requested after a snapshot',
    'node/core/rounds.ts',
    'requestLatestDecree(step, from, message)',
    '',
  ),
  mutant('new nodes at former addresses ignore config messages', 'node/core/core.ts', " || body.type === 'config'", ''),
  mutant(
    'quorum of one less than a majority',
    'node/core/types.ts',
    'Math.floor(config.members.length / 2) + 1',
    'Math.floor(config.members.length / 2)',
  ),
  {
    // This bug appears only if two nodes miss the same chosen decree. We need five nodes, so that the other three still
    // form a majority.
    nodes: 5,
    ...mutant(
      'sync ends at applied',
      'node/core/sync.ts',
      'cursor, upTo: complete })',
      'cursor, upTo: state.marks.applied })',
    ),
  },
  mutant(
    "sync ends at the last source's slot",
    'node/core/sync.ts',
    'Math.min(state.syncMark?.upTo ?? message.upTo, message.upTo)',
    'message.upTo',
  ),
  mutant(
    'tombstones dropped before all members have merged the delete',
    'node/core/collecting.ts',
    '    collectable = Math.min(collectable, complete)\n',
    '',
  ),
  mutant(
    'tombstones dropped beyond the local complete slot',
    'node/core/rules.ts',
    'Math.min(marks.complete, collectable)',
    'Math.min(marks.applied, collectable)',
  ),
  mutant(
    'floors not looked at in syncs',
    'node/core/rules.ts',
    'isBelowFloor: (after, floor) => after < floor',
    'isBelowFloor: (after, floor) => false',
  ),
  mutant(
    'a leader ignores floors when catching up from several peers',
    'node/core/sync.ts',
    'if (!sync.whole && rules',
    'if (!sync.whole && !sync.everything && rules',
  ),
  mutant('row cache: a write leaves the old row', 'node/store/merged/merged-table.ts', 'this.#cache?.delete(key)', ''),
  mutant(
    'row cache: a deletion leaves the old row',
    'node/store/merged/merged-table.ts',
    'this.#cache?.delete(key)',
    'if (!this.kind.isDead(row)) this.#cache?.delete(key)',
  ),
  mutant(
    'shortened chunk lacks its last row',
    'node/store/transfer/shorten-chunk.ts',
    '(row, last) > 0',
    '(row, last) >= 0',
  ),
  mutant(
    'rows missing from a whole snapshot are kept',
    'node/store/merged/merged-table.ts',
    '    for (const [key, row] of absent) this.set(key, this.kind.dead(row), row)\n',
    '',
  ),
  mutant(
    'snapshots without tombstones',
    'node/store/merged/merged-table.ts',
    '      this.#encoded(this.#overlay.dead(prefix, from)),\n',
    '',
  ),
  mutant(
    'checkpoints without tombstones',
    'node/store/merged/merged-table.ts',
    'const isNeeded = !isLiving && value.slot > floor',
    'const isNeeded = false',
  ),
  mutant(
    'deleted entries stay on the disk',
    'node/store/merged/merged-table.ts',
    'if (isLiving || isStored) yield',
    'if (isLiving) yield',
  ),
  {
    name: 'some nodes merge the wrong timestamp into sessions',
    changes: [
      change(
        'node/store/state-overlay.ts',
        'this.#sessions.merge(id, { slot, timeMs, dropped, acked, results })',
        "this.#sessions.merge(id, { slot, timeMs: timeMs + ((this.restored?.identity ?? '') < '4' ? 1 : 0), dropped, acked, results })",
      ),
      SKIP_FINAL_HASH_CHECK,
    ],
  },
  mutant(
    'a newer row is an error before it is merged',
    'node/engine/comparison-rules.ts',
    'const isMergedHere = own > other || other <= merged.own',
    'const isMergedHere = true',
  ),
  mutant(
    'a missing row is an error on the first comparison',
    'node/engine/comparison-rules.ts',
    "deleted <= merged.other ? 'unclear'",
    "deleted <= merged.other ? 'difference'",
  ),
  mutant(
    'a missing row is an error before the delete can be merged',
    'node/engine/comparison-rules.ts',
    'const isSettled = bound <= (now.own === 0 ? merged.other : merged.own)',
    'const isSettled = true',
  ),
  mutant(
    'sync without sessions',
    'node/store/format/chunk.ts',
    'included[table].push(row)',
    "if (table === 'entries') included[table].push(row)",
  ),
  mutant(
    'snapshot: gap in a series ignored',
    'node/core/sync.ts',
    '(message.behind ?? sync.cursor) !== sync.cursor',
    'false',
  ),
  mutant(
    'snapshot: request waits for a write that was not made',
    'node/core/sync.ts',
    '? 0 : state.token + 1',
    '? 0 : Infinity',
  ),
  mutant(
    'snapshot: quadratic reads',
    'node/store/merged/merged-table.ts',
    'yield [name, this.#overlay',
    'if (this.#overlay.get(name) === undefined) yield [name, this.#overlay',
  ),
  mutant(
    'accepted decrees are replayed as chosen',
    'node/store/state-overlay.ts',
    '      this.#apply(prepare(write))\n',
    "      this.#apply(prepare(write))\n      if (write.type === 'accepted') this.#apply(prepare({ ...write, type: 'merge' }))\n",
  ),
  {
    name: 'a scan misses a patch that is being merged',
    changes: [
      {
        file: 'node/store/state-overlay.ts',
        from: '      this.mergePending()\n      return this\n',
        to: '      return this\n',
      },
      { file: 'node/exec/cluster/executor.ts', from: 'this.#view.mergePending?.(this.#budget) ?? true', to: 'true' },
    ],
  },
  mutant(
    'a read of one key misses a patch that is being merged',
    'node/store/state-overlay.ts',
    'this.#pending.mergeEntry(key)',
    '',
  ),
  mutant(
    'a read of a session misses a patch that is being merged',
    'node/store/state-overlay.ts',
    'this.#pending.mergeSession(id)',
    '',
  ),
  mutant(
    'answered before the log is durable',
    'node/store/wal/segments.ts',
    '      waiting.push({ record, durable })\n',
    '      waiting.push({ record, durable: () => undefined })\n      soon(durable)\n',
  ),
  mutant(
    'only the first segment of the log is replayed',
    'node/store/wal/segments.ts',
    '          isOver = !next.value\n',
    '          isOver = true\n',
  ),
  {
    name: 'a checkpoint records its end position instead of its start',
    changes: [
      change(
        'node/store/state-overlay.ts',
        '    return {\n      size: entries.size',
        '    const now = () => [recentDecrees.accepted, stateChange(this.#state, this.#recentDecrees.accepted, log)]\n    return {\n      get late() {\n        return now()\n      },\n      size: entries.size',
      ),
      change(
        'node/store/checkpointer.ts',
        '    const { position } = this.#requireLog()\n',
        '    const log = this.#requireLog()\n    const position = { get segment() { return log.position.segment }, get offset() { return log.position.offset }, get sequence() { return log.position.sequence } }\n',
      ),
      change(
        'node/store/checkpointer.ts',
        'this.#commit(pass.checkpoint.state, ',
        'this.#commit(pass.checkpoint.late, ',
      ),
    ],
  },
  mutant(
    'the log is truncated before its checkpoint is written',
    'node/store/checkpointer.ts',
    '    this.#stepSoon(this.#runningCheckpoint)\n  }\n\n  #stepSoon',
    '    this.#stepSoon(this.#runningCheckpoint)\n    this.#requireLog().truncate(position)\n  }\n\n  #stepSoon',
  ),
  mutant(
    'a checkpoint finishes while rows are still being written',
    'node/store/checkpointer.ts',
    'if (pass.underWay === 0) this.#finish(pass)',
    'this.#finish(pass)',
  ),
  mutant(
    'checkpoints without sessions',
    'node/store/state-overlay.ts',
    'chain(entries.changes, sessions.changes, recentDecrees.changes, expiries.changes)',
    'chain(entries.changes, recentDecrees.changes, expiries.changes)',
  ),
  mutant(
    'a checkpoint begins while writes wait for the disk',
    'node/store/checkpointer.ts',
    'else this.#requireLog().whenQuiet(() => this.#beginCheckpoint())',
    'else this.#beginCheckpoint()',
  ),
  mutant(
    'rows are gone from memory before they are on the disk',
    'node/store/checkpointer.ts',
    '    const slices =',
    '    this.overlay.thaw()\n    const slices =',
  ),
  mutant(
    'writes are reported as durable after the files are deleted',
    'node/store/checkpointer.ts',
    'if (this.#hasLostLog) this.#unloggedBytes += next.record.length',
    'if (this.#hasLostLog) this.#host.soon(next.durable)',
  ),
  mutant(
    'deleted files are saved without the latest checkpoint',
    'node/store/checkpointer.ts',
    '    this.#checkpointRequests.push(',
    '    if (this.#hasLostLog) return this.#host.soon(done)\n    this.#checkpointRequests.push(',
  ),
  mutant(
    'writes are still logged to deleted files',
    'node/store/deletion-recovery.ts',
    '    this.#store.loseLog()\n    onDeleted(null)',
    '    onDeleted(null)',
  ),
  mutant(
    'deleted files: a failed commit is never repeated',
    'node/store/deletion-recovery.ts',
    'this.#pendingRetries.push(again)',
    '',
  ),
  mutant(
    'deleted files: an attempt waits for a failed commit',
    'node/store/deletion-recovery.ts',
    'this.#abandon?.(new Error(reasonOf(thrown), { cause: thrown }))',
    '',
  ),
  mutant(
    'a vote overtakes a deferred record',
    'node/store/checkpointer.ts',
    'this.#queuedWrites.push({ record, durable })',
    "this.#queuedWrites[this.isDeferring ? 'unshift' : 'push']({ record, durable })",
  ),
  mutant(
    'a deferred record counts as durable',
    'node/store/durable-store.ts',
    'this.checkpointer.write(writes, durable, isDeferred)',
    'this.checkpointer.write(writes, durable, isDeferred); if (isDeferred) resolve()',
  ),
  mutant(
    'a chunk from the disk claims slots that it may lack',
    'node/engine-storage.ts',
    'upTo: snapshot.complete',
    'upTo: snapshot.state().slot',
  ),
  mutant(
    'stale records in a recycled segment are replayed',
    'node/store/wal/frame.ts',
    'salt.writeBigUInt64LE(BigInt(segment), STORE_ID_BYTES)',
    '',
  ),
  mutant(
    'torn records are replayed',
    'node/store/wal/frame.ts',
    ' || bytes.readUInt32LE(4) !== this.#sum(bytes, length)',
    '',
  ),
  mutant(
    'replayed log records are assumed to be durable',
    'node/store/wal/segments.ts',
    'if (latest === null) return done(log)',
    'if (latest !== undefined) return done(log)',
  ),
  mutant(
    'in the log, the accepted decree stands for the chosen one',
    'node/store/format/log-record.ts',
    '  if (accepted?.slot === slot && isSameDecree(accepted.decree, decree)) return undefined\n',
    '  if (accepted?.slot === slot) return undefined\n',
  ),
  mutant(
    'results of earlier slots forgotten',
    'node/store/merged/merge-session.ts',
    'unacknowledgedResults(acked, earlier.results, later.results)',
    'unacknowledgedResults(acked, later.results)',
  ),
  mutant(
    'requests looked up in the merged state only',
    'node/exec/sessions/session-records.ts',
    '    if (update === undefined) continue\n    //',
    '    if (update !== null) continue\n    //',
  ),
  mutant(
    'requests not looked up in the decree in flight',
    'node/exec/pending/layers.ts',
    '...(this.#flight === null ? [] : [this.#flight]), ',
    '',
  ),
  mutant(
    'settled requests executed',
    'node/exec/sessions/session-records.ts',
    "return number < acked ? { type: 'settled' } : { type: 'new' }",
    "return { type: 'new' }",
  ),
  mutant(
    'the oldest request refused in a full session',
    'node/exec/record-transaction.ts',
    'if (number > request.acked && held.count',
    'if (held.count',
  ),
  mutant(
    'results of failed programs not recorded',
    'node/exec/execute-request.ts',
    '  const audited = withAudit(',
    "  if (ran.result.type === 'failed') {\n    context.respond(respond, ran.result)\n    return DONE\n  }\n  const audited = withAudit(",
  ),
  mutant(
    'a write rejected for lack of space is still applied',
    'node/exec/execute-request.ts',
    '    return rejectStorageFull(leaderState, request, context.shortage, counted, context)\n',
    "    return record(leaderState, request, number, { ...ran, result: failed('limit_exceeded', 'x') }, respond, context)\n",
  ),
  mutant(
    'answered when proposed',
    'node/exec/cluster/executor.ts',
    '    flight.slot = slot\n',
    '    flight.slot = slot\n    for (const response of flight.responses.splice(0)) this.#respond(response)\n',
  ),
  mutant(
    'a deposed leader drops the answers that wait for the next turn',
    'node/exec/cluster/executor.ts',
    '    for (const response of certain) this.#respond(response)\n',
    '',
  ),
  mutant(
    'an interrupted expiry deletes an owner without all its keys',
    'node/exec/expiry/key-expiry.ts',
    'if (orLost(() => layers.head(key)?.owner) === owner) owned.add(key)',
    'try { if (orLost(() => layers.head(key)?.owner) === owner) owned.add(key) } catch { break }',
  ),
  mutant(
    'a deposed leader repeats its heartbeats',
    'node/engine/keep-alive.ts',
    '  clear(): void {\n    this.#heartbeats.clear()\n',
    '  clear(): void {\n',
  ),
  mutant(
    'reads answered without a round',
    'node/exec/execute-request.ts',
    ' && backing !== undefined && context.isBackedBy(backing)\n',
    '\n',
  ),
  mutant(
    'a request that does not fit in the batch is dropped',
    'node/exec/record-transaction.ts',
    '    if (building.count > 0) return FULL\n    //',
    '    if (building.count > 0) return DONE\n    //',
  ),
  mutant(
    'a leader trusts its own clock',
    'node/engine/engine.ts',
    'this.time.read(options.view.timeMs === 0 && this.core?.state.accepted === null)',
    'host.wallClockMs()',
  ),
  mutant(
    'the time of decrees goes back with the clock',
    'node/exec/cluster/executor.ts',
    'building.timeMs = this.#timeMs(building.timeMs)',
    'building.timeMs = this.#host.clockMs() ?? 0',
  ),
  mutant('sessions in use are dropped', 'node/exec/expiry/session-expiry.ts', ' || hasPendingChanges(layers, id)', ''),
  mutant(
    '|| ignores its left side',
    'lang/compile/operators.ts',
    'for (const operand of operands) {\n      frame.step(at)\n      if (operand',
    'for (const operand of deciding ? operands.slice(-1) : operands) {\n      frame.step(at)\n      if (operand',
  ),
  mutant(
    'reads do not wait for what they saw',
    'node/exec/pending/waiting-reads.ts',
    'read.number < this.#confirmed && (read.dependsOn === null || read.dependsOn.chosen)',
    'read.number < this.#confirmed',
  ),
  mutant(
    'a read does not notice that it saw the slot in flight',
    'node/exec/pending/layers.ts',
    '      this.#hasReadUnchosen = true\n      return entry\n',
    '      return entry\n',
  ),
  mutant(
    'a scan does not wait for the slot in flight',
    'node/exec/pending/layers.ts',
    'Iterable<Keyed<PatchEntry>> {\n    this.#hasReadUnchosen = true\n',
    'Iterable<Keyed<PatchEntry>> {\n',
  ),
  mutant(
    'a read that bypasses the slot in flight reports its revision',
    'node/exec/execute-request.ts',
    'awaited === null ? asOf(layers.chosenRevision, result) : result',
    'result',
  ),
  mutant(
    'a read does not wait although another node may have answered',
    'node/exec/pending/layers.ts',
    'layer?.changesRules || layer?.isLearnedByAll',
    'layer?.changesRules',
  ),
  mutant(
    'now() follows the clocks back',
    'node/exec/cluster/decree-time.ts',
    'if (clockMs !== null && clockMs >= this.#lastMs)',
    'if (clockMs !== null)',
  ),
  mutant(
    'scans do not see the decree in flight',
    'node/exec/pending/layers.ts',
    'const scans = this.fromTop',
    'const scans = this.fromTop.filter((layer) => layer !== this.#flight)',
  ),
  mutant(
    'scans do not see what is chosen and not merged',
    'node/exec/pending/layers.ts',
    'const scans = this.fromTop',
    'const scans = [this.#building, ...(this.#flight === null ? [] : [this.#flight])]',
  ),
  mutant(
    'scans show what was deleted in an upper layer',
    'node/exec/pending/layers.ts',
    'yield [key, entry?.value === null ? undefined : entry]',
    'if (entry?.value !== null) yield [key, entry]',
  ),
  mutant(
    'scans take the older layer',
    'node/shared/merge-scans.ts',
    'if (sign * compare(head, first) < 0) first = head',
    'if (sign * compare(head, first) <= 0) first = head',
  ),
  mutant(
    'scans do not see what is not yet durable',
    'node/store/merged/overlay.ts',
    'const changed = this.#changed.scan(areDead, range)',
    'const changed = areDead ? this.#changed.scan(areDead, range) : []',
  ),
  mutant(
    'scans do not see what is being written to the disk',
    'node/store/merged/overlay.ts',
    'if (this.#frozen === null) return changed',
    'if (this.#frozen === null || !areDead) return changed',
  ),
  mutant(
    'what is being written to the disk is not seen',
    'node/store/merged/overlay.ts',
    'this.#changed.rows.get(key) ?? this.#frozen?.rows.get(key)',
    'this.#changed.rows.get(key)',
  ),
  mutant(
    'scans lose keys that came after the first scan of a batch',
    'node/exec/pending/layers.ts',
    'this.#keys?.add(key)',
    'void key',
  ),
  mutant(
    'versions from the merged state only',
    'node/exec/pending/layers.ts',
    '      this.#hasReadUnchosen = true\n      return entry\n',
    '      this.#hasReadUnchosen = true\n      return { ...entry, version: this.view.get(key)?.version ?? entry.version }\n',
  ),
  mutant(
    'revisions from the merged state only',
    'node/exec/pending/layers.ts',
    '      this.#hasReadUnchosen = true\n      return entry\n',
    '      this.#hasReadUnchosen = true\n      return { ...entry, revision: this.view.get(key)?.revision ?? 0 }\n',
  ),
  mutant(
    'a request rejected by a full queue is still executed',
    'node/exec/cluster/backlog.ts',
    '    if (!this.capacity.tryReserve(request.session, bytes, queue.headroom(request))) return false\n',
    `    if (!this.capacity.tryReserve(request.session, bytes, queue.headroom(request))) {
      this.#requeue({ request, respond, program, bytes, parsed: null }, queue)
      return false
    }\n`,
  ),
  mutant(
    'a request that would wait too long is rejected but still executed',
    'node/exec/cluster/executor.ts',
    'return this.#respond({ respond, response: rejection })\n',
    'this.#respond({ respond, response: rejection })\n        return this.#enqueue({ request, respond: () => undefined, program: null })\n',
  ),
  mutant(
    'programs run during a restore',
    'node/exec/admin/restore.ts',
    'if (restore === null || !isRestoreInProgress(restore)) return null',
    'if (restore === null || restore.entries >= 0) return null',
  ),
  mutant(
    'a session is never scheduled a second time',
    'node/exec/scheduling/fair-lanes.ts',
    'if (!this.#dropIfEmpty(key)) this.#enter(key, quanta)',
    'this.#lanes.delete(key)',
  ),
  mutant(
    'costly: requests take turns whatever they cost',
    'node/exec/scheduling/fair-lanes.ts',
    'if (quanta === 1) return',
    'if (quanta > 0) return',
  ),
  mutant('costly: a suspended token still works', 'node/access/token.ts', '!isSuspended && ', ''),
  mutant(
    'a renewal that overtakes stays in the queue',
    'node/exec/scheduling/fair-lanes.ts',
    '    return this.#served.removeFirst()',
    `    const item = this.#served.removeFirst()
    if (mayOvertake && item !== undefined && item.request.kind.type === 'program') this.urgent.putBack(item)
    return item`,
  ),
  mutant(
    'a request that waited for the parser is executed twice',
    'node/exec/cluster/executor.ts',
    'for (const work of this.#preparation.parsed(outcome)) this.#backlog.ready.push(work)',
    'for (const work of this.#preparation.parsed(outcome)) for (const each of [work, work]) this.#backlog.ready.push(each)',
  ),
  mutant(
    'only the first request waiting for a shape is executed',
    'node/exec/cluster/executor.ts',
    'for (const work of this.#preparation.parsed(outcome)) this.#backlog.ready.push(work)',
    'for (const work of this.#preparation.parsed(outcome)) if (work.program !== null) this.#backlog.ready.push(work)',
  ),
  mutant(
    'requests waiting for the parser are not redirected',
    'node/exec/cluster/executor.ts',
    ', ...this.#preparation.takeAll()]',
    ']',
  ),
  mutant('the parser gets no second job', 'node/exec/scheduling/parser-queue.ts', '    this.#current = null\n', ''),
  mutant(
    'a parsed shape is still waited for',
    'node/exec/scheduling/parser-queue.ts',
    '    this.#forget(shape, waiting)\n',
    '',
  ),
  {
    name: 'a key expires by the clock of its reader',
    changes: [
      {
        file: 'lang/runtime/buffered-view.ts',
        from: 'this.view = view',
        to: 'this.view = view; this.nowMs = options.nowMs ?? 0',
      },
      {
        file: 'lang/runtime/buffered-view.ts',
        from: 'let before = entry === undefined',
        to: 'let before = entry === undefined || Number(entry.expiresMs) <= this.nowMs',
      },
    ],
  },
  mutant(
    'a key expires although it was renewed meanwhile',
    'node/exec/expiry/key-expiry.ts',
    ' || isOutdated(each)',
    '',
  ),
  mutant(
    'an expired key leaves its owned keys behind',
    'node/exec/expiry/key-expiry.ts',
    'if (orLost(() => layers.head(key)?.owner) === owner) owned.add(key)',
    '',
  ),
  mutant(
    'programs see a half-deleted owner',
    'node/exec/expiry/owner-deletion.ts',
    'owners.has(entry?.owner ?? key)',
    'owners.has(key) && entry !== undefined',
  ),
  mutant(
    'a new leader forgets a half-deleted owner',
    'node/exec/pending/layers.ts',
    'for (const owner of view.expiring(BEING_DELETED_EXPIRY)) this.#markedOwners.add(owner)',
    '',
  ),
  mutant(
    'expiry does not mark a half-deleted owner',
    'node/exec/expiry/key-expiry.ts',
    'if (mayPart && !layers.markedOwners.has(key) && ',
    'if (false && ',
  ),
  mutant(
    'requests add expiring keys however far expiry is behind',
    'node/exec/cluster/executor.ts',
    'if (this.isAwaitingExpiry) return false',
    '',
  ),
  mutant('an interrupted expiry forgives its debt', 'node/exec/expiry/key-expiry.ts', ' && !isInterrupted', ''),
  mutant(
    'requests see keys that wait behind an expiry backlog',
    'node/exec/expiry/overdue-keys.ts',
    'this.#isOverdue(entry) : this.#isOwnerOverdue(owner)',
    'false : this.#isOwnerOverdue(owner)',
  ),
  mutant(
    'requests see the keys of an owner that waits behind an expiry backlog',
    'node/exec/expiry/overdue-keys.ts',
    'entry !== LOST && this.#isOverdue(entry)',
    'false',
  ),
  mutant(
    'the history shows keys that wait behind an expiry backlog',
    'node/exec/execute-range-read.ts',
    '    deleteOverdue(layers, query, timeMs, context)\n',
    '',
  ),
  mutant(
    'a request hides overdue keys instead of deleting them',
    'node/exec/expiry/overdue-keys.ts',
    'if (overdue.found === null) return result',
    'overdue.found = null\n      return result',
  ),
  mutant(
    'a request deletes overdue keys right after an outage',
    'node/exec/expiry/overdue-keys.ts',
    "=== 'expiring' && this.#context.mayExpire?.() === true",
    "=== 'expiring'",
  ),
  mutant(
    'keys expire right after an outage',
    'node/exec/cluster/executor.ts',
    'this.#host.servedMs() < this.#options.renewalMs',
    'this.#host.servedMs() < 0',
  ),
  mutant(
    'a node without its storage confirms a leader',
    'node/engine/replica.ts',
    "if (message.body.type === 'heartbeatAck' && !this.#host.holdsStorage()) continue",
    '',
  ),
  mutant(
    'a leader without its storage answers reads',
    'node/engine/replica.ts',
    'this.#host.holdsStorage() ? executor.confirmed(notice.round) : undefined',
    'executor.confirmed(notice.round)',
  ),
  {
    name: 'two nodes of five confirm a read',
    changes: [
      change(
        'node/core/core.ts',
        'return this.#rules.isQuorum(phase.ruling, (member) => member === id || member === node)',
        'return true',
      ),
    ],
    nodes: 5,
  },
  mutant(
    'the expiry time of a key is lost when a checkpoint is interrupted',
    'node/store/merged/entries.ts',
    'if (held.slot === arriving.slot) this.expiries.changed(key, undefined, lifetimeOf(held), held.slot)',
    '',
  ),
  mutant(
    'watches receive decrees that are only accepted',
    'node/engine/watching.ts',
    "if (write.type === 'merge') yield",
    "if (write.type === 'merge' || write.type === 'accepted') yield",
  ),
  mutant(
    'a watch resumes one revision late',
    'node/watch/watch.ts',
    '    this.#revision = after\n',
    '    this.#revision = after === null || after === 0 ? after : after + 1\n',
  ),
  mutant('a watch trusts an unreached revision', 'node/watch/watch.ts', 'if (isUnreached || ', 'if ('),
  mutant(
    'a lagging node takes its own revision for the latest',
    'node/watch/watch.ts',
    'probe.ask(ticks)',
    'probe.revision = recent.revision',
  ),
  mutant(
    'a watch trusts tombstones that may be gone',
    'node/watch/catch-up.ts',
    'this.#after < rows.collectedRevision',
    'this.#after < 0',
  ),
  mutant(
    'watches see too low a revision for the floor',
    'node/store/merged/collected-revision.ts',
    'this.#samples[index]?.revision ?? this.#latest',
    'this.#samples[index - 1]?.revision ?? 0',
  ),
  mutant(
    'a watch misses what changes while it reads',
    'node/watch/catch-up.ts',
    '    }\n    this.#from = null\n',
    '    }\n    this.#from = null\n    this.slot = this.#source.recent.slot\n',
  ),
  mutant(
    'kept keys: a scan is trusted with keys that it has passed',
    'node/watch/catch-up.ts',
    'compareKeys(key, this.#from) >= 0',
    'true',
  ),
  mutant(
    'kept keys: dropped keys are not scanned for',
    'node/watch/catch-up.ts',
    'if (this.#kept.size > 0) this.#revision',
    'if (false) this.#revision',
  ),
  mutant(
    'a watch batch ends before the slot of its newest row',
    'node/watch/catch-up.ts',
    'this.slot >= this.#visibleSlot',
    'this.slot >= 0',
  ),
  mutant(
    'a watch batch ends within a decree',
    'node/watch/catch-up.ts',
    'const isWithinDecree = this.#index > 0 || this.#block > 0',
    'const isWithinDecree = false',
  ),
  mutant(
    'a watch restarts an unfinished scan',
    'node/watch/catch-up.ts',
    'if (this.#from === null && this.slot < recent.from)',
    'if (this.slot < recent.from)',
  ),
  mutant(
    'watches treat a partial decree as whole',
    'node/exec/pending/layers.ts',
    '    else this.isWhole = false\n',
    '',
  ),
  mutant(
    'the history continues through a snapshot',
    'node/store/state-overlay.ts',
    '      this.#observer?.close()\n',
    '      if (this.#state.marks.complete < 0) this.#observer?.close()\n',
  ),
  mutant(
    'the history opens on rows of later slots',
    'node/engine/watching.ts',
    'if (isKnown && shown === complete && revision === this.#view.revision)',
    'if (isKnown)',
  ),
  mutant('the history trusts a decree that is not whole', 'node/history/window.ts', 'if (!isWhole) {', 'if (false) {'),
  mutant(
    'the history is read while a decree is missing',
    'node/history/window.ts',
    'this.isOpen && this.#waiting.size === 0',
    'this.isOpen',
  ),
  mutant(
    'the history forgets that it has dropped changes',
    'node/history/window.ts',
    '      this.start = oldest.revision\n',
    '',
  ),
  mutant(
    'the history undoes the last change of a key',
    'node/history/past-state.ts',
    ' || this.#undone.has(key)) return',
    ') return',
  ),
  mutant(
    'a range read skips the pending batches',
    'node/exec/execute-range-read.ts',
    'layers.scan(...range)',
    'layers.view.scan(...range)',
  ),
  mutant(
    'a range read continues in the state of another revision',
    'node/history/history.ts',
    'state.revision === revision && ',
    '',
  ),
  mutant('two requests share an id', 'node/exec/execute-request.ts', ' && first.value === claim.fingerprint', ''),
  mutant(
    'the history shows a half-deleted owner',
    'node/history/page-reader.ts',
    'marked.has(entry.owner ?? key)',
    'false',
  ),
  mutant(
    'the history takes a previous value from before the decree',
    'node/history/window.ts',
    '      this.#base.set(key, unlessDeleted(after))\n',
    '',
  ),
  mutant(
    'watches miss changes that arrive in a snapshot',
    'node/watch/hub.ts',
    '    if (wasReady) for (const watch of this.#watches) watch.continue(slot, revision)\n',
    '',
  ),
  mutant(
    'a lagging watch is reported as up to date',
    'node/watch/stream.ts',
    '    for (const open of this.#ready) if (open.watch.isBehind) return 0\n',
    '',
  ),
  mutant(
    'a merged batch has the first change of a key',
    'node/watch/merged-batches.ts',
    'indexes.toReversed()',
    'indexes',
  ),
  mutant(
    'a revision is reported before its watches are woken',
    'node/watch/hub.ts',
    '      this.recent.add(decree)\n',
    '      this.recent.add(decree)\n      this.revision = decree.revision\n      yield Number.POSITIVE_INFINITY\n',
  ),
  mutant(
    'a watch misses the end of a multi-part transaction',
    'node/watch/decree-changes.ts',
    'if (isOpen && !block.isContinued)',
    'if (false)',
  ),
  mutant(
    'watches mistake a restored cluster for the lost one',
    'node/watch/decree-changes.ts',
    'revision - before > RESTORE_REVISIONS',
    'false',
  ),
  mutant(
    'a watch mistakes restored entries for old ones',
    'node/watch/decree-changes.ts',
    'changeRevision > revision || (changeRevision <= this.before && revision < this.revision)',
    'changeRevision > revision',
  ),
  {
    name: 'a lock renewed after its loss',
    changes: [
      change(
        'test/workload/locks.ts',
        'moments.call(RENEW,',
        `moments.call(RENEW.replace('return null;', 'put $place "renewed";'),`,
      ),
      // We want the lock workload to catch this bug. Exempt lock keys from the simulator's check on key versions, which
      // would otherwise catch the bug first.
      change(
        'test/sim/decrees.ts',
        'value === null || restored',
        "value === null || key.startsWith('lock/') || restored",
      ),
    ],
  },
  mutant(
    'an idle leader sends its heartbeat late',
    'node/core/rest.ts',
    'Math.min(heartbeatAt, rotateAt) - tick',
    'Math.min(heartbeatAt, rotateAt) - tick + 1',
  ),
  mutant(
    'an idle follower suspects its leader late',
    'node/core/rest.ts',
    'Math.max(1, overdueAt - tick)',
    'state.electionAt - tick + 1',
  ),
  mutant(
    'a request does not wake an idle node',
    'node/runtime/ticker.ts',
    '    this.catchUp()\n    this.#restFor(1)\n',
    '',
  ),
  mutant('writes are not checked', 'lang/runtime/guard.ts', '!guard.mayWrite(key)', 'false'),
  mutant('reads are not checked', 'lang/runtime/guard.ts', '!guard.mayRead(key)', 'false'),
  mutant('a revoked token still works', 'node/exec/admin/manage-tokens.ts', '  leaderState.tokens = next\n', ''),
  mutant(
    'results are recorded for callers without write access',
    'node/exec/execute-request.ts',
    'guard?.mayRecord !== false',
    'guard?.mayRecord !== null',
  ),
  mutant(
    'recorded results are forgotten when a token may not write any more',
    'node/exec/sessions/read-only-callers.ts',
    '  if (isUnrecorded(session)) return false\n',
    '  if (session !== null) return false\n',
  ),
  mutant(
    'a new leader does not know the latest tokens',
    'node/exec/admission/access.ts',
    'layers.get(ACCESS_KEY)',
    'layers.view.get(ACCESS_KEY)',
  ),
  mutant('a late undo deletes a newer restore', 'node/exec/admin/restore.ts', 'hasTakenPart(command, latest)', 'false'),
  mutant(
    'a late chunk reports that its restore failed',
    'node/exec/admin/restore.ts',
    'backup && hasTakenPart(chunk, latest)',
    'backup && false',
  ),
  mutant(
    'a late copy of a deployment is applied again',
    'node/exec/admin/manage-modules.ts',
    'recordedResult(layers, session)',
    'null',
  ),
  mutant(
    'a late revocation is applied again',
    'node/exec/admin/manage-tokens.ts',
    'applied.includes(requestId)',
    'false',
  ),
  mutant(
    'a late deployment undoes the rollback of a module',
    'node/exec/admin/manage-modules.ts',
    'since === undefined',
    'true',
  ),
  mutant('a module keeps the old format', 'node/exec/admin/manage-modules.ts', '[MODULE_MARKER, true],', ''),
  mutant(
    'a packed module is stored without its texts',
    'node/exec/admin/manage-modules.ts',
    'encodeModule(stored)',
    'encodeModule({ ...stored, packed: undefined })',
  ),
  mutant(
    'a redeployed module keeps running',
    'node/exec/admin/manage-modules.ts',
    'if (key.startsWith(SUMMARY_PREFIX)) leaderState.modules.delete(key.slice(SUMMARY_PREFIX.length))',
    '',
  ),
  mutant(
    'a compiled module is never replaced',
    'node/exec/programs/stored-programs.ts',
    'cached?.revision === revision && cached.hash === hash',
    'cached !== undefined',
  ),
  mutant(
    'a module is read from the merged state',
    'node/exec/programs/stored-programs.ts',
    'layers.get(SUMMARY_PREFIX + name)',
    'layers.view.get(SUMMARY_PREFIX + name)',
  ),
  mutant(
    'a module replaced during parsing still runs',
    'node/exec/programs/stored-programs.ts',
    'parsed?.text === text',
    'parsed !== null',
  ),
  mutant(
    'warm: a new version is not prepared',
    'node/exec/programs/warm-programs.ts',
    'known?.revision === revision',
    'known !== undefined',
  ),
  mutant(
    'warm: a replaced program stays in memory',
    'node/exec/programs/warm-programs.ts',
    '--shared.holders > 0',
    'shared.holders-- > 0',
  ),
  mutant('module grants are not checked', 'node/exec/run-call.ts', 'guard?.mayCall(name) === false', 'false'),
  mutant('module grants do not count as writing', 'node/access/token.ts', 'canWrite || call.length > 0', 'canWrite'),
  mutant(
    'a module call skips its record',
    'node/exec/execute-request.ts',
    'if (tryRespondFromRecord(leaderState, session, number,',
    "if (call.type === 'program' && tryRespondFromRecord(leaderState, session, number,",
  ),
  mutant(
    'a read-only module is called without a record',
    'node/exec/execute-request.ts',
    'const canWrite = !isRead(work)',
    'const canWrite = !isRead(work) && (kind.type !== "call" || context.stored.latest(kind)?.canWrite !== false)',
  ),
  mutant(
    'module grants are checked before the record',
    'node/exec/execute-request.ts',
    'const canWrite = !isRead(work)',
    'const canWrite = !isRead(work) && (kind.type !== "call" || guard?.mayCall(kind.name) !== false)',
  ),
  mutant(
    'module errors are not redacted',
    'node/exec/run-call.ts',
    '  if (guard === undefined) return ran\n',
    '  return ran\n',
  ),
  mutant(
    'failure counts include retries',
    'node/exec/execute-request.ts',
    'const { session, number } = request',
    'const { session, number } = request\n  if (tryRespondFromRecord(leaderState, session, number, withFailureCount(respond, work, {}, context.monitor), context)) return DONE',
  ),
  mutant(
    'failure counts include trial reads',
    'node/exec/monitoring/program-failures.ts',
    '!ORDINARY_CODES.has(response.code)',
    'true',
  ),
  mutant(
    'failure counts omit redacted lines',
    'node/exec/monitoring/program-failures.ts',
    'position = redactedPosition',
    'position',
  ),
  mutant(
    'a read-only call runs a module that writes',
    'node/exec/run-call.ts',
    "call.mode === 'readonly' && program.canWrite",
    'false',
  ),
  {
    name: 'aborted programs write',
    changes: [
      change('lang/program.ts', 'value, writes: NO_WRITES }', 'value, writes }'),
      change(
        'node/exec/programs/run-program.ts',
        "return runWithoutWrites(withRunNotes({ type: 'aborted', value, reads }, ran), report)",
        "return { result: { type: 'aborted', value, reads }, writes: ran.writes, bytes: 0 }",
      ),
    ],
  },
  mutant('a dry run commits', 'node/exec/scheduling/work-queue.ts', "if ('isDryRun' in kind) return true", ''),
  mutant(
    'an updated token keeps its rights',
    'node/exec/admin/manage-tokens.ts',
    'call: [], ...rights }',
    'call: [] }',
  ),
  mutant(
    'a backup catches up without hidden keys',
    'node/watch/catch-up.ts',
    "? '' : FIRST_USER_KEY",
    '? FIRST_USER_KEY : FIRST_USER_KEY',
  ),
  mutant('watches see hidden keys', 'node/watch/change-block.ts', '!isInternalKey(key)', "!isInternalKey('k')"),
  mutant('epochs: an election begins none', 'node/exec/cluster/epoch-recorder.ts', '!isHandoff || ', ''),
  mutant('epochs: a watch is compared with the latest one', 'node/watch/watch.ts', '?? [], after)', '?? [], Infinity)'),
  mutant('slow disk: the leader stays', 'node/distance/slow-disks.ts', 'faster.length === 0', 'true'),
  mutant(
    'slow disk: any disk counts as faster',
    'node/distance/slow-disks.ts',
    'candidates.filter(({ syncMs }) => isMuchFaster(syncMs, ownMs))',
    'candidates',
  ),
  mutant('slow disk: rotation returns to it', 'node/core/core.ts', 'event.avoided ?? []', '[]'),
  mutant(
    'sorted files: the new list is not synced',
    'node/store/sorted/list.ts',
    '  }\n  await files.syncNames()',
    '  }',
  ),
  mutant(
    'sorted files: the state record is a partial commit',
    'node/store/checkpointer.ts',
    'pass.checkpoint.state, false',
    'pass.checkpoint.state, true',
  ),
  mutant(
    'sorted files: the received files are not installed',
    'node/store/sorted/tables.ts',
    '(base ?? current).runs',
    'current.runs',
  ),
  ...DAMAGE_MUTANTS,
  ...CATCH_UP_MUTANTS,
  ...INDEX_MUTANTS,
  ...LIVE_MUTANTS,
]

export function mutant(name: string, file: string, from: string, to: string): Mutant {
  return { name, changes: [change(file, from, to)] }
}

function change(file: string, from: string, to: string): Edit {
  return { file, from, to }
}
