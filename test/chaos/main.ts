import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { extname, join } from 'node:path'
import { exitWithUsage } from '../../client/cli/usage.ts'
import { describeNetwork, openNetwork, runInNetwork } from '../harness/network/open.ts'
import { Random } from '../support/random.ts'
import { stopSignal } from '../support/stop-signal.ts'
import { type Options, parseOptions } from './options.ts'
import { formatRound, formatSummary } from './report.ts'
import { type RoundResult, runRound } from './round.ts'

/** The approximate length of a round. No faults are injected in its last `RECOVERY_MS`, so the cluster can recover. */
const ROUND_MS = 60_000
const RECOVERY_MS = 10_000
const STORM_MS_MIN = 10_000
/** The run's time limit is a multiple of the requested duration, plus a margin. This allows for slow machines. */
const TIMEOUT_FACTOR = 4
const TIMEOUT_MARGIN_MS = 300_000

/** Maximum number of reported problems per round. */
const PROBLEMS_SHOWN_MAX = 15

const args = process.argv.slice(2)
const options = await parseOptions(args).catch(exitWithUsage)
const runMsMax = TIMEOUT_FACTOR * options.minutes * 60_000 + TIMEOUT_MARGIN_MS
// Exit explicitly, so that pending operations cannot keep the process alive if the run stops early.
process.exit(
  await runInNetwork(options, options.nodes, [...args, '--seed', String(options.seed)], runMsMax, () =>
    runRounds(options),
  ),
)

async function runRounds({ seed, minutes, nodes, rotate, history }: Options): Promise<number> {
  const stop = stopSignal({ msMax: runMsMax, endsWithInput: options.inside !== undefined })
  printLine(`seed ${seed}: ${nodes} nodes, ${describeNetwork(options)}`)
  const rounds = Math.max(1, Math.round((minutes * 60_000) / ROUND_MS))
  const stormMs = Math.max(STORM_MS_MIN, (minutes * 60_000) / rounds - RECOVERY_MS)
  const directory = history === undefined ? mkdtempSync(join(tmpdir(), 'decree-chaos-')) : null
  const results: RoundResult[] = []
  let isKept = false
  try {
    for (let number = 1; number <= rounds; number += 1) {
      const file = historyFile(history ?? join(directory ?? '', 'history.jsonl'), number)
      const network = await openNetwork(options, nodes)
      const random = new Random(seed).stream(`round ${number}`)
      const result = await runRound(network, { stormMs, rotate }, random, file, stop).finally(() => network.close())
      results.push(result)
      for (const line of formatRound(number, result)) printLine(line)
      if (result.problems.length === 0) continue
      for (const problem of result.problems.slice(0, PROBLEMS_SHOWN_MAX))
        printLine(`  PROBLEM: ${problem.slice(0, 2_000)}`)
      const hidden = result.problems.length - PROBLEMS_SHOWN_MAX
      if (hidden > 0) printLine(`  and ${hidden} more: npm run check-history -- ${file}`)
      isKept = true
      printLine(`  history: ${file}`)
      for (const log of result.logs) printLine(`  log: ${log}`)
    }
    for (const line of formatSummary(results)) printLine(line)
    const failed = results.filter(({ problems }) => problems.length > 0)
    printLine(
      failed.length === 0 ? `seed ${seed} passed` : `seed ${seed} FAILED in ${failed.length} of ${rounds} rounds`,
    )
    return failed.length === 0 ? 0 : 1
  } catch (thrown) {
    if (!stop.aborted) throw thrown
    printLine('stopped')
    return 130
  } finally {
    if (directory !== null && !isKept) rmSync(directory, { recursive: true, force: true })
  }
}

/** Returns the name of a round's history file, such as `chaos.jsonl` for round 1 and `chaos-2.jsonl` for round 2. */
function historyFile(file: string, round: number): string {
  if (round === 1) return file
  const ending = extname(file)
  return `${file.slice(0, file.length - ending.length)}-${round}${ending}`
}

function printLine(line: string): void {
  process.stdout.write(`${line}\n`)
}
