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
    .description('Storms against clusters of real server processes, each followed by a calm; the checkers judge.')
    .option('--minutes <minutes>', 'how long, about; fractions are allowed', number(0.01, 10_000), 5)
    .addOption(new Option('--nodes <count>', 'nodes of each cluster').choices(['3', '5']).default('3'))
    .option(
      '--seed <seed>',
      'what is drawn; when it happens is up to the machine (default: drawn)',
      wholeNumber(0, 2 ** 32),
    )
    .option('--rotate <time|off>', 'how long a node leads before it hands off (default: drawn for each round)')
    .option('--history <file>', 'keep the history there; those of further rounds beside it')
    .allowExcessArguments(false)
    .action(() => {})
  await parseArguments(addNetworkOptions(command), args)
  const given = command.opts<Options>()
  return { ...given, nodes: Number(given.nodes), seed: given.seed ?? randomInt(2 ** 31) }
}
