import { basename } from 'node:path'
import type { Workload } from '../test/harness/callers/workloads.ts'
import type { Page, Table } from '../test/harness/page.ts'
import type { Spread } from '../test/harness/statistics.ts'
import type { Run } from './measure.ts'

/** Reports progress. */
export type ReportProgress = (what: string) => void

/** A table column: its heading, and a function that returns a row's cell. */
export type Column<Row> = readonly [head: string, cellOf: (row: Row) => string | number]

/** Builds a table. The first `labels` columns contain text, and the remaining columns contain numbers. */
export function tableOf<Row>(labels: number, columns: readonly Column<Row>[], rows: readonly Row[]): Table {
  const heads = columns.map(([head]) => head)
  return { labels, heads, rows: rows.map((row) => columns.map(([, cellOf]) => String(cellOf(row)))) }
}

/** Identifies a measurement by its system, workload and caller count. */
export interface Subject {
  readonly contestant: string
  readonly workload: Workload
  readonly callers: number
}

/** The median and range of each measurement over the rounds. Unavailable measurements are null. */
export type Figures = Subject & {
  readonly [Measure in keyof Run]: null extends Run[Measure] ? Spread | null : Spread
} & { readonly rounds: number }

/** Decree's performance relative to another system, calculated per round and then summarized. */
export interface Ratio {
  readonly workload: Workload
  readonly callers: number
  /** The name of the system that Decree is compared with. */
  readonly with: string
  /** Decree's throughput divided by the other system's throughput. */
  readonly throughput: Spread
  /** Decree's p50 latency divided by the other system's p50 latency. */
  readonly p50: Spread
  /** Decree's server CPU time per transaction divided by the other system's. Null if unavailable. */
  readonly serversUs: Spread | null
}

/** Each system's transfers per second, for each percentage of transfers that pay one account. */
export interface Contention {
  readonly hotPercents: readonly number[]
  readonly lines: readonly { readonly name: string; readonly rates: readonly number[] }[]
}

/** The results of a benchmark. */
export interface Findings {
  /** The measurements, summarized across rounds, in a form that can be compared between benchmark runs. */
  readonly figures?: readonly Figures[]
  readonly ratios?: readonly Ratio[]
  readonly contention?: Contention
  readonly tables: readonly Table[]
  /** Notes needed to interpret the numbers. */
  readonly notes: readonly string[]
  /** One message per failed check. The benchmark fails if there are any. */
  readonly failures: readonly string[]
}

/** Benchmark results, together with the machine, workload and command that produced them. */
export interface Report extends Findings {
  readonly figures: readonly Figures[]
  readonly ratios: readonly Ratio[]
  readonly machine: string
  readonly workload: string
  readonly command: string
}

/** Lays out the report for display in a terminal. */
export function pageOf({ machine, workload, tables, notes, failures }: Report): Page {
  return { facts: [machine, workload], parts: tables, notes: [...notes, ...failures] }
}

/**
 * Lays out the report for a Markdown file. `plot` is the path of the plot image, or null if there is no plot. The image
 * must be in the same directory as the Markdown file.
 */
export function markdownPageOf(plot: string | null, report: Report): Page {
  const { machine, workload, command, tables, notes, failures } = report
  return {
    facts: [`Machine: ${machine}`, `Workload: ${workload}`, `Command: \`${command}\``],
    parts: [...tables, ...(plot === null ? [] : [`![A chart of the results](${basename(plot)})`])],
    notes: [...notes, ...failures.map((failure) => `**${failure}**`)],
  }
}

export function asJson({ tables, ...report }: Report): string {
  // If the report has `figures`, omit the tables, because they contain the same data.
  const others = report.figures.length === 0 ? { tables } : {}
  return JSON.stringify({ ...report, ...others }, null, 2)
}
