import { hashDefinition } from '../../../lang/indexes/hash.ts'
import { clientLine } from '../command-lines.ts'
import { durationText } from '../words.ts'
import { addressesOf, type FindingDraft, type Rule, runningMembers } from './view.ts'

export const incompleteIndexes: Rule = (view) =>
  (view.indexes ?? [])
    .filter(({ state }) => state !== 'ready')
    .map(({ name, state, isUnique }) => ({
      code: 'index-incomplete',
      nodes: [],
      observed: `The index ${name} is only partly ${state === 'building' ? 'built' : 'removed'}.`,
      effect: `Programs cannot read it${isUnique && state === 'building' ? ', and it rejects only some duplicates' : ''}.`,
      remedy: 'Unless its command is still running, deploy a module that declares the index, or remove the index:',
      commands: [clientLine(addressesOf(view), `indexes remove ${name}`)],
    }))

/** Reports the indexes that did not apply to a recent write. Every recent leader knows only the writes that it executed. */
export const bypassedIndexes: Rule = (view) => {
  const stored = new Set(view.indexes?.map(({ definition }) => hashDefinition(definition)))
  const gaps = runningMembers(view)
    .flatMap(({ load }) => load?.indexGaps ?? [])
    .sort((a, b) => b.agoMs - a.agoMs)
  const latest = new Map(gaps.map((gap) => [gap.cause + gap.indexHash, gap]))
  return [...latest.values()].flatMap(({ name, indexHash, cause, agoMs }): FindingDraft[] => {
    const isUnready = cause === 'unready'
    // The index has been deployed or removed since the write.
    if (view.indexes === undefined || stored.has(indexHash) === isUnready) return []
    const ago = durationText(agoMs)
    const details = isUnready
      ? {
          observed: `A write relied on the unique index ${name} ${ago} ago, but that index is not deployed.`,
          effect: 'Nothing prevents duplicates.',
          remedy: 'Deploy the module that declares the index, or update the application if it is outdated.',
        }
      : {
          observed: `A record whose ${cause === 'sum' ? 'summed field' : cause} does not fit the index ${name} was written ${ago} ago.`,
          effect:
            cause === 'sum'
              ? 'The record adds 0 to the sum.'
              : 'The index does not find the record, and does not keep its values unique.',
          remedy: 'Run `verify` on the module source to list such records. Correct them, and the code that wrote them.',
        }
    return [{ code: 'index-bypassed', nodes: [], ...details }]
  })
}
