import { checkAppends } from './append/append.ts'
import { listsOf } from './append/lists.ts'
import { judgeEnd } from './end.ts'
import type { MicroOperation } from './event.ts'
import { Findings } from './findings.ts'
import type { History, Operation } from './history.ts'
import { judgeRegisters } from './register/register.ts'
import { judgeReplay, type ReplayOptions } from './replay/replay.ts'
import { CHECKERS, type CheckerName, combineVerdicts, type Verdict } from './verdict.ts'

export interface JudgeOptions extends ReplayOptions {
  /** The checkers to run. Defaults to all checkers that apply to the history. */
  readonly checkers?: readonly CheckerName[]
  /** Maximum number of steps in the linearizability search for each register. Default: `STEPS_MAX`. */
  readonly stepsMax?: number
}

/**
 * Runs the checkers that apply to the history. Each checker needs a certain kind of data: list operations, register
 * operations, programs, revisions or a final state. If no checker applies, the verdict is `unknown`. The function is
 * synchronous and deterministic.
 */
export function judge({ operations, end }: History, options: JudgeOptions = {}): Verdict {
  const asked = options.checkers ?? CHECKERS
  const complete = end === null ? operations : [...operations, ...finalReads(operations, end.reads ?? {})]
  const lists = new Set(listsOf(complete).map(({ key }) => key))
  const has = (test: (operation: Operation) => boolean): boolean => operations.some(test)
  const verdicts: Verdict[] = []
  if (asked.includes('append') && lists.size > 0) verdicts.push(checkAppends(complete))
  if (asked.includes('register') && has(({ ops }) => ops.some(([, key]) => !lists.has(key)))) {
    verdicts.push(judgeRegisters(complete, lists, options.stepsMax))
  }
  if (asked.includes('replay') && has(({ program, answer }) => program !== null || answer.revision !== undefined)) {
    verdicts.push(judgeReplay(operations, options))
  }
  if (asked.includes('end') && end !== null) verdicts.push(judgeEnd(operations, end))
  if (verdicts.length === 0) {
    const findings = new Findings('end')
    findings.add('undecided', 'none of the selected checkers applies to this history', [])
    verdicts.push(findings.verdict({}))
  }
  const { valid, findings, counted } = combineVerdicts(verdicts)
  return { valid, findings, counted: { ...countOutcomes(operations), ...counted } }
}

/** Represents the final reads as one operation that runs after all others. */
function finalReads(
  operations: readonly Operation[],
  reads: NonNullable<NonNullable<History['end']>['reads']>,
): readonly Operation[] {
  const ops = Object.entries(reads).map(([key, value]): MicroOperation => ['r', key, value])
  if (ops.length === 0) return []
  let last = 0
  for (const { invoked, completed } of operations) {
    last = Math.max(last, invoked, completed === Number.POSITIVE_INFINITY ? 0 : completed)
  }
  return [
    {
      index: operations.length,
      line: last + 1,
      process: 'end',
      workload: null,
      invoked: last + 1,
      completed: last + 2,
      outcome: 'committed',
      ops,
      sees: true,
      program: null,
      answer: { reads: undefined, value: undefined, revision: undefined },
    },
  ]
}

function countOutcomes(operations: readonly Operation[]): Readonly<Record<string, number>> {
  const counted = { operations: operations.length, committed: 0, aborted: 0, refused: 0, unknown: 0 }
  for (const { outcome } of operations) counted[outcome] += 1
  return counted
}
