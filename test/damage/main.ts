import { randomInt } from 'node:crypto'
import { Command } from 'commander'
import { exitWithUsage, parseArguments } from '../../client/cli/usage.ts'
import { oneOf, parseDirectory, wholeNumber } from '../harness/option-values.ts'
import { projectRoot } from '../support/commands.ts'
import { stopSignal } from '../support/stop-signal.ts'
import { type CampaignOptions, runCampaign, type Trial } from './campaign.ts'

const command = new Command('damage')
  .description('Damages the files of a real server process under a checked workload, and waits for recovery.')
  .option('--trials <count>', 'number of trials', wholeNumber(1, 1_000_000), 100)
  .option(
    '--seed <seed>',
    'seed for the random choices; timing and files still vary (default: random)',
    wholeNumber(0, 2 ** 32),
  )
  .option('--nodes <count>', 'number of nodes: 1, 3 or 5', (text) => Number(oneOf(['1', '3', '5'])(text)), 3)
  .option('--places <count>', 'number of places that each trial damages at once', wholeNumber(1, 100), 1)
  .option('--large', 'damage only sorted files, and more of them than their parity can correct')
  .option('--checkout <directory>', 'run the server and client of another built checkout', parseDirectory)
  .allowExcessArguments(false)
  .action(() => {})
await parseArguments(command, process.argv.slice(2)).catch(exitWithUsage)
const given = command.opts<CampaignOptions>()
const options = { ...given, seed: given.seed ?? randomInt(2 ** 31), checkout: given.checkout ?? projectRoot() }

const stop = stopSignal()
const trials: Trial[] = []
printLine(`seed ${options.seed}, cluster of ${options.nodes}`)
for await (const trial of runCampaign(options)) {
  // An interrupt from the terminal also reaches the servers, so the result of the current trial is meaningless.
  if (stop.aborted) break
  trials.push(trial)
  printLine(`${trial.isFailure ? 'FAILED ' : ''}trial ${trials.length}: ${trial.description}`)
}
printCounts('damage', ({ damages }) => damages.map((damage) => damage.kind))
printCounts('places', ({ damages }) => damages.map((damage) => damage.target.part))
printCounts('tables', ({ damages }) => damages.map((damage) => damage.target.table))
printCounts('outcomes', ({ outcome }) => [outcome])
const live = trials.filter(({ damages }) => damages.some(({ hit }) => hit.length > 0)).length
const failed = trials.filter(({ isFailure }) => isFailure).length
printLine(`seed ${options.seed}: ${trials.length} trials, ${live} hit live data, ${failed} failed`)
process.exit(stop.aborted ? 130 : Math.min(failed, 1))

function printCounts(title: string, namesOf: (trial: Trial) => readonly (string | undefined)[]): void {
  const names = trials
    .flatMap(namesOf)
    .filter((name) => name !== undefined)
    .sort()
  const counts = [...new Set(names)].map((name) => `${name} ${names.filter((other) => other === name).length}`)
  printLine(`${title}: ${counts.join(', ')}`)
}

function printLine(line: string): void {
  process.stdout.write(`${line}\n`)
}
