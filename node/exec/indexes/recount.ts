// Compares the counters of an index with its entries. A group can be larger than a step. The step then stores its
// position and subtotals in the counter, where writers keep them up to date (see `writeCounted`).
import { compareKeys, LOST, type Value } from '../../../lang/index.ts'
import {
  addendOf,
  decodeCounter,
  encodeCounter,
  groupOf,
  NO_TOTALS,
  type Totals,
} from '../../../lang/indexes/counters.ts'
import { type Index, recordKeyOf } from '../../../lang/indexes/entries.ts'
import { successorKey } from '../../shared/sorted-keys.ts'
import type { Layers } from '../pending/layers.ts'
import { type Difference, type Step, scanEntries } from './index-steps.ts'

/** Where a step begins. The client receives it as text, and returns it with the next request. */
interface Cursor {
  /** The first group to count, or a lower bound for it. */
  readonly first: string
  /**
   * Whether the previous step stopped inside `first`. If so, this step counts only that group, starting from the saved
   * subtotals. Otherwise it ignores saved subtotals, because those of an abandoned pass may predate a fault.
   */
  readonly isContinued: boolean
}

const parseCursor = (text: string): Cursor => ({ first: text.slice(1), isContinued: text.startsWith('=') })
const formatCursor = ({ first, isContinued }: Cursor): string => (isContinued ? '=' : '>') + first

/** Recounts the next groups. `progress` must be written even if the differences are not repaired, and before the repairs. */
export function compareCounters(
  layers: Layers,
  index: Index,
  after: string,
  limit: number,
): Step & { readonly progress: ReadonlyMap<string, Value> } {
  const { counterPrefix } = index
  const { first, isContinued } = parseCursor(after)
  // On an SQL store, a step conflicts with the writers of all counters that it reads.
  const listed = scanEntries(layers, counterPrefix + (isContinued ? first : ''), isContinued ? '' : first, limit)
  const counters = new Map(
    listed.entries.map(([key, value]) => [key.slice(counterPrefix.length), decodeCounter(value ?? LOST)]),
  )
  const saved = isContinued ? counters.get(first)?.recount : undefined
  const { entries, isLast } = scanEntries(
    layers,
    index.prefix,
    saved ? successorKey(first + saved.position) : first,
    limit,
  )
  const found = addUp(index, entries, new Map(saved && [[first, { ...saved, entry: saved.position }]]))
  // Either scan may have stopped at its limit. The step ends at the earlier of these two groups.
  const unfinished = isLast ? undefined : [...found.keys()].at(-1)
  const lastListed = isContinued ? first : listed.isLast ? undefined : [...counters.keys()].at(-1)

  const differences: Difference[] = []
  const progress = new Map<string, Value>()
  const continueAt = (cursor: Cursor | null) => ({
    count: Math.max(entries.length, counters.size),
    after: cursor && formatCursor(cursor),
    differences,
    entries: [],
    progress,
  })
  for (const group of [...new Set([...counters.keys(), ...found.keys(), ...(isContinued ? [first] : [])])].sort(
    compareKeys,
  )) {
    const counter = counterPrefix + group
    const { totals, recount } = counters.get(group) ?? { totals: NO_TOTALS }
    const { entry, isLost, ...actual } = found.get(group) ?? { ...NO_TOTALS, entry: '' }
    const key = recordKeyOf(index, entry, null) ?? ''
    if (isLost) differences.push({ key, problem: 'the group cannot be counted, because an entry is damaged' })
    else if (group === unfinished) {
      // Earlier groups used part of this step, so the group may still fit into a whole step.
      if (found.size > 1) return continueAt({ first: group, isContinued: false })
      const position = entry.slice(index.prefix.length + group.length)
      progress.set(counter, encodeCounter({ totals, recount: { ...actual, position } }))
      return continueAt({ first: group, isContinued: true })
    } else if (totals?.count !== actual.count || totals.sum !== actual.sum) {
      const problem = `the counter of a group ${totals ? `contains ${describe(index, totals)}` : 'is damaged'}, but the group has ${describe(index, actual)}`
      differences.push({ key, problem, write: [counter, encodeCounter({ totals: actual })] })
    }
    // The group is finished, so writers need no longer maintain its subtotals.
    if (recount !== undefined) progress.set(counter, encodeCounter({ totals }))
    // Every group ends with U+0000, except for the only group of `count()`.
    if (group === lastListed || group === unfinished)
      return continueAt(group === '' ? null : { first: `${group.slice(0, -1)}\u0001`, isContinued: false })
  }
  return continueAt(null)
}

/** The totals of a group so far, and its last entry. */
type Subtotals = Totals & { readonly entry: string; readonly isLost?: boolean }

function addUp(index: Index, entries: readonly (readonly [string, Value])[], groups: Map<string, Subtotals>) {
  for (const [entry, value] of entries) {
    const group = groupOf(index, entry)
    const addend = value ?? LOST
    const { count, sum, isLost = false } = groups.get(group) ?? { ...NO_TOTALS, entry }
    groups.set(group, { count: count + 1, sum: sum + addendOf(addend), entry, isLost: isLost || addend === LOST })
  }
  return groups
}

function describe({ definition }: Index, { count, sum }: Totals): string {
  return `the count ${count}${definition.sum === undefined ? '' : ` and the sum ${sum}`}`
}
