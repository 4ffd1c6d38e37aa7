import type { Program } from '../../../lang/index.ts'
import type { IndexGap } from '../../../lang/indexes/gaps.ts'
import type { LoadStatus } from '../../../proto/gen/decree/v1/store.ts'
import { HeavyPrograms, type NearLimit } from './heavy-programs.ts'
import { RecentIndexGaps } from './index-gaps.ts'
import { type LogFailure, ProgramFailures } from './program-failures.ts'
import { ProgramLoads } from './program-loads.ts'

/** Collects what `top`, `doctor` and the metrics report about the programs that a server has run. */
export class ProgramMonitor {
  readonly failures: ProgramFailures
  readonly #loads = new ProgramLoads()
  readonly #heavy = new HeavyPrograms()
  readonly #gaps = new RecentIndexGaps()
  readonly #nowMs: () => number

  /** `nowMs` is a monotonic clock. */
  constructor(log: LogFailure | undefined, nowMs: () => number) {
    this.failures = new ProgramFailures(log, nowMs)
    this.#nowMs = nowMs
  }

  /** Records the cost of a run. `near` is set if the run must be reported as near a limit. */
  ran(program: Program, cost: number, near: NearLimit | undefined): void {
    this.#loads.add(program, cost)
    if (near !== undefined) this.#heavy.add(program, near, this.#nowMs())
  }

  /** Records that an index did not apply to a write. */
  foundGap(gap: IndexGap): void {
    this.#gaps.add(gap, this.#nowMs())
  }

  status(nowMs: number): Pick<LoadStatus, 'programs' | 'heavy' | 'indexGaps' | 'failures'> {
    return {
      programs: [...this.#loads.all],
      heavy: this.#heavy.list(nowMs),
      indexGaps: this.#gaps.list(nowMs),
      failures: this.failures.list(),
    }
  }
}
