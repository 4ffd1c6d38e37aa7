import { useEffect, useRef } from 'preact/hooks'
import uPlot from 'uplot'
import 'uplot/dist/uPlot.min.css'
import { clockText } from '../ui/format.ts'
import { ticksUpTo } from './axis.ts'
import { samples, shownTime } from './feed.ts'
import type { Rates } from './top.ts'

interface ChartProps {
  readonly title: string
  /** The metric that each line shows, keyed by label. */
  readonly lines: Readonly<Record<string, keyof Rates | 'usedBytes'>>
  readonly format: (value: number | null) => string
  /** The ratio between successive units that `format` displays, such as 1,024 for bytes. Default 1,000. */
  readonly base?: number
}

/** Line colours, defined in ui/theme.css. */
const COLOURS = ['--series-1', '--series-2', '--bad']
const HEIGHT = 150
/** The width of the y-axis labels. It is the same for all charts, so that their time axes line up. */
const Y_AXIS_WIDTH = 68

/** A line chart of the last few minutes, with the current values above it. All charts share the cursor position. */
export function Chart({ title, lines, format, base = 1_000 }: ChartProps) {
  const names = Object.keys(lines)
  const values = Object.values(lines).map((name) => samples.value.map((moment) => moment[name]))
  const data: uPlot.AlignedData = [samples.value.map(({ timeMs }) => timeMs / 1_000), ...values]
  const place = useRef<HTMLDivElement>(null)
  const chart = useRef<uPlot | null>(null)
  const latest = useRef(data)
  latest.current = data

  // The effect needs no dependencies, because a chart's line names and format never change.
  useEffect(() => {
    const element = place.current
    if (element === null) return
    const draw = () => {
      chart.current?.destroy()
      chart.current = new uPlot(optionsOf(element.clientWidth, names, format, base), latest.current, element)
    }
    draw()
    const resized = new ResizeObserver(() => chart.current?.setSize({ width: element.clientWidth, height: HEIGHT }))
    resized.observe(element)
    // The chart must be redrawn to pick up a theme change.
    const scheme = matchMedia('(prefers-color-scheme: dark)')
    scheme.addEventListener('change', draw)
    return () => {
      scheme.removeEventListener('change', draw)
      resized.disconnect()
      chart.current?.destroy()
    }
  }, [])
  useEffect(() => chart.current?.setData(data), [samples.value])

  return (
    <figure class="chart panel">
      <figcaption>
        <h2>{title}</h2>
        <dl class="facts">
          {names.map((name, index) => (
            <div key={name}>
              <dt style={{ '--colour': `var(${COLOURS[index]})` }}>{name}</dt>
              <dd>{format(values[index]?.at(-1) ?? null)}</dd>
            </div>
          ))}
        </dl>
      </figcaption>
      <div ref={place} aria-hidden="true" />
    </figure>
  )
}

function optionsOf(width: number, names: readonly string[], format: ChartProps['format'], base: number): uPlot.Options {
  const style = getComputedStyle(document.documentElement)
  const colour = (name: string) => style.getPropertyValue(name)
  const font = `12px ${colour('--font-text')}`
  const axis = {
    stroke: colour('--muted'),
    font,
    grid: { stroke: colour('--line'), width: 1 },
    ticks: { show: false },
  }
  return {
    width,
    height: HEIGHT,
    padding: [8, 28, 0, 0],
    legend: { show: false },
    cursor: { sync: { key: 'cluster' }, drag: { x: false, y: false }, points: { size: 6 } },
    scales: {
      x: { range: () => [shownTime.peek().fromMs / 1_000, shownTime.peek().toMs / 1_000] },
      y: { range: (_chart, _min, max) => [0, Math.max(...ticksUpTo(max ?? 0, base))] },
    },
    axes: [
      { ...axis, size: 28, space: 80, values: (_chart, times) => times.map(timeText) },
      {
        ...axis,
        size: Y_AXIS_WIDTH,
        splits: (_chart, _axis, _min, max) => ticksUpTo(max, base),
        values: (_chart, values) => values.map((value) => (value === 0 ? '0' : format(value))),
      },
    ],
    series: [
      {},
      ...names.map((label, index) => ({
        label,
        stroke: colour(COLOURS[index] ?? ''),
        width: 1.5,
        points: { show: false, filter: isolatedSamples, size: 4, fill: colour(COLOURS[index] ?? '') },
      })),
    ],
  }
}

/** A sample between two gaps has no line, so it gets a point. */
function isolatedSamples({ data }: uPlot, series: number): number[] {
  const isSet = (index: number) => typeof data[series]?.[index] === 'number'
  return Array.from(data[0].keys()).filter((index) => isSet(index) && !isSet(index - 1) && !isSet(index + 1))
}

function timeText(seconds: number): string {
  return clockText(seconds * 1_000).replace(/:00$/, '')
}
