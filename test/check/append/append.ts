import { Findings } from '../findings.ts'
import type { Operation } from '../history.ts'
import { show } from '../json.ts'
import type { Step, Verdict } from '../verdict.ts'
import { type Cycle, cyclesOf } from './cycles.ts'
import { buildDependencyGraph } from './edges.ts'
import { checkInternalConsistency } from './internal.ts'
import { type List, listsOf } from './lists.ts'
import { orderOf, unseenAppends } from './order.ts'

/**
 * Checks whether the list operations can be put in an order that explains all reads and agrees with real time.
 *
 * The method comes from Elle (Kingsbury and Alvaro 2020). A list shows the order of its appends, so each read
 * determines which operations must come before others. A cycle of such dependencies is an anomaly. The running time is
 * nearly linear in the size of the history. Operations with an unknown outcome are ignored unless a read shows their
 * effect.
 */
export function checkAppends(operations: readonly Operation[]): Verdict {
  const lists = listsOf(operations)
  const findings = new Findings('append')
  const keys = new Set(lists.map(({ key }) => key))
  for (const operation of operations) checkInternalConsistency(operation, keys, findings)
  const orders = lists.map((list) => orderOf(list, findings))
  const tookEffect = new Set<Operation>()
  for (const { appends } of orders) {
    for (const append of appends) if (append?.operation.outcome === 'unknown') tookEffect.add(append.operation)
  }
  const unseen = lists.map((list) => unseenAppends(list, tookEffect, findings))
  const graph = buildDependencyGraph(operations, orders, unseen, tookEffect)
  for (const cycle of cyclesOf(graph)) report(cycle, operations, lists, findings)
  const sum = (count: (list: List) => number): number => lists.reduce((total, list) => total + count(list), 0)
  return findings.verdict({
    lists: lists.length,
    appends: sum(({ appends }) => appends.size),
    'list reads': sum(({ reads }) => reads.length),
  })
}

function report(
  { anomaly, steps }: Cycle,
  operations: readonly Operation[],
  lists: readonly List[],
  findings: Findings,
): void {
  const lineOf = (index: number): number => operations[index]?.line ?? 0
  const cycle = steps.map(
    ({ from, to, kind, key }): Step => ({
      from: lineOf(from),
      to: lineOf(to),
      kind,
      key: lists[key]?.key ?? null,
    }),
  )
  const reasons = cycle.slice(0, REASONS_MAX).map(describeStep)
  const rest = cycle.length > reasons.length ? ` and so on (${cycle.length} operations in total)` : ''
  const message = `these operations have no valid order: ${reasons.join(', ')}${rest}`
  findings.add(
    anomaly,
    message,
    cycle.map(({ from }) => from),
    cycle,
  )
}

function describeStep({ from, to, kind, key }: Step): string {
  switch (kind) {
    case 'ww':
      return `line ${to} appended to ${show(key)} after line ${from}`
    case 'wr':
      return `line ${to} read what line ${from} appended to ${show(key)}`
    case 'rw':
      return `line ${from} read ${show(key)} without what line ${to} appended`
    case 'realtime':
      return `line ${to} began after line ${from} had ended`
    default:
      return kind satisfies never
  }
}

const REASONS_MAX = 8
