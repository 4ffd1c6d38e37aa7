import { readFileSync } from 'node:fs'
import { Command } from 'commander'
import { parseArguments, UsageError } from '../../client/cli/usage.ts'
import { HistoryError, parseHistory } from './history.ts'
import { judge } from './judge.ts'
import { CHECKERS, type CheckerName, type Finding, type Verdict } from './verdict.ts'

interface CommandOptions {
  readonly checker: string
  readonly json?: boolean
}

/**
 * Runs the `check-history` command. Returns the exit status: 0 if the history is valid, 1 if it is invalid or the check
 * is inconclusive.
 *
 * Invalid arguments or a malformed history file cause a `UsageError` that carries exit status 2. `--help` causes one
 * that carries exit status 0.
 */
export async function checkCommand(args: readonly string[], write: (text: string) => void): Promise<number> {
  let exitStatus = 0
  const command = new Command('check-history')
    .description('Checks that the responses recorded in a history (in JSON Lines format) are consistent.')
    .argument('<file>', 'the history; - reads standard input')
    .option('--checker <name>', 'append, register, replay, end or all', 'all')
    .option('--json', 'print the result as one line of JSON')
    .allowExcessArguments(false)
    .action((file: string, given: CommandOptions) => {
      const history = read(file)
      const checkers = checkersOf(given.checker)
      const verdict = judge(history, checkers === undefined ? {} : { checkers })
      write(given.json ? `${JSON.stringify(verdict)}\n` : describe(verdict))
      exitStatus = verdict.valid === true ? 0 : 1
    })
  await parseArguments(command, args)
  return exitStatus
}

function read(file: string) {
  try {
    return parseHistory(readFileSync(file === '-' ? 0 : file, 'utf8'))
  } catch (error) {
    if (error instanceof HistoryError) throw new UsageError(`${file}: ${error.message}.`)
    if (!(error instanceof Error && 'code' in error)) throw error
    throw new UsageError(`${file} cannot be read (${error.code}).`)
  }
}

function checkersOf(name: string): readonly CheckerName[] | undefined {
  if (name === 'all') return undefined
  const checker = CHECKERS.find((each) => each === name)
  if (checker !== undefined) return [checker]
  throw new UsageError(`--checker takes append, register, replay, end or all, not ${JSON.stringify(name)}.`)
}

/**
 * Formats a verdict. The first line shows the result and the counts. Each finding follows on its own line, as does each
 * step of a dependency cycle.
 */
function describe({ valid, findings, counted }: Verdict): string {
  const counts = Object.entries(counted).map(([name, count]) => `${name} ${count}`)
  const word = valid === true ? 'valid' : valid === false ? 'INVALID' : 'UNKNOWN'
  return [`${word}: ${counts.join(', ')}`, ...findings.flatMap(describeFinding)].map((line) => `${line}\n`).join('')
}

function describeFinding({ checker, anomaly, message, cycle = [] }: Finding): readonly string[] {
  const steps = cycle.map(({ from, to, kind, key }) => {
    const about = key === null ? '' : ` on ${JSON.stringify(key)}`
    return `    line ${from} before line ${to}: ${kind}${about}`
  })
  return [`  ${checker} ${anomaly}: ${message}`, ...steps]
}
