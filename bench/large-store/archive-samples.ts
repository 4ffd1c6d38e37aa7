// The samples of `archive.ts`, and the trends and checks that follow from them.

import type { Timeline } from '../plot.ts'

const MIB = 1024 ** 2
const GROWTH_MAX = 0.1
const RATE_SHARE_MIN = 0.99
const LAG_SECONDS_MAX = 30
/** Over the last third, the archive's lag may rise by this share of the elapsed time, plus its usual variation. */
const LAG_RISE_SHARE_MAX = 0.01
const LAG_VARIATION_SECONDS = 2
/** A trend is fitted to this many periods. In the default run, each spans many checkpoints and every node's term. */
const PERIODS = 3

/** One process. `cpuUs` is the CPU time since the previous sample. The memory is null while the process is down. */
export interface Usage {
  readonly memoryBytes: number | null
  readonly cpuUs: number
}

export interface Sample {
  readonly atSeconds: number
  /** The time and the acknowledged transfers since the previous sample. */
  readonly seconds: number
  readonly transfers: number
  readonly nodes: readonly (Usage & { readonly fileBytes: number })[]
  readonly mirror: Usage
  /** Null while PostgreSQL is down. `lagSeconds` is how long the archive's boundary is overdue. */
  readonly archive: { readonly live: number; readonly archived: number; readonly lagSeconds: number } | null
}

/** The content of `samples.json`. */
export interface Recording {
  readonly machine: string
  readonly seconds: number
  readonly rate: number
  readonly retentionSeconds: number
  readonly kills: { readonly name: string; readonly atSeconds: number }[]
  readonly samples: Sample[]
}

export interface Check {
  readonly text: string
  readonly isMet: boolean
}

/** Reduces consecutive samples to one value, which is NaN if it is unknown. */
type Measure = (samples: readonly Sample[]) => number
type Line = readonly [name: string, measure: Measure]

const total = (values: readonly number[]) => values.reduce((sum, value) => sum + value, 0)
const mean = (values: readonly number[]) => total(values) / values.length
const transfersOf: Measure = (samples) => total(samples.map(({ transfers }) => transfers))
const rateOf: Measure = (samples) => transfersOf(samples) / total(samples.map(({ seconds }) => seconds))

/** A median would jump between the levels of a value that alternates, such as the size of the journals. */
function average(pick: (sample: Sample) => number | null | undefined, unit = 1): Measure {
  return (samples) => mean(samples.flatMap((sample) => pick(sample) ?? [])) / unit
}

function perTransfer(pick: (sample: Sample) => number): Measure {
  return (samples) => total(samples.map(pick)) / transfersOf(samples)
}

const nodesCpuUs = perTransfer(({ nodes }) => total(nodes.map(({ cpuUs }) => cpuUs)))
const mirrorCpuUs = perTransfer(({ mirror }) => mirror.cpuUs)
const mirrorMebibytes = average(({ mirror }) => mirror.memoryBytes, MIB)
const lagSeconds = average(({ archive }) => archive?.lagSeconds)

function eachNode({ samples }: Recording, field: 'memoryBytes' | 'fileBytes'): Line[] {
  return (samples[0]?.nodes ?? []).map((_, n) => [`node ${n + 1}`, average(({ nodes }) => nodes[n]?.[field], MIB)])
}

/** Divides the samples into at most `count` periods of about the same length. */
function periodsOf(samples: readonly Sample[], count: number): Sample[][] {
  const startOf = (n: number) => Math.round((n * samples.length) / count)
  const periods = Array.from({ length: count }, (_, n) => samples.slice(startOf(n), startOf(n + 1)))
  return periods.filter(({ length }) => length > 0)
}

/**
 * Fits a line by least squares, and returns its values at the start and the end of the samples. Each point is the
 * average of a whole period, which evens out noise and any sawtooth that is shorter than the period.
 */
function trendOf(samples: readonly Sample[], measure: Measure): { readonly from: number; readonly to: number } {
  const values = periodsOf(samples, PERIODS).map(measure)
  const offsetOf = (n: number) => (n + 0.5) / values.length - 0.5
  const rise = total(values.map((value, n) => value * offsetOf(n))) / total(values.map((_, n) => offsetOf(n) ** 2))
  return { from: mean(values) - rise / 2, to: mean(values) + rise / 2 }
}

function lastThirdOf({ samples, seconds }: Recording): Sample[] {
  return samples.filter(({ atSeconds }) => atSeconds > (2 * seconds) / 3)
}

function growthOf(recording: Recording, subject: string, measure: Measure, unit: string): Check {
  const { from, to } = trendOf(lastThirdOf(recording), measure)
  const growth = to / from - 1
  const percent = `${growth < 0 ? '' : '+'}${(100 * growth).toFixed(1)}%`
  return {
    text: `${subject}: ${from.toFixed(1)} to ${to.toFixed(1)} ${unit}, ${percent}`,
    isMet: from > 0 && growth < GROWTH_MAX,
  }
}

/** Checks that the nodes' resources are constant over the last third of the run. */
export function checkGrowth(recording: Recording): Check[] {
  const ofNodes = (subject: string, field: 'memoryBytes' | 'fileBytes') =>
    eachNode(recording, field).map(([name, measure]) => growthOf(recording, `${subject} of ${name}`, measure, 'MiB'))
  return [
    ...ofNodes('memory', 'memoryBytes'),
    ...ofNodes('data files', 'fileBytes'),
    growthOf(recording, 'CPU time of all nodes per transfer', nodesCpuUs, 'µs'),
  ]
}

/** Describes the mirror's resources over the last third of the run. They have no limit. */
export function describeMirror(recording: Recording): string[] {
  return [
    growthOf(recording, 'memory of the mirror', mirrorMebibytes, 'MiB').text,
    growthOf(recording, 'CPU time of the mirror per transfer', mirrorCpuUs, 'µs').text,
  ]
}

/** Checks that both the transfers and the archive have kept up with the requested rate. */
export function checkRate(recording: Recording): Check[] {
  const samples = lastThirdOf(recording)
  const overall = rateOf(recording.samples)
  const recent = rateOf(samples)
  const { from, to } = trendOf(samples, lagSeconds)
  const longest = Math.max(...samples.map(({ archive }) => archive?.lagSeconds ?? 0))
  const riseMax = LAG_VARIATION_SECONDS + (LAG_RISE_SHARE_MAX * recording.seconds) / 3
  return [
    {
      text: `transfers per second: ${recent.toFixed(1)}, and ${overall.toFixed(1)} in the whole run`,
      isMet: Math.min(overall, recent) >= RATE_SHARE_MIN * recording.rate,
    },
    {
      text: `lag of the archive: ${from.toFixed(1)} to ${to.toFixed(1)} s, at most ${longest.toFixed(1)} s`,
      isMet: to - from <= riseMax && longest <= LAG_SECONDS_MAX,
    },
  ]
}

const CHART_POINTS_MAX = 270

export function timelineOf(recording: Recording): Timeline {
  const periods = periodsOf(recording.samples, CHART_POINTS_MAX)
  const minutesOf = average(({ atSeconds }) => atSeconds, 60)
  const chart = (title: string, ...lines: Line[]) => ({
    title,
    lines: lines.map(([name, measure]) => ({ name, values: periods.map(measure) })),
  })
  const live = average(({ archive }) => archive?.live)
  const archived = average(({ archive }) => archive?.archived)
  return {
    minutes: periods.map(minutesOf),
    events: recording.kills.map(({ name, atSeconds }) => ({ name: `${name}\nkilled`, minute: atSeconds / 60 })),
    charts: [
      chart('Memory, MiB', ...eachNode(recording, 'memoryBytes'), ['mirror', mirrorMebibytes]),
      chart('Data files, MiB', ...eachNode(recording, 'fileBytes')),
      chart('CPU time per transfer, µs', ['all nodes', nodesCpuUs], ['mirror', mirrorCpuUs]),
      chart('Transfers', ['live', live], ['archived', archived]),
      chart('Lag of the archive, s', ['lag', lagSeconds]),
    ],
  }
}
