import { type Command, CommanderError } from 'commander'
import { escapeInvisible } from '../../lang/tools/visible.ts'

/**
 * Thrown to make the command print a message and exit. The exit status is 2 for a usage error, or 0 if the user asked
 * for help.
 */
export class UsageError extends Error {
  override readonly name = 'UsageError'
  readonly status: 0 | 2

  constructor(message: string, status: 0 | 2 = 2) {
    super(escapeInvisible(message))
    this.status = status
  }
}

/** Parses the arguments and runs the command. Throws `UsageError` for invalid arguments. */
export async function parseArguments(command: Command, args: readonly string[]): Promise<void> {
  const printed: string[] = []
  for (const each of [command, ...command.commands, ...command.commands.flatMap(({ commands }) => commands)]) {
    each
      .exitOverride()
      .configureOutput({ writeOut: (text) => printed.push(text), writeErr: (text) => printed.push(text) })
  }
  try {
    await command.parseAsync(args, { from: 'user' })
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    const message = printed
      .join('')
      .trim()
      .replace(/^error: /, '')
    throw new UsageError(message === '' ? error.message : message, error.exitCode === 0 ? 0 : 2)
  }
}

/** Prints the message of a `UsageError` and exits with its status. Rethrows any other error. */
export function exitWithUsage(error: unknown): Promise<never> {
  if (!(error instanceof UsageError)) throw error
  const { message, status } = error
  const output = status === 0 ? process.stdout : process.stderr
  return new Promise(() => {
    // If the help text cannot be written, do not exit with status 0. `exitOnOutputError` handles that failure.
    output.write(`${message}\n`, (failure) => {
      if (!failure || status !== 0) process.exit(status)
    })
  })
}

/** Parses a whole number from 1 to `max`, or throws `UsageError`. `from` names the option in the error message. */
export function parseCount(text: string, from: string, max: number): number {
  const count = Number(text)
  if (/^\d+$/.test(text) && count >= 1 && count <= max) return count
  throw new UsageError(`${from} takes a whole number from 1 to ${max}, not ${JSON.stringify(text)}.`)
}

/**
 * Parses a duration such as `250ms`, `5s` or `5000` into milliseconds, or throws `UsageError`. `from` names the option
 * or environment variable in the error message.
 */
export function parseTimeout(text: string, from: string): number {
  const match = /^(\d+(?:\.\d+)?)(ms|s)?$/.exec(text)
  const ms = match === null ? Number.NaN : Number(match[1]) * (match[2] === 's' ? 1_000 : 1)
  if (ms > 0 && Number.isFinite(ms)) return ms
  throw new UsageError(`${from} takes a time such as 250ms or 5s, not ${JSON.stringify(text)}.`)
}
