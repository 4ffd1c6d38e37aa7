import { hash } from 'node:crypto'
import type { Program, RunUsage } from '../../../lang/index.ts'
import { GROWTH_ADVICE, PAGING_RECIPE } from '../../../lang/limits.ts'
import type { HeavyProgram } from '../../../proto/gen/decree/v1/store.ts'
import { reportedText } from './program-loads.ts'

/** How much of a limit a run has used. */
export type NearLimit = Pick<HeavyProgram, 'ratio' | 'use'>

/** Describes the limit that a run came closest to. Returns undefined if the run used at most half of each limit. */
export function nearLimit({ cost, costMax, scanned, scanEntriesMax, isCostElastic }: RunUsage): NearLimit | undefined {
  const costRatio = isCostElastic ? 0 : cost / costMax
  const ratio = Math.max(costRatio, scanned / scanEntriesMax)
  if (ratio <= 0.5) return undefined
  if (ratio === costRatio) return { ratio, use: `used ${cost} of ${costMax} cost units` }
  return { ratio, use: `scanned ${scanned} of at most ${scanEntriesMax} entries` }
}

/** The warning for the caller of a program. */
export function limitWarning({ use }: NearLimit, { name }: Pick<Program, 'name'>): string {
  const advice = name === undefined ? `see ${PAGING_RECIPE}` : GROWTH_ADVICE
  return `the program ${use}, and will fail above that limit; ${advice}`
}

/** Remembers the programs that recently came near a limit. Times are in ms on the monotonic clock. */
export class HeavyPrograms {
  /** Keyed by label, with the latest run last. */
  readonly #programs = new Map<string, { readonly text: string; readonly peak: NearLimit; readonly atMs: number }>()

  add(program: Program, near: NearLimit, nowMs: number): void {
    // Metrics need no token, so a label must not contain source text.
    const label = program.name ?? hash('sha256', program.shapeKey).slice(0, 8)
    const known = this.#programs.get(label)
    const peak = known && nowMs - known.atMs < KEPT_MS && known.peak.ratio > near.ratio ? known.peak : near
    this.#programs.delete(label)
    this.#programs.set(label, { text: known?.text ?? reportedText(program), peak, atMs: nowMs })
    const [oldest = ''] = this.#programs.keys()
    if (this.#programs.size > PROGRAMS_MAX) this.#programs.delete(oldest)
  }

  list(nowMs: number): HeavyProgram[] {
    return [...this.#programs]
      .map(([label, { text, peak, atMs }]) => ({ label, text, ...peak, agoMs: nowMs - atMs }))
      .filter(({ agoMs }) => agoMs < KEPT_MS)
  }
}

const KEPT_MS = 3_600_000
/** Bounds the number of metric labels. */
const PROGRAMS_MAX = 20
