import { formatLine } from '../../../lang/source.ts'
import { msText } from '../../../proto/util/number-text.ts'
import { sizeText } from '../../../proto/util/size.ts'
import { callerName } from '../../admin/callers.ts'
import { recentFailures } from '../../admin/failures.ts'
import { formatAbsentNode } from '../../admin/fetch-status.ts'
import { assessHealth, highestApplied } from '../../admin/health.ts'
import { type Interval, type ProgramRate, percentile } from '../../admin/top/interval.ts'
import { clusterInterval, type NodeSample } from '../../admin/top/poll.ts'
import { durationText } from '../../admin/words.ts'
import { colourProgram } from '../repl/colours.ts'
import { type Row, table } from '../table.ts'

interface Viewport {
  readonly columns: number
  readonly rows: number
  readonly hasColours: boolean
}

/** The table columns, most important first. Columns that do not fit the terminal are omitted. */
const COLUMNS = ['node', 'role', 'tx/s', 'p50', 'p99', 'waiting', 'lag', 'disk', 'data', 'memory', 'clients'] as const

/** Placeholder for unknown values. */
const UNKNOWN = '-'

/**
 * Returns the lines of the `top` screen, truncated to fit the viewport. The screen shows each node's activity, the
 * failing programs, and the most expensive callers and programs.
 */
export function renderTop(nodes: readonly NodeSample[], { columns, rows, hasColours }: Viewport): readonly string[] {
  const paint = (text: string, code: string | null) => (hasColours && code ? `\x1b[${code}m${text}\x1b[0m` : text)
  const all = clusterInterval(nodes)
  const health = assessHealth(nodes.map(({ server }) => server))
  const head = [
    paint(truncate(visible(health.summary), columns), health.isHealthy ? null : FAULT),
    truncate(totalText(all, nodes), columns),
    '',
  ]
  const nodeRows = rowsOf(nodes)
  const shown = COLUMNS.slice(0, countFittingColumns(COLUMNS, nodeRows, columns))
  const fittingRows = nodeRows.map((row) => ({ ...row, cells: row.cells.slice(0, shown.length) }))
  const [names = '', ...lines] = table(shown, fittingRows)
  const nodeLines = lines.map((line, index) =>
    paint(truncate(line, columns), nodes[index]?.server.reached ? null : FAULT),
  )
  const failures = failureLines(nodes).map((line, index) => paint(truncate(line, columns), index ? FAULT : HEADING))
  const callers = callerLines(all?.callers ?? []).map((line, index) =>
    paint(truncate(line, columns), index ? null : HEADING),
  )
  const sections = [failures, callers].flatMap((section) => (section.length > 0 ? ['', ...section] : []))
  const above = [...head, paint(names, HEADING), ...nodeLines, ...sections]
  const programs = all === null ? [] : all.programs.slice(0, Math.max(0, rows - above.length - 2))
  if (programs.length === 0) return above.slice(0, rows)
  return [...above, '', ...programLines(programs, all?.programs ?? [], columns, paint, hasColours)]
}

function totalText(all: Interval | null, nodes: readonly NodeSample[]): string {
  if (!nodes.some(({ server }) => server.reached)) return ''
  if (all === null) return 'measuring'
  const { committed, aborted, failed } = all
  const [p50, p99] = [percentile(all, 0.5), percentile(all, 0.99)].map(latencyText)
  const total = `${rateText(committed + aborted + failed)} transactions/s, p50 ${p50}, p99 ${p99}`
  return `${total}, ${rateText(aborted)} aborted/s, ${rateText(failed)} failed/s`
}

function rowsOf(nodes: readonly NodeSample[]): readonly Row[] {
  const highest = highestApplied(nodes.map(({ server }) => server))
  return nodes.map(({ server, interval }) => {
    const address = visible(server.address)
    if (!server.reached) return { cells: [address], remark: visible(formatAbsentNode(server)) }
    const { role, complete, held, load, process } = server.status
    const rate = interval === null ? UNKNOWN : rateText(interval.committed + interval.aborted + interval.failed)
    const latencies = [0.5, 0.99].map((share) => latencyText(interval && percentile(interval, share)))
    const waiting = load === undefined ? UNKNOWN : String(load.waiting)
    const syncs = process?.syncs
    const disk = syncs === undefined || syncs.count === 0 ? UNKNOWN : msText(syncs.medianMs)
    const sizes = held === undefined ? [UNKNOWN, UNKNOWN] : [held.usedBytes, held.memoryBytes].map(sizeText)
    const clients = process === undefined ? UNKNOWN : String(process.clients)
    const cells = [address, visible(role), rate, ...latencies, waiting, String(highest - complete), disk, ...sizes]
    return { mark: role === 'leader' ? '*' : '', cells: [...cells, clients] }
  })
}

const FAILURES_SHOWN = 5

function failureLines(nodes: readonly NodeSample[]): readonly string[] {
  const failures = recentFailures(nodes.map(({ server }) => server))
  const rows = failures.slice(0, FAILURES_SHOWN).map(({ program, code, file, line, count, agoMs }) => {
    const place = line === undefined ? UNKNOWN : formatLine({ file, line })
    return { cells: [count.toLocaleString('en-US'), program, code, place, `${durationText(agoMs)} ago`].map(visible) }
  })
  const more = failures.length > rows.length ? [`  --json lists ${failures.length - rows.length} more`] : []
  return [...table(['failed', 'program', 'error', 'at', 'last'], rows), ...more]
}

const CALLERS_SHOWN = 5

/** Besides the most expensive callers, shows those that are rejected, and the one with the most connections. */
function callerLines(all: Interval['callers']): readonly string[] {
  const active = all.filter(({ calls, rejected, connections }) => calls + rejected > 0 || connections > 1)
  const whole = active.reduce((sum, { cost }) => sum + cost, 0)
  const most = Math.max(...active.map(({ connections }) => connections))
  const notable = active
    .slice(CALLERS_SHOWN)
    .filter(({ rejected, connections }) => rejected > 0 || connections === most)
  const rows = [...active.slice(0, CALLERS_SHOWN), ...notable.slice(0, CALLERS_SHOWN)].map((caller) => {
    const { cost, calls, failed, rejected, connections, problem, program } = caller
    const cells = [
      visible(callerName(caller)),
      shareText(cost, whole),
      rateText(calls),
      rateText(failed),
      rateText(rejected),
    ]
    const remark = rejected > 0 || problem === 'expiring' ? `(${problem})` : cost > 0 ? program : ''
    return { cells: [...cells, String(connections)], remark: visible(remark) }
  })
  const more = active.length > rows.length ? [`  --json lists ${active.length - rows.length} more`] : []
  return [
    ...table(['caller', 'cost', 'calls/s', 'failed/s', 'rejected/s', 'connections', 'main program'], rows),
    ...more,
  ]
}

function shareText(cost: number, whole: number): string {
  return `${whole === 0 ? 0 : Math.round((100 * cost) / whole)} %`
}

function programLines(
  programs: readonly ProgramRate[],
  all: readonly ProgramRate[],
  columns: number,
  paint: (text: string, code: string | null) => string,
  hasColours: boolean,
): readonly string[] {
  const whole = all.reduce((sum, { cost }) => sum + cost, 0)
  const rows = programs.map(({ text, runs, cost }) => {
    return { cells: [shareText(cost, whole), rateText(runs), rateText(cost / runs)], remark: visible(text) }
  })
  const [heading = '', ...lines] = table(['cost', 'runs/s', 'per run', 'program'], rows)
  const left = heading.indexOf('program')
  return [
    paint(truncate(heading, columns), HEADING),
    ...lines.map((each) => {
      const line = truncate(each, columns)
      return hasColours ? line.slice(0, left) + colourTruncatedProgram(line.slice(left)) : line
    }),
  ]
}

/** Highlights a possibly truncated program, leaving the trailing ellipsis uncoloured. */
function colourTruncatedProgram(text: string): string {
  return text.endsWith(ELLIPSIS) ? colourProgram(text.slice(0, -ELLIPSIS.length)) + ELLIPSIS : colourProgram(text)
}

function latencyText(ms: number | null): string {
  return ms === null ? UNKNOWN : msText(ms)
}

function rateText(rate: number): string {
  return rate.toLocaleString('en-US', rate < 100 ? { maximumSignificantDigits: 2 } : { maximumFractionDigits: 0 })
}

/** ANSI colour codes: grey for headings and red for faults. */
const HEADING = '90'
const FAULT = '31'

/** Escapes characters that would move the cursor or change the terminal's colours. */
export function visible(text: string): string {
  return text.replace(/[\p{Cc}\p{Cf}\p{Co}\p{Cs}\p{Zl}\p{Zp}]/gu, (character) => {
    return `\\u{${character.codePointAt(0)?.toString(16)}}`
  })
}

/** Marks truncated text. */
const ELLIPSIS = '…'

/**
 * Truncates text to a display width of `columns`. The width is an estimate: a code point below U+1100 counts as one
 * column, and any other code point counts as two.
 */
export function truncate(text: string, columns: number): string {
  let left = columns
  let end = 0
  let last = 0
  for (const character of text) {
    left -= character < '\u1100' ? 1 : 2
    if (left < 0) return text.slice(0, last) + ELLIPSIS
    if (left >= 1) last = end + character.length
    end += character.length
  }
  return text
}

/**
 * Returns how many table columns fit in the terminal, with a minimum of one. `columns` is the terminal width in
 * characters.
 */
export function countFittingColumns(names: readonly string[], rows: readonly Row[], columns: number): number {
  // Each row starts with a one-character marker and a space.
  let used = 2
  const count = names.findIndex((name, column) => {
    used += Math.max(name.length, ...rows.map(({ cells }) => cells[column]?.length ?? 0))
    const isTooWide = used > columns
    used += 2
    return isTooWide
  })
  return count < 0 ? names.length : Math.max(1, count)
}
