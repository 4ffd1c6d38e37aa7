import type { FindingCode } from '../../admin/doctor/finding.ts'
import { urlOf } from '../route.ts'
import { feedProblem, outage, samples, top } from './feed.ts'
import { leaderOf } from './history.ts'
import { silenceOf } from './top.ts'

/** A short summary of the cluster's state, shown on every page. Screen readers announce changes. */
export function ClusterState() {
  return (
    <div class="state" role="status">
      <a href={urlOf('cluster')}>
        <State />
      </a>
    </div>
  )
}

function State() {
  if (feedProblem.value?.status === 0) return <span class="bad">no connection</span>
  if (feedProblem.value?.status === 401) return <span class="bad">no valid token</span>
  if (feedProblem.value !== null || top.value === null) return <span class="muted">state unknown</span>
  if (outage.value !== null) return <span class="bad">no majority</span>
  const { up, members, healthy, leader, findings = [] } = top.value
  // Report a missing leader only after two consecutive samples without one, because a brief gap is normal during a
  // leader change.
  const [before, now] = samples.value.slice(-2)
  const isLeaderless = leader === null && now !== undefined && before !== undefined && leaderOf(before) === null
  if (isLeaderless) return <span class="bad">there is no leader</span>
  const failure = findings.flatMap(({ code }) => FAILURES[code] ?? []).join(', ')
  if (failure !== '') return <span class="bad">{failure}</span>
  if (!healthy && leader !== null) return <span class="bad">needs attention</span>
  const warnings = findings.filter(({ severity }) => severity === 'attention').length
  return (
    <span class={up === members && warnings === 0 ? 'good' : 'warn'}>
      {`${up} of ${members} nodes up`}
      {warnings > 0 && `, ${warnings} ${warnings === 1 ? 'warning' : 'warnings'}`}
    </span>
  )
}

/** The findings with which calls fail although the cluster has a leader. */
const FAILURES: Partial<Record<FindingCode, string>> = { overloaded: 'overloaded', 'disk-full': 'the store is full' }

/** A banner shown on every page while the cluster cannot run programs, or the console's node is silent. */
export function OutageMessage() {
  const found = feedProblem.value?.status === 0 && top.value !== null ? silenceOf(top.value) : outage.value
  if (found === null) return null
  const { what, remedy } = found
  return (
    <p class="message bad" role="alert">
      <strong>{what}</strong>
      <span>{remedy}</span>
    </p>
  )
}
