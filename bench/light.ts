import { figuresFindings, ratiosOf, ratiosTable, runRounds } from './figures.ts'
import type { Options } from './options.ts'
import type { Findings, ReportProgress } from './report.ts'
import type { Stage } from './stage.ts'

/** One caller writes at a fixed low rate. A timer's delay would be a large part of its latency, so it is excluded. */
export const LIGHT_LOAD = { workload: 'rmw', callers: 1, rate: 50, isTimedFromCall: true } as const

/** New nodes are measured for this many times the length of a round: one minute by default. */
const NEW_NODE_ROUNDS = 6
/** etcd's share of the warm-up time. Only its Node.js client has code to optimize. */
const ETCD_WARM_UP_SHARE = 0.2

/** Measures the latency of writes at a low rate: first on new nodes, and then on warm nodes in alternation with etcd. */
export async function light(stage: Stage, options: Options, say: ReportProgress): Promise<Findings> {
  const { warmUp, seconds } = options
  const { workload, callers, ...pace } = LIGHT_LOAD
  const others = await stage.others()
  const decree = await stage.decree()
  const contestants = [decree, ...others]
  for (const each of contestants) await each.callers.fill()

  say('measuring new nodes')
  const firstSeconds = NEW_NODE_ROUNDS * seconds
  const runs = [await decree.run(LIGHT_LOAD, { warmUp: 0, seconds: firstSeconds })]
  const first = { contestant: `decree, first ${firstSeconds} s`, workload, callers, runs }

  if (warmUp > 0) {
    for (const each of contestants) {
      say(`warming up ${each.name}`)
      await each.run(
        { workload, callers },
        { warmUp: each === decree ? warmUp : warmUp * ETCD_WARM_UP_SHARE, seconds: 1 },
      )
    }
  }
  const series = await runRounds(contestants, { ...options, warmUp: seconds / 20, pace }, say)
  for (const each of contestants) await each.callers.verify()

  const findings = figuresFindings([first, ...series], contestants)
  const ratios = ratiosOf(series)
  const remarks = contestants.flatMap(({ system, remarks: own }) => [`${system.title}.`, ...own])
  return {
    ...findings,
    ratios,
    tables: [...findings.tables, ...(ratios.length === 0 ? [] : [ratiosTable(ratios)])],
    notes: [...new Set([...findings.notes, ...remarks, ...stage.absent])],
  }
}
