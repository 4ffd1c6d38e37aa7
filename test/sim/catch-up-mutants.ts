import type { Edit, Mutant } from './mutants.ts'

const SYNC = 'node/core/sync.ts'
const TABLE = 'node/store/merged/merged-table.ts'
const OVERLAY = 'node/store/state-overlay.ts'
const ADOPTION = 'node/store/transfer/adoption.ts'

/** Deliberate bugs in the lists of changed keys, and in the copy of a data file. Run them with `--mutants catch-up:`. */
export const CATCH_UP_MUTANTS: readonly Mutant[] = [
  mutant('deleted keys are not listed', [TABLE, 'if (value.slot > this.#floor) this', 'if (isLiving) this']),
  mutant('a dropped list is still relied on', ['node/store/merged/changed-keys.ts', 'dropped?.newestSlot ?? 0', '0']),
  mutant('lists are relied on below the floor', [
    TABLE,
    'this.changedKeys.since, this.#floor',
    'this.changedKeys.since',
  ]),
  mutant("the source's promise is taken", [
    ADOPTION,
    '{ ...own, marks,',
    '{ ...own, promised: source.promised, marks,',
  ]),
  mutant("the source's identity is taken", [
    ADOPTION,
    '{ ...own, marks,',
    '{ ...own, identity: source.identity, marks,',
  ]),
  mutant(
    'a node votes while it copies the file',
    [
      'node/engine/replica.ts',
      "!this.fileReceiver.isActive || body.type === 'heartbeat'",
      "body.type !== 'syncChunk' || !this.fileReceiver.isActive",
    ],
    [
      OVERLAY,
      'marks.applied === 0 && this.#newestSlot === 0 && sync === null && this.#recentDecrees.accepted === null',
      'marks.complete === 0 && sync === null',
    ],
  ),
  mutant('parts are repeated on a slow link', [
    'node/engine/file-receiver.ts',
    'probes < body.offset',
    'body.offset > 0',
  ]),
  mutant('the only member repeats its heartbeat to a removed node', [
    'node/engine/replica.ts',
    "notices.some(({ type }) => type === 'round')",
    "send.some(({ body }) => body.type === 'heartbeat')",
  ]),
  mutant('a backlogged node keeps accepting', ['node/engine/replica.ts', 'this.#host.isBacklogged()', 'false']),
  mutant('a backlogged node drops the rest of a series', [
    'node/engine/replica.ts',
    '(this.core.state.sync?.token ?? 0) === 0',
    'true',
  ]),
  mutant('a backlogged node takes any chunk', [
    'node/engine/replica.ts',
    '(this.core.state.sync?.token ?? 0) === 0',
    'false',
  ]),
  mutant('a lagging source spoils a snapshot', [SYNC, 'return upTo <= complete &&', 'return false &&']),
  { ...mutant('a source below the floor spoils a snapshot', [SYNC, 'state.sync?.whole &&', 'false &&']), nodes: 5 },
  { ...mutant('only the leader replaces a lagging source', [SYNC, 'isLeaderMember ?', 'false ?']), nodes: 5 },
  mutant('a new leader fetches rows faster than it writes them', [SYNC, 'true, ONE_CHUNK)', 'true)']),
  mutant('a new leader fetches a snapshot faster than it writes it', [SYNC, 'false, ONE_CHUNK)', 'false)']),
]

function mutant(name: string, ...edits: readonly (readonly [file: string, from: string, to: string])[]): Mutant {
  return { name: `catch-up: ${name}`, changes: edits.map(([file, from, to]): Edit => ({ file, from, to })) }
}
