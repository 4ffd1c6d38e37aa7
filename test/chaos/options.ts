import { randomInt } from 'node:crypto'
import { Command, Option } from 'commander'
import { parseArguments } from '../../client/cli/usage.ts'
import { addNetworkOptions, type NetworkOptions } from '../harness/network/open.ts'
import { number, wholeNumber } from '../harness/option-values.ts'

export interface Options extends NetworkOptions {
  readonly minutes: number
  readonly nodes: number
  readonly seed: number
  readonly rotate?: string
  readonly history?: string
}

/** Throws `UsageError` for invalid arguments and for `--help`. */
export async function parseOptions(args: readonly string[]): Promise<Options> {
  const command = new Command('chaos')
    .description('Injects faults into clusters of real server processes, lets them recover, and checks the history.')
    .option('--minutes <minutes>', 'approximate duration; fractions are allowed', number(0.01, 10_000), 5)
    .addOption(new Option('--nodes <count>', 'number of nodes per cluster').choices(['3', '5']).default('3'))
    .option(
      '--seed <seed>',
      'seed for the random choices; timing still varies between runs (default: random)',
      wholeNumber(0, 2 ** 32),
    )
    .option('--rotate <time|off>', 'how long a node leads before it hands off (default: random for each round)')
    .option('--history <file>', 'save the history to this file; later rounds get a numbered suffix')
    .allowExcessArguments(false)
    .action(() => {})
  await parseArguments(addNetworkOptions(command), args)
  const given = command.opts<Options>()
  return { ...given, nodes: Number(given.nodes), seed: given.seed ?? randomInt(2 ** 31) }
}
