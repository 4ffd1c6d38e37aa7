import { formatLine } from '../../../lang/source.ts'
import { callerName } from '../../admin/callers.ts'
import { bytesText, countText, durationText } from '../ui/format.ts'
import { Empty, ProblemMessage } from '../ui/message.tsx'
import { Table } from '../ui/table.tsx'
import { Chart } from './chart.tsx'
import { Events } from './events.tsx'
import { feedProblem, outage, top } from './feed.ts'
import { Nodes } from './nodes.tsx'
import { Remarks } from './remarks.tsx'
import './page.css'

/** Shows the cluster's current state and the last few minutes of history. */
export function ClusterPage() {
  const now = top.value
  const problem = feedProblem.value
  if (now === null) {
    return problem === null ? (
      <Empty title="Querying the nodes">The first figures will appear in a second.</Empty>
    ) : (
      <ProblemMessage error={problem} />
    )
  }
  return (
    <div class={problem === null ? 'stack' : 'stack outdated'}>
      <h1 class={outage.value !== null ? 'unseen' : now.healthy && problem === null ? '' : 'bad'}>
        {problem === null ? sentence(now.summary) : 'The state of the cluster is unknown'}
      </h1>
      {problem === null ? <Remarks /> : problem.status !== 0 && <ProblemMessage error={problem} />}
      <div class="stack charts">
        <Chart
          title="Transactions/s"
          lines={{ committed: 'committed', aborted: 'aborted', failed: 'failed' }}
          format={countText}
        />
        <Chart title="Latency" lines={{ median: 'p50Ms', '99 %': 'p99Ms' }} format={durationText} />
        <Chart title="Data" lines={{ size: 'usedBytes' }} format={bytesText} base={1_024} />
      </div>
      <div class="panel">
        <Nodes />
      </div>
      <FailingPrograms />
      <Callers />
      <div class="stack details">
        <CostlyPrograms />
        <Events />
      </div>
    </div>
  )
}

function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}`
}

/** Lists the programs that failed within the last hour, if there are any. */
function FailingPrograms() {
  const failures = top.value?.failures ?? []
  if (failures.length === 0) return null
  return (
    <section class="panel failures">
      <h2>Failing programs</h2>
      <Table
        caption="Failing programs"
        columns={[['Program'], ['Error'], ['At', 'rest'], ['Failed calls', 'number'], ['Last', 'number']]}
      >
        {failures.slice(0, PROGRAMS_MAX).map(({ program, code, file, line, count, agoMs }) => (
          <tr key={`${program} ${code} ${line} ${file}`}>
            <td class="code">{program}</td>
            <td class="bad">{code}</td>
            <td class="rest">{line !== undefined && formatLine({ file, line })}</td>
            <td class="number">{countText(count)}</td>
            <td class="number">{agoText(agoMs)}</td>
          </tr>
        ))}
      </Table>
      {failures.length > PROGRAMS_MAX && (
        <p class="note muted">“decree-client top --once --json” lists {failures.length - PROGRAMS_MAX} more.</p>
      )}
    </section>
  )
}

const PROGRAMS_MAX = 8

function agoText(ms: number): string {
  return ms < 60_000 ? 'just now' : `${Math.floor(ms / 60_000)} min ago`
}

/** Lists the callers of the last minutes, most expensive first. Only an administrator sees them. */
function Callers() {
  const callers = top.value?.callers ?? []
  if (callers.length === 0) return null
  const shown = callers.filter(({ rejected }, index) => index < PROGRAMS_MAX || rejected > 0).slice(0, 2 * PROGRAMS_MAX)
  const numbers = ['Calls/s', 'Cost/s', 'Failed/s', 'Rejected/s', 'Connections', 'Last call'].map(
    (name) => [name, 'number'] as const,
  )
  return (
    <section class="panel callers">
      <h2>Callers by cost</h2>
      <Table caption="Callers by cost" columns={[['Token or address'], ['Main program', 'rest'], ...numbers]}>
        {shown.map((caller) => (
          <tr key={`${caller.kind} ${caller.name} ${caller.problem}`}>
            <th scope="row">
              {callerName(caller)} {caller.kind === 'token' && <span class="warn">{caller.problem}</span>}
            </th>
            <td class="rest">
              <code class="program">{caller.program}</code>
            </td>
            <td class="number">{countText(caller.calls)}</td>
            <td class="number">{countText(caller.cost)}</td>
            <td class={caller.failed > 0 ? 'number bad' : 'number'}>{countText(caller.failed)}</td>
            <td class={caller.rejected > 0 ? 'number bad' : 'number'}>{countText(caller.rejected)}</td>
            <td class="number">{countText(caller.connections)}</td>
            <td class="number">{caller.calledAgoMs !== undefined && agoText(caller.calledAgoMs)}</td>
          </tr>
        ))}
      </Table>
    </section>
  )
}

/** Lists the most expensive programs. */
function CostlyPrograms() {
  // Filter out zero-cost programs. This hides the empty program that the console itself runs to get the current
  // revision.
  const programs = (top.value?.programs ?? []).filter(({ cost }) => cost > 0)
  return (
    <section class="panel">
      <h2>Programs by cost</h2>
      {programs.length === 0 ? (
        <p class="note muted">No programs have run in the last second.</p>
      ) : (
        <Table
          caption="Programs by cost"
          columns={[
            ['Program', 'rest'],
            ['Runs/s', 'number'],
            ['Cost/s', 'number'],
          ]}
        >
          {programs.slice(0, PROGRAMS_MAX).map(({ text, runs, cost }) => (
            <tr key={text}>
              <td class="rest">
                <code class="program">{text}</code>
              </td>
              <td class="number">{countText(runs)}</td>
              <td class="number">{countText(cost)}</td>
            </tr>
          ))}
        </Table>
      )}
    </section>
  )
}
