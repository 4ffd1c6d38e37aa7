import type { Mutant } from './mutants.ts'

const CHECKED = 'node/store/checked/tables.ts'
const POLL = 'node/peer/rebuild-poll.ts'
const REPAIR = 'node/engine/repair.ts'

/** Deliberate bugs in the handling of damaged disks. Run them with `--mutants damage:`. */
export const DAMAGE_MUTANTS: readonly Mutant[] = [
  // Damage never causes a wrong answer.
  mutant('outdated row accepted', CHECKED, 'value, sealed) ? value : null', 'value, sealed) ? value : value'),
  mutant(
    'row treated as absent',
    'node/store/merged/merged-table.ts',
    'bytes = unknownIfCorrupt(thrown)',
    'bytes = undefined',
  ),
  mutant('manifest trusted without its summary', 'node/store/checked/loading.ts', ' && listed.summary === summary', ''),
  // Damage is local.
  mutant(
    'one bad row prevents the repair of a block',
    'node/store/checked/reconcile.ts',
    'if (wonByRows === null)',
    'if (wonByRows?.length !== disputes.size)',
  ),
  mutant('serving a bad row stops the node', 'node/engine-storage.ts', '!isDamage(error) && ', ''),
  mutant('stuck member awaited forever', REPAIR, 'unserved.tick - since >= STUCK_TICKS', 'false'),
  // A damaged node does not lead while a sound node can.
  mutant(
    'leader stays',
    'node/core/rotation.ts',
    'isLeaving(step, phase) || state.isDamaged',
    'isLeaving(step, phase)',
  ),
  // The last copy is never discarded.
  mutant('rebuild confirmed by one member', POLL, '>= majority(this.#config)', '>= 1'),
  mutant('rebuild confirmed by damaged members', POLL, 'if (isDamaged !== true) ', ''),
  // A node that has lost acknowledged state does not vote.
  mutant('sync mark ignored', 'node/store/wal/segments.ts', 'if (synced > sequence)', 'if (false)'),
  mutant('witness ignored', 'node/engine/continuity.ts', 'standing.witnessed > progress', 'false'),
  // The readable data can be backed up.
  mutant('backup omits a row silently', 'node/store/transfer/snapshot.ts', 'onDamaged(textOf(key))', 'undefined'),
  // A repair restores the current content of a row.
  mutant('row replaced by an older write', 'node/store/merged/entries.ts', 'if (isNewest) return', 'return'),
  mutant('repair without later decrees', REPAIR, 'decrees.push({ slot, decree })', ''),
  mutant(
    'copies with gaps never combined',
    REPAIR,
    'this.#use({ copies: [copies.reduce(mergeCopies)], revision, upTo, floor }, state)',
    '',
  ),
  mutant(
    'copies of half of the members always suffice',
    REPAIR,
    'sources.length < majority(state.config) &&',
    'false &&',
  ),
  mutant('any copy counts as exact', 'node/store/checked/damage.ts', 'rows.isCopy(key, bytes)', 'bytes.length > 0'),
]

function mutant(name: string, file: string, from: string, to: string): Mutant {
  return { name: `damage: ${name}`, changes: [{ file, from, to }] }
}
