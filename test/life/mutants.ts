import { type Mutant, mutant } from '../sim/mutants.ts'

/** Deliberate bugs that the simulation must detect. */
export const MUTANTS: readonly Mutant[] = [
  mutant(
    'a cluster records no epochs',
    'node/exec/cluster/epoch-recorder.ts',
    'if (id === undefined) return',
    'if (id !== "") return',
  ),
  mutant(
    'a watch resumes in another epoch',
    'node/watch/watch.ts',
    'this.#epoch !== undefined && this.#epoch !== epochAt(timeline.epochs?.() ?? [], after)',
    'false',
  ),
  mutant(
    'a directory joins the files of two histories',
    'client/admin/backup/histories.ts',
    'a.id === b.id || a.last < b.first || b.last < a.first',
    'true',
  ),
  mutant(
    'a connection returns to a replaced cluster',
    'proto/wire/replaced.ts',
    'if (cluster === undefined || cluster === known.cluster) return false',
    'if (known) return false',
  ),
  mutant(
    'a connection forgets a configured address after a restore',
    'client/session/routes.ts',
    'for (const address of this.#configured) if (this.find(address) === undefined) this.#add(address)',
    '',
  ),
  mutant(
    'a restored directory starts with a grace period',
    'node/engine/replica.ts',
    'reproposed === null || lineage.restore?.revision === revisionOf(reproposed.body)',
    'reproposed === null',
  ),
  mutant(
    'a restore into a restarted cluster keeps the grace period',
    'node/exec/admin/restore.ts',
    'if (isLast) limits.onRestored?.()',
    '',
  ),
  mutant(
    'a continuous restore keeps the time of a clock that was ahead',
    'client/admin/backup/recovery.ts',
    'const state = { ...reached, aheadMs,',
    'const state = { ...reached, aheadMs: 0,',
  ),
  mutant(
    "a restore derives its revision only from the backup's age",
    'node/exec/admin/restored-revision.ts',
    'const clockRevision = revisionAt(nowMs)',
    'const clockRevision = 0',
  ),
  mutant(
    'a failed restore leaves a directory in which a node starts',
    'node/runtime/directory-restore.ts',
    'await this.#load?.close()\n    await this.#staging.close()',
    'await (this.#load?.close() ?? this.#staging.undo())\n    await this.#staging.close()',
  ),
  mutant(
    'a failed status request has no message',
    'client/admin/backup/source.ts',
    'if (members.length > 0) return members',
    'if (found) return members',
  ),
]
