import type { ClusterStatus } from '../../admin/status.ts'
import { usePolled } from '../api/poll.ts'
import { durationText } from '../ui/format.ts'

/** The polling interval, in ms. */
const POLL_INTERVAL_MS = 5_000

/**
 * Displays warnings about conditions that the metrics do not show: a membership change in progress, clock skew, low
 * storage space or corrupt data.
 */
export function Remarks() {
  const status = usePolled<ClusterStatus>('v1/status', POLL_INTERVAL_MS)
  if (status === null) return null
  return remarksOn(status).map((remark) => (
    <p key={remark} class="message warn" role="status">
      {remark}
    </p>
  ))
}

/** Returns one sentence for each condition that may need the operator's attention. */
function remarksOn({ change, nodes }: ClusterStatus): readonly string[] {
  const reached = nodes.flatMap((node) => (node.reached ? [node] : []))
  return [
    ...(change === null ? [] : [changeText(change)]),
    ...reached.flatMap(({ held }) => held?.warning ?? []),
    ...reached.flatMap(({ address, clockAheadMs: ms }) => {
      if (ms === 0) return []
      return `The clock of ${address} is ${durationText(Math.abs(ms))} ${ms > 0 ? 'ahead of' : 'behind'} most members. Correct the clock.`
    }),
    ...reached.flatMap(({ address, faults }) => {
      if (faults.length === 0) return []
      const others = [...new Set(faults.map(({ other }) => other))]
      return others.map((other) =>
        other === null
          ? `${address} cannot read part of its data. Run “decree-client doctor” for advice.`
          : `${address} and ${other} hold different data. Run “decree-client doctor” for advice.`,
      )
    }),
  ]
}

function changeText({ add, remove }: NonNullable<ClusterStatus['change']>): string {
  if (add !== null && remove !== null) return `${add.address} is replacing ${remove.address} as a member.`
  return add !== null ? `${add.address} is becoming a member.` : `${remove?.address} is leaving the cluster.`
}
