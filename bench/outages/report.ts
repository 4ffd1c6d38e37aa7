import { OUTAGE_THRESHOLD_MS, RESOLUTION_MS } from '../../test/harness/callers/gaps.ts'
import type { Page, Table } from '../../test/harness/page.ts'
import { distributionOf } from '../../test/harness/statistics.ts'
import { tableOf } from '../report.ts'
import type { Calls } from './callers.ts'
import { FAULTS, type Fault, FOLLOWER_MS_MAX, PASS_RATE_MIN, RETURN_MS_MAX, type Role } from './faults.ts'
import type { PhaseOutages, Trial } from './trial.ts'

/** The trials that ran against one system with one workload. */
export interface Pass {
  readonly system: string
  readonly calls: Calls
  readonly trials: readonly Trial[]
  /** Notes on the faults that were skipped. */
  readonly skipped: readonly string[]
}

type Cells = readonly string[]

const SPREAD_HEADS = [
  'what happens',
  'to',
  'when',
  'tries',
  'min',
  'median',
  'p95',
  'max',
  'bound',
  'within',
  'machine, median',
  'machine, max',
  'wait minus machine, median',
]

/** Formats a trial as one line of progress output. */
export function formatTrial({ fault, role, nodeNumber, away, back, load }: Trial): string {
  const who = fault.name === 'nothing' ? '' : `, ${role} (node ${nodeNumber})`
  return `${fault.title}${who}: ${formatWaits(away)}, return ${formatWaits(back)}; load ${load.toFixed(1)}`
}

function formatWaits({ libraryMs, machineMs }: PhaseOutages): string {
  return `${Math.round(libraryMs)} ms (machine ${Math.round(machineMs)})`
}

const SPREAD_TITLE = 'The longest wait of the caller that knows all addresses, ms:'

const NOTES: readonly string[] = [
  `Times in the first table are medians in ms, rounded to ${RESOLUTION_MS}; a caller counts as served if it receives a response at least every ${OUTAGE_THRESHOLD_MS} ms.`,
  'Downtime: none of the three pinned callers received a response. Partial downtime: one of them was served.',
  'Disturbance: time until the callers pinned to the other two nodes were served continuously. Recovery: time from the return of the node until all three were served.',
  'The row "nothing happens" is the baseline: delays caused by the machine and by scheduled leader handoffs.',
  'Machine: the longest wait, in the same periods, for an echo server that only syncs a small write. Waits up to this value or up to the baseline are not caused by the fault.',
  'A pinned Decree caller is configured with only one address; the library follows redirects, so the caller survives the loss of that node.',
  'An etcd caller uses the HTTP gateway through fetch and retries after 300 ms; the caller that knows all addresses retries on the next node.',
]

export function pageOf(facts: readonly string[], passes: readonly Pass[], notes: readonly string[]): Page {
  const loads = passes.flatMap(({ trials }) => trials.map(({ load }) => load))
  const load = `${Math.min(...loads).toFixed(1)} to ${Math.max(...loads).toFixed(1)}`
  return {
    title: 'Perseus',
    facts: [...facts, `Load average (1 min): ${load}`],
    parts: passes.flatMap((pass) => {
      const { system, calls, skipped } = pass
      const headline = `${system}: read and write back in ${calls === 'one' ? 'one program' : 'two calls'}`
      const end = [...skipped, 'Every counter matches the responses that its caller received.'].map(
        (sentence) => `- ${sentence}`,
      )
      return [`## ${headline}`, medianTable(pass), SPREAD_TITLE, distributionTable(pass), end.join('\n')]
    }),
    notes: [...NOTES, ...notes],
  }
}

/** The trials for one combination of fault and role. */
interface Group {
  readonly fault: Fault
  readonly role: Role
  readonly of: readonly Trial[]
}

function groupsOf({ trials }: Pass): readonly Group[] {
  return FAULTS.flatMap((fault) =>
    (['leader', 'follower'] as const).map((role) => {
      const of = trials.filter((trial) => trial.fault.name === fault.name && trial.role === role)
      return { fault, role, of }
    }),
  ).filter(({ of }) => of.length > 0)
}

function who(fault: Fault, role: Role): string {
  return fault.name === 'nothing' ? '' : `a ${role}`.replace('a leader', 'the leader')
}

function medianTable(pass: Pass): Table {
  const median = (pick: (trial: Trial) => number) => (group: Group) =>
    Math.round(distributionOf(group.of.map(pick)).median / RESOLUTION_MS) * RESOLUTION_MS
  return tableOf<Group>(
    2,
    [
      ['what happens', ({ fault }) => fault.title],
      ['to', ({ fault, role }) => who(fault, role)],
      ['tries', ({ of }) => of.length],
      ['downtime', median(({ away }) => away.downtimeMs)],
      ['partial downtime', median(({ away }) => away.partialMs)],
      ['disturbance', median(({ away }) => away.disturbanceMs)],
      ['downtime on return', median(({ back }) => back.downtimeMs)],
      ['partial on return', median(({ back }) => back.partialMs)],
      ['recovery', median(({ back }) => back.recoveryMs)],
    ],
    groupsOf(pass),
  )
}

function distributionTable(pass: Pass): Table {
  const rows = groupsOf(pass).flatMap(({ fault, role, of }) => {
    const isNothing = fault.name === 'nothing'
    const bound = isNothing ? null : role === 'leader' ? fault.leaderMsMax : FOLLOWER_MS_MAX
    const row = (when: string, pick: (trial: Trial) => PhaseOutages, max: number | null): Cells => {
      const waits = of.map((trial) => pick(trial).libraryMs)
      const machine = distributionOf(of.map((trial) => pick(trial).machineMs))
      const beyond = distributionOf(of.map((trial) => Math.max(0, pick(trial).libraryMs - pick(trial).machineMs)))
      const machines = [machine.median, machine.max, beyond.median].map((ms) => ms.toFixed(0))
      return [fault.title, who(fault, role), when, ...distributionCells(waits, max, PASS_RATE_MIN), ...machines]
    }
    const away = row(isNothing ? '' : 'lost', ({ away }) => away, bound)
    return isNothing ? [away] : [away, row('returns', ({ back }) => back, RETURN_MS_MAX)]
  })
  return { labels: 2, heads: SPREAD_HEADS, rows }
}

/**
 * Summarizes wait times as table cells:
 * - the number of waits
 * - the minimum, median, p95 and maximum wait, in ms
 * - the wait limit `max` (null means no limit)
 * - how many waits stayed within the limit
 *
 * `withinMin` is the fraction of waits that must stay within the limit. If fewer do, the last cell says "too few".
 */
export function distributionCells(waits: readonly number[], max: number | null, withinMin = 0): Cells {
  const { count, min, median, p95, max: longest } = distributionOf(waits)
  const cells = [String(count), ...[min, median, p95, longest].map((ms) => ms.toFixed(0))]
  if (max === null) return [...cells, '', '']
  const within = waits.filter((ms) => ms <= max).length
  return [...cells, String(max), `${within} of ${count}${within >= withinMin * count ? '' : ' (too few)'}`]
}

export function ms(value: number): string {
  return `${value.toFixed(0)} ms`
}
