import type { Program, RunReport, RunResult } from '../index.ts'

/** Like `program.run`, but also returns the cost and the output of `log`. */
export function measure(
  program: Program,
  ...args: Parameters<Program['run']>
): RunResult & Pick<RunReport, 'logs'> & { cost: number } {
  const outcome = program.tryRun(...args)
  if (outcome.result === null) throw outcome.error
  return { ...outcome.result, logs: outcome.report?.logs, cost: outcome.report?.usage.cost ?? Number.NaN }
}
