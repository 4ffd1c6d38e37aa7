import type { ClusterStatus } from '../../admin/status.ts'
import { usePolled } from '../api/poll.ts'
import { outage, top } from './feed.ts'

/** The polling interval, in ms. */
const POLL_INTERVAL_MS = 5_000

/** Displays a membership change in progress, and the findings of `doctor`. */
export function Remarks() {
  const change = usePolled<ClusterStatus>('v1/status', POLL_INTERVAL_MS)?.change
  // An outage has its own banner, and a brief gap between two leaders needs none.
  const findings = outage.value === null ? (top.value?.findings ?? []).filter(({ code }) => code !== 'no-leader') : []
  return (
    <>
      {change && (
        <p class="message warn" role="status">
          {changeText(change)}
        </p>
      )}
      {findings.length > 0 && (
        <div class="findings">
          {findings.map(({ code, severity, nodes, observed, effect, remedy, commands }) => (
            <details key={`${code} ${nodes}`} class={`message finding ${severity === 'broken' ? 'bad' : 'warn'}`}>
              <summary>{withCode(observed)}</summary>
              <p>{withCode(`${effect} ${remedy}`)}</p>
              {commands.length > 0 && <pre class="code">{commands.join('\n')}</pre>}
            </details>
          ))}
        </div>
      )}
    </>
  )
}

/** Findings put commands and names between backticks. */
function withCode(text: string) {
  return text.split(/`([^`]*)`/).map((part, index) => (index % 2 === 0 ? part : <code key={index}>{part}</code>))
}

function changeText({ add, remove }: NonNullable<ClusterStatus['change']>): string {
  if (add !== null && remove !== null) return `${add.address} is replacing ${remove.address} as a member.`
  return add !== null ? `${add.address} is becoming a member.` : `${remove?.address} is leaving the cluster.`
}
