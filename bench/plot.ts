import type { Contention, Figures } from './report.ts'

const WIDTH = 820
const HEIGHT = 360
const MARGIN = { left: 70, right: 190, top: 40, bottom: 50 }

/**
 * Plots latency against throughput as SVG, with one chart per workload, one line per system, and one point per caller
 * count. The p50 lines are solid and the p99 lines are dotted.
 */
export function drawPlot(figures: readonly Figures[]): Promise<string> {
  const workloads = [...new Set(figures.map(({ workload }) => workload))]
  const contestants = [...new Set(figures.map(({ contestant }) => contestant))]
  return render(HEIGHT * workloads.length, {
    title: workloads.map((text, n) => ({
      text,
      left: MARGIN.left,
      top: n * HEIGHT + 8,
      textStyle: { fontSize: 14 },
    })),
    legend: { orient: 'vertical', right: 10, top: MARGIN.top },
    grid: workloads.map((_, n) => ({
      left: MARGIN.left,
      width: WIDTH - MARGIN.left - MARGIN.right,
      top: n * HEIGHT + MARGIN.top,
      height: HEIGHT - MARGIN.top - MARGIN.bottom,
    })),
    xAxis: workloads.map((_, gridIndex) => ({
      type: 'log',
      gridIndex,
      name: 'transactions/s',
      nameLocation: 'middle',
      nameGap: 28,
    })),
    yAxis: workloads.map((_, gridIndex) => ({ type: 'log', gridIndex, name: 'ms: p50, dotted p99' })),
    series: workloads.flatMap((workload, n) =>
      contestants.flatMap((contestant, which) =>
        (['p50Ms', 'p99Ms'] as const).flatMap((latency) => {
          const of = figures.filter((row) => row.workload === workload && row.contestant === contestant)
          return of.length === 0 ? [] : [lineOf(of, latency, { n, contestant, color: COLORS[which % COLORS.length] })]
        }),
      ),
    ),
  })
}

/** The label and colour of each way to use a database. Batches have dashed lines. */
const APPLICATIONS: Readonly<Record<string, readonly [label: string, color: string]>> = {
  decree: ['Decree', '#d55e00'],
  'decree-batches': ['Decree, batches', '#d55e00'],
  'pg-statements': ['PostgreSQL, statements', '#56b4e9'],
  'pg-functions': ['PostgreSQL, functions', '#009e73'],
  pgbench: ['PostgreSQL, functions, pgbench', '#0072b2'],
  'pg-batches': ['PostgreSQL, batches', '#0072b2'],
}

/** Plots the rate of transfers against their contention as SVG, with one line per system. */
export function drawContention({ hotPercents, lines }: Contention): Promise<string> {
  return render(HEIGHT, {
    grid: { ...MARGIN, right: 230 },
    xAxis: {
      type: 'category',
      data: hotPercents.map((percent) => `${percent}%`),
      boundaryGap: false,
      name: 'share of the transfers that pay one account',
      nameLocation: 'middle',
      nameGap: 28,
    },
    yAxis: { type: 'log', name: 'transfers per second', minorSplitLine: { show: true } },
    series: lines.map(({ name, rates }) => {
      const [label, color] = APPLICATIONS[name] ?? [name, '#000000']
      return {
        type: 'line',
        name: label,
        color,
        lineStyle: { type: name.endsWith('batches') ? 'dashed' : 'solid' },
        endLabel: { show: true, formatter: '{a}', color, fontSize: 13 },
        labelLayout: { moveOverlap: 'shiftY' },
        data: rates.map(rounded),
      }
    }),
  })
}

/** Charts that share a time axis. Each line has one value per element of `minutes`, which is NaN for a gap. */
export interface Timeline {
  readonly minutes: readonly number[]
  readonly events: readonly { readonly name: string; readonly minute: number }[]
  readonly charts: readonly {
    readonly title: string
    readonly lines: readonly { readonly name: string; readonly values: readonly number[] }[]
  }[]
}

const TIMELINE_CHART_HEIGHT = 200

/** Plots the charts below each other as SVG, with a vertical line for each event. */
export function drawTimeline({ minutes, events, charts }: Timeline): Promise<string> {
  const topOf = (n: number) => n * TIMELINE_CHART_HEIGHT
  const markLine = (hasLabels: boolean) => ({
    symbol: 'none',
    lineStyle: { color: '#888888' },
    label: { show: hasLabels, formatter: '{b}', fontSize: 11 },
    data: events.map(({ name, minute }) => ({ name, xAxis: minute })),
  })
  return render(topOf(charts.length) + 20, {
    title: charts.map(({ title }, n) => ({ text: title, left: 10, top: topOf(n) + 4, textStyle: { fontSize: 14 } })),
    grid: charts.map((_, n) => ({
      left: MARGIN.left,
      right: 90,
      top: topOf(n) + MARGIN.top + 5,
      height: TIMELINE_CHART_HEIGHT - MARGIN.top - 30,
    })),
    xAxis: charts.map((_, gridIndex) => ({
      gridIndex,
      max: Math.round(10 * Math.max(0, ...minutes)) / 10,
      splitLine: { show: false },
      name: gridIndex === charts.length - 1 ? 'minutes' : '',
      nameLocation: 'middle',
      nameGap: 28,
    })),
    yAxis: charts.map((_, gridIndex) => ({ gridIndex, splitNumber: 4 })),
    series: charts.flatMap(({ lines }, n) =>
      lines.map(({ name, values }, which) => ({
        type: 'line',
        name,
        xAxisIndex: n,
        yAxisIndex: n,
        color: COLORS[which % COLORS.length],
        showSymbol: false,
        lineStyle: { width: 1.5 },
        endLabel: { show: true, formatter: '{a}', color: 'inherit' },
        labelLayout: { moveOverlap: 'shiftY' },
        markLine: which === 0 ? markLine(n === 0) : undefined,
        data: values.map((value, at) => [minutes[at], Number.isFinite(value) ? rounded(value) : null]),
      })),
    ),
  })
}

async function render(height: number, option: object): Promise<string> {
  const echarts = await import('echarts')
  const chart = echarts.init(null, null, { renderer: 'svg', ssr: true, width: WIDTH, height })
  try {
    chart.setOption({ animation: false, backgroundColor: 'white', ...option })
    return chart.renderToSVGString()
  } finally {
    chart.dispose()
  }
}

interface Place {
  /** Index of the chart. */
  readonly n: number
  readonly contestant: string
  readonly color: string | undefined
}

function lineOf(of: readonly Figures[], latency: 'p50Ms' | 'p99Ms', { n, contestant, color }: Place): object {
  const isMedian = latency === 'p50Ms'
  return {
    type: 'line',
    name: contestant,
    xAxisIndex: n,
    yAxisIndex: n,
    symbolSize: isMedian ? 6 : 3,
    color,
    lineStyle: { type: isMedian ? 'solid' : 'dotted' },
    label: { show: isMedian, formatter: '{@[2]}', position: 'bottom' },
    data: of
      .toSorted((a, b) => a.callers - b.callers)
      .map((row) => [rounded(row.transactionsPerSecond.median), rounded(row[latency].median), row.callers]),
  }
}

/** Rounds to four significant digits, which is precise enough for a plot. */
function rounded(value: number): number {
  return Number(value.toPrecision(4))
}

/** The Okabe-Ito palette, which is suitable for colour-blind readers. */
const COLORS: readonly string[] = ['#000000', '#d55e00', '#e69f00', '#0072b2', '#56b4e9', '#009e73', '#cc79a7']
