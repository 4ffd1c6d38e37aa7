import { compareBallots } from '../../node/core/index.ts'
import { RULES, type Rules } from '../../node/core/rules.ts'
import { MUTANTS as WALK_MUTANTS } from '../walk/mutants.ts'

/**
 * Deliberately broken versions of the protocol rules. We reuse the ones from the random walk test, and add some that
 * violate an invariant within a few steps.
 */
export const MUTANTS: Readonly<Record<string, Rules>> = {
  ...WALK_MUTANTS,
  'A1 without the ballot': {
    ...RULES,
    rejectsAccept: (_promised, accepted, _ballot, slot) => accepted !== null && accepted.slot > slot,
  },
  'A1 without the slot': {
    ...RULES,
    rejectsAccept: (promised, _accepted, ballot) => compareBallots(ballot, promised) < 0,
  },
  'every slot treated as merged': { ...RULES, isMerged: () => true },
  'a leader executes without catching up': { ...RULES, completeThrough: () => Number.MAX_SAFE_INTEGER },
}
