import { elementsOf, listsOf } from './append/lists.ts'
import type { EndEvent } from './event.ts'
import { Findings } from './findings.ts'
import type { Operation } from './history.ts'
import { show } from './json.ts'
import type { Verdict } from './verdict.ts'

/**
 * Checks the final state. Replicas at the same slot must be equal. Every acknowledged append must be present exactly
 * once, and rejected appends must be absent. An operation with an unknown outcome must have taken effect completely or
 * not at all, and at most once. Final register values are left to the register checker.
 */
export function judgeEnd(operations: readonly Operation[], end: EndEvent): Verdict {
  const findings = new Findings('end')
  checkReplicas(end, findings)
  const counts = countElements(operations, end, findings)
  for (const operation of operations) checkAppends(operation, counts, findings)
  return findings.verdict({ replicas: end.replicas?.length ?? 0, 'lists read at the end': counts.size })
}

function checkReplicas({ replicas = [] }: EndEvent, findings: Findings): void {
  const first = new Map<number, (typeof replicas)[number]>()
  for (const replica of replicas) {
    const other = first.get(replica.slot) ?? replica
    first.set(replica.slot, other)
    if (other.hash === replica.hash) continue
    const message =
      `node ${replica.node} and node ${other.node} differ at slot ${replica.slot}: ` +
      `their hashes are ${replica.hash} and ${other.hash}`
    findings.add('replicas-differ', message, [])
  }
}

type Counts = ReadonlyMap<string, ReadonlyMap<unknown, number>>

/** Counts the occurrences of each element in the final value of each list. */
function countElements(operations: readonly Operation[], { reads = {} }: EndEvent, findings: Findings): Counts {
  const lists = new Map(listsOf(operations).map((list) => [list.key, list]))
  const counts = new Map<string, ReadonlyMap<unknown, number>>()
  for (const [key, value] of Object.entries(reads)) {
    const list = lists.get(key)
    if (list === undefined && !Array.isArray(value)) continue
    const count = new Map<unknown, number>()
    for (const element of elementsOf(value)) count.set(element, (count.get(element) ?? 0) + 1)
    for (const element of count.keys()) {
      if (list?.appends.has(element as number | string)) continue
      const message = `${show(element as number | string)} is in ${show(key)} at the end, but was never appended`
      findings.add('garbage-read', message, [])
    }
    counts.set(key, count)
  }
  return counts
}

function checkAppends({ ops, outcome, line }: Operation, counts: Counts, findings: Findings): void {
  let present: string | undefined
  let absent: string | undefined
  for (const op of ops) {
    const count = counts.get(op[1])
    if (op[0] !== 'append' || count === undefined) continue
    const times = count.get(op[2]) ?? 0
    const what = `${show(op[2])} in ${show(op[1])}`
    if (times > 0) present ??= what
    else absent ??= what
    if (times > 1) {
      const message = `line ${line} appended ${what} once, but it appears ${times} times at the end`
      findings.add('duplicate-append', message, [line])
    }
    if (times > 0 && (outcome === 'refused' || outcome === 'aborted')) {
      const message = `line ${line} had no effect, but ${what} is present at the end`
      findings.add('G1a', message, [line])
    }
    if (times === 0 && outcome === 'committed') {
      const message = `line ${line} appended ${what} and was acknowledged, but the element is missing at the end`
      findings.add('lost-append', message, [line])
    }
  }
  if (outcome !== 'unknown' || present === undefined || absent === undefined) return
  const message = `line ${line} (unknown outcome) was partly applied: ${present} is present, but ${absent} is not`
  findings.add('torn-write', message, [line])
}
