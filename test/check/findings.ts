import { type Anomaly, type CheckerName, type Finding, type Verdict, verdictOf } from './verdict.ts'

/** Collects a checker's findings. Keeps the first few findings of each anomaly type, and only counts the rest. */
export class Findings {
  readonly #checker: CheckerName
  readonly #shown: Finding[] = []
  readonly #counts = new Map<Anomaly, number>()

  constructor(checker: CheckerName) {
    this.#checker = checker
  }

  /** Records a finding. See `Finding` for the meaning of the parameters. */
  add(anomaly: Anomaly, message: string, lines: readonly number[], cycle?: Finding['cycle']): void {
    const count = (this.#counts.get(anomaly) ?? 0) + 1
    this.#counts.set(anomaly, count)
    if (count > SHOWN_MAX) return
    this.#shown.push({ checker: this.#checker, anomaly, message, lines, ...(cycle && { cycle }) })
  }

  /** Returns the verdict. `counted` contains statistics about what was checked. */
  verdict(counted: Verdict['counted']): Verdict {
    const hidden = [...this.#counts].flatMap(([anomaly, count]) =>
      count > SHOWN_MAX ? [[`${anomaly} findings not shown`, count - SHOWN_MAX]] : [],
    )
    return verdictOf(this.#shown, { ...counted, ...Object.fromEntries(hidden) })
  }
}

const SHOWN_MAX = 10
