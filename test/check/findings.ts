import { type Anomaly, type CheckerName, type Finding, type Verdict, verdictOf } from './verdict.ts'

/** Collects what a checker finds. Keeps only the first few findings of each anomaly, and counts the others. */
export class Findings {
  readonly #checker: CheckerName
  readonly #shown: Finding[] = []
  readonly #counts = new Map<Anomaly, number>()

  constructor(checker: CheckerName) {
    this.#checker = checker
  }

  /** The parameters are the fields of a `Finding`. */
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
