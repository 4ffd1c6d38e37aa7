import { expect, test } from 'vitest'
import { Random } from '../support/random.ts'
import { rounds, SEED } from '../support/rounds.ts'
import type { Mutation } from './mirrors.ts'
import { MISTAKES, type Mistake, runMistakes } from './mistakes.ts'

const TIMEOUT_MS = 900_000
/** `MISTAKE_SEEDS` sets the number of seeds, beginning with `TEST_SEED`. */
const SEEDS = Array.from({ length: Number(process.env.MISTAKE_SEEDS ?? rounds(10, 1)) }, (_, n) => SEED + n)

test.each(SEEDS)(
  'after random mistakes, no record is lost, and the view is right or says otherwise (seed %i)',
  async (seed) => {
    const random = new Random(seed).stream('mistakes')
    // Restores interact with every other mistake, so they are drawn more often.
    const kinds = [...MISTAKES, ...MISTAKES.filter((mistake) => mistake.includes('restored'))]
    await runMistakes(
      seed,
      Array.from({ length: 6 }, () => random.pick(kinds)),
    )
  },
  TIMEOUT_MS,
)

const MUTANTS: readonly { bug: string; mistakes: Mistake[]; mutation: Mutation; symptom: string }[] = [
  {
    bug: 'the copy follows another store',
    mistakes: ['staging copy', 'Decree restored'],
    mutation: ['this.isReplaced = !isSame ||', 'this.isReplaced = false; !isSame ||'],
    symptom: 'the status for another history|a run that should stop|a loss is possible',
  },
  {
    bug: 'a restore deletes archived rows',
    mistakes: ['Decree restored and back', 'Decree restored and back'],
    mutation: ['batch, hash FROM hidden`', 'batch, hash FROM hidden WHERE false`'],
    symptom: 'the records that PostgreSQL has lost|a loss is possible',
  },
  {
    bug: 'a record that equals its archived row stays in Decree',
    mistakes: ['prefix restored', 'prefix restored'],
    mutation: ['isRepeat === false ?', 'isRepeat !== null ?'],
    symptom: 'the due payments in Decree',
  },
  {
    bug: "an archive follows its declaration's name",
    mistakes: ['reused name'],
    mutation: ['old.declared === declared.name && hasSameLayout(old.key, declared)', 'old.declared === declared.name'],
    symptom: 'the advice leads to an end',
  },
  {
    bug: 'the stored hashes are trusted',
    mistakes: ['changed rows', 'changed rows'],
    mutation: ['count.changed > 0', 'false'],
    symptom: 'the report on damaged rows',
  },
  {
    bug: 'a second mirror ignores the archive',
    mistakes: ['second module'],
    mutation: ['foreign?.records && !relation.isRetired) notices', 'false) notices'],
    symptom: 'the second view',
  },
  {
    bug: 'any early time counts as old',
    mistakes: ['time in seconds'],
    mutation: ['Date.UTC(1980, 0)', '0'],
    symptom: 'the new payment stays in Decree',
  },
  {
    bug: 'a removed field keeps its values',
    mistakes: ['removed field'],
    mutation: ['column.isDeclared ? `_', 'true ? `_'],
    symptom: 'the rows that show the note',
  },
  {
    bug: "an accepted loss drops the view's rows",
    mistakes: ['deleted rows during a batch', 'deleted rows during a batch'],
    mutation: ['await copies.keepViewRows(', 'void ('],
    symptom: 'the records that PostgreSQL has lost',
  },
  {
    bug: 'an option drops the live rows that Decree lacks',
    mistakes: ['PostgreSQL restored, and progress deleted', 'PostgreSQL restored, and a staging copy', 'empty cluster'],
    mutation: ['await copies.keepLiveRows(', 'void ('],
    symptom: 'the records that PostgreSQL has lost',
  },
  {
    bug: "a view is complete although Decree's key was recreated from a dump",
    mistakes: ['PostgreSQL restored, and progress deleted'],
    mutation: ['isAhead ? losses :', 'isAhead ? [] :'],
    symptom: 'the rows of a complete view|the advice leads to an end',
  },
  {
    bug: 'an erasure misses the rows that are set aside',
    mistakes: ['Decree restored and back', 'Decree restored and back', 'erasure', 'erasure'],
    mutation: ['DELETE FROM _set_aside WHERE relation = $1 AND', 'DELETE FROM _set_aside WHERE relation <> $1 AND'],
    symptom: 'the schema after an erasure',
  },
  {
    bug: 'a restore of PostgreSQL undoes an erasure unnoticed',
    mistakes: ['erasure undone', 'erasure undone'],
    mutation: ['const isReverted = (', 'const isReverted = false && ('],
    symptom: 'a run that should stop',
  },
]

test.each(MUTANTS)(
  'the mistakes reveal that $bug',
  ({ mistakes, mutation, symptom }) =>
    expect(runMistakes(1, mistakes, mutation)).rejects.toThrow(new RegExp(`^seed 1: (${symptom})`)),
  TIMEOUT_MS,
)
