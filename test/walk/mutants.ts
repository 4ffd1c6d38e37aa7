import { majority } from '../../node/core/index.ts'
import { RULES, type Rules } from '../../node/core/rules.ts'

/**
 * Deliberately faulty rule sets. Each breaks one protocol rule in a way that can lose or duplicate data. The random
 * walk must detect every one of these faults.
 */
export const MUTANTS: Readonly<Record<string, Rules>> = {
  'A3 without its ballot check': { ...RULES, isChosenOne: () => true },
  'votes of any ballot counted': { ...RULES, isVoteFor: (accepted, _, slot) => accepted.slot === slot },
  'A3 skipped': { ...RULES, mayAcceptWithoutPrevious: () => true },
  'accepted overwritten before answering missing': { ...RULES, writesBeforeMissing: () => true },
  'floors not looked at in syncs': { ...RULES, isBelowFloor: () => false },
  'tombstones dropped beyond the own `complete`': {
    ...RULES,
    floorOf: (marks, collectable) => Math.max(marks.floor, Math.min(marks.applied, collectable)),
  },
  'learners count': {
    ...RULES,
    isQuorum: (config, has) => {
      const add = config.change?.add ?? null
      const learners = add !== null && has(add.id) ? 1 : 0
      return config.members.filter(({ id }) => has(id)).length + learners >= majority(config)
    },
  },
  'members changed without a complete majority': { ...RULES, hasEnough: () => true },
  'a member replaced in one decree': { ...RULES, replacesAtOnce: () => true },
  'a removed member leaves too early': { ...RULES, mayDismiss: () => true },
  'completeness taken from applied': {
    ...RULES,
    isMerged: (marks, slot) => slot <= marks.applied,
    completeThrough: (marks) => marks.applied,
  },
}
