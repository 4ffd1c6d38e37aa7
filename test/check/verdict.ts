/** The result of checking a history. */
export interface Verdict {
  /** Whether the history is valid, or `unknown` if the checker could not decide. Never treat `unknown` as a pass. */
  readonly valid: boolean | 'unknown'
  readonly findings: readonly Finding[]
  /** Statistics for the report: how many items of each kind the checkers examined. */
  readonly counted: Readonly<Record<string, number>>
}

export const CHECKERS = ['append', 'register', 'replay', 'end'] as const
export type CheckerName = (typeof CHECKERS)[number]

/** An anomaly found in the history, or a check that was inconclusive. */
export interface Finding {
  readonly checker: CheckerName
  readonly anomaly: Anomaly
  /** A one-sentence description of the finding. */
  readonly message: string
  /** The affected operations. Each is identified by the line number of its invocation in the history. */
  readonly lines: readonly number[]
  /** A cycle of operations: each must come before the next one, and the last before the first. */
  readonly cycle?: readonly Step[]
}

/** A dependency: one operation must come before another. */
export interface Step {
  /** The two operations. Each is identified by the line number of its invocation in the history. */
  readonly from: number
  readonly to: number
  /**
   * The kind of dependency:
   * - `ww`: `to` overwrote a value that `from` wrote.
   * - `wr`: `to` read a value that `from` wrote.
   * - `rw`: `to` overwrote a value that `from` read.
   * - `realtime`: `to` began after `from` had ended.
   */
  readonly kind: 'ww' | 'wr' | 'rw' | 'realtime'
  /** The key that causes the dependency, or null for a `realtime` dependency. */
  readonly key: string | null
}

export type CycleAnomaly = 'G0' | 'G1c' | 'G-single' | 'G2' | `${'G0' | 'G1c' | 'G-single' | 'G2'}-realtime`

export type Anomaly =
  | CycleAnomaly
  /** An operation read a value that was written only by a rejected or aborted operation. */
  | 'G1a'
  /** An operation read another transaction's intermediate value, which that transaction later overwrote. */
  | 'G1b'
  /** A list contains an element from a rejected append, followed by an element from a committed append. */
  | 'dirty-update'
  /** An operation's read contradicts that operation's own earlier reads or writes. */
  | 'internal'
  | 'incompatible-order'
  | 'duplicate-append'
  | 'lost-append'
  /** An operation read a value that was never written. */
  | 'garbage-read'
  /** Only some of an operation's writes are present. */
  | 'torn-write'
  | 'not-linearizable'
  | 'duplicate-revision'
  /** The order of the revisions contradicts real time. */
  | 'revision-order'
  /** Replaying the programs in revision order produces a different result than the history reports. */
  | 'replay-mismatch'
  | 'replicas-differ'
  /** The check was inconclusive. The verdict is `unknown`, unless another anomaly is found. */
  | 'undecided'

export function verdictOf(findings: readonly Finding[], counted: Readonly<Record<string, number>>): Verdict {
  if (findings.some(({ anomaly }) => anomaly !== 'undecided')) return { valid: false, findings, counted }
  return { valid: findings.length === 0 ? true : 'unknown', findings, counted }
}

/** Combines the verdicts of several checkers. */
export function combineVerdicts(verdicts: readonly Verdict[]): Verdict {
  const counted: Record<string, number> = {}
  for (const verdict of verdicts) {
    for (const [name, count] of Object.entries(verdict.counted)) counted[name] = (counted[name] ?? 0) + count
  }
  return verdictOf(
    verdicts.flatMap(({ findings }) => findings),
    counted,
  )
}
