import type { ReportedEvent } from '../../admin/events.ts'
import { usePolled } from '../api/poll.ts'
import { clockText, durationText, timeText } from '../ui/format.ts'

const POLL_INTERVAL_MS = 3_000

/** Lists the events that the nodes have recorded, including those from before the page was opened. */
export function Events() {
  const events = usePolled<{ readonly events: readonly ReportedEvent[] }>('v1/events', POLL_INTERVAL_MS)?.events
  return (
    <section class="panel events" aria-label="Events">
      <h2>Events</h2>
      {events?.length === 0 && <p class="note muted">No events have been recorded.</p>}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: must be focusable to scroll by keyboard */}
      <ol tabIndex={0} aria-label="Events, newest first">
        {events?.map((event) => (
          <EventItem key={`${event.startMs} ${event.type} ${event.address}`} event={event} />
        ))}
      </ol>
    </section>
  )
}

function EventItem({ event }: { readonly event: ReportedEvent }) {
  const { type, startMs, endMs, reportedBy } = event
  const isToday = new Date(startMs).toDateString() === new Date().toDateString()
  const lasted = endMs !== null && endMs > startMs
  return (
    <li>
      <time>{isToday ? clockText(startMs) : timeText(startMs)}</time>
      <div>
        <p class={endMs === null ? 'bad' : lasted ? 'warn' : ''}>
          {describe(event)}
          {lasted && ` for ${durationText(Math.ceil((endMs - startMs) / 1_000) * 1_000)}`}
        </p>
        {(type === 'unreachable' || type === 'leaderless') && (
          <p class="hint">{`reported by ${reportedBy.join(', ')}`}</p>
        )}
      </div>
    </li>
  )
}

function describe({ type, address, endMs }: ReportedEvent): string {
  const is = endMs === null ? 'is' : 'was'
  switch (type) {
    case 'started':
      return `${address} started`
    case 'leaderless':
      return `There ${is} no leader`
    case 'clock':
      return `The clock of ${address} ${is} wrong`
    default:
      // For example, "<address> is unreachable".
      return `${address} ${is} ${type}`
  }
}
