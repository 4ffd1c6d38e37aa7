import { withConnection } from '../../admin/diagnosis.ts'
import { DecreeError } from '../../errors.ts'
import { responseJson } from '../../json/response.ts'
import { parseValue } from '../../json/value.ts'
import { requestText } from '../../program/dry-run.ts'
import { callText } from '../../program/named.ts'
import { encodeProgram, type Parameters } from '../../program/program.ts'
import type { CallOptions, ProgramResult } from '../../session/call.ts'
import type { Session } from '../../session/session.ts'
import { encodeValue, type Input } from '../../value.ts'
import { createConnector } from '../connect-with-progress.ts'
import { describeRemarks } from '../output.ts'
import { parseParameters, splitAssignment } from '../parameters.ts'
import { formatCallResponse } from '../pretty.ts'
import { type Define, type SharedOptions, type Streams, timeoutOf } from '../shared-options.ts'
import { UsageError } from '../usage.ts'

/** An argument as the user typed it. */
interface Argument {
  readonly value: Input
  /** The argument's original text. It is sent instead of `value` if the program turns out to expect a string. */
  readonly text?: string
}

type Arguments = ReadonlyMap<string, Argument>

export function addCallCommand(define: Define, streams: Streams): void {
  const description = 'calls a stored program'
  define<SharedOptions & { readonly live?: boolean }>(
    'call <program> [name=value...]',
    description,
    async (given, [name = '', ...words]) => {
      const args = parseCallArguments(words, given)
      const connect = createConnector(given, streams)
      if (given.live) {
        if (given.dryRun) throw new UsageError('--live cannot be combined with --dry-run.')
        if (given.profile) throw new UsageError('--live cannot be combined with --profile.')
        // Loaded lazily, so that other commands start faster.
        const { printLiveResults } = await import('./call-live.ts')
        return withConnection(await connect(false), (session) =>
          withArguments(args, (parameters) =>
            printLiveResults(session, encodeProgram(callText(name), parameters), { name, json: given.json }, streams),
          ),
        )
      }
      const timeoutMs = timeoutOf(given)
      const response = await withConnection(await connect(false), (session) =>
        callProgram(session, name, args, { timeoutMs, dryRun: given.dryRun, profile: given.profile }),
      )
      streams.stdout.write(
        `${given.json ? responseJson(response) : formatCallResponse(response, name, streams.stdout)}\n`,
      )
      if (!given.json) for (const note of describeRemarks(response)) streams.stderr.write(`${note}\n`)
      return response.$case === 'committed' ? 0 : 1
    },
  ).option('--live', "print a read-only program's result whenever it changes, until Ctrl-C")
}

/**
 * Collects a call's arguments from the `name=value` words and from `--param` and `--text`. Throws `UsageError` if an
 * argument is invalid or repeated.
 */
export function parseCallArguments(words: readonly string[], given: SharedOptions = {}): Arguments {
  const args = new Map<string, Argument>(
    Object.entries(parseParameters(given)).map(([name, value]) => [name, { value }]),
  )
  for (const word of words) {
    const [name, text] = splitAssignment(word, 'call')
    if (args.has(name)) throw new UsageError(`the argument ${name} is given twice.`)
    args.set(name, { value: jsonOrString(text), text })
  }
  return args
}

/**
 * Parses the text as JSON, falling back to a plain string. The fallback also applies to valid JSON that Decree cannot
 * represent, such as a 30-digit account number.
 */
function jsonOrString(text: string): Input {
  try {
    const value = parseValue(text)
    encodeValue(value, 'the argument')
    return value
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof DecreeError) return text
    throw error
  }
}

export function callProgram(
  session: Session,
  name: string,
  args: Arguments,
  options: CallOptions & { readonly dryRun?: boolean | undefined; readonly profile?: boolean | undefined },
): Promise<ProgramResult> {
  return withArguments(args, (parameters) =>
    session.execute(
      encodeProgram(requestText(callText(name), options.dryRun, options.profile), parameters),
      true,
      options,
    ),
  )
}

/**
 * Calls a stored program. An argument such as `code=123` could be a number or a string, so we try the JSON value first.
 * If the server rejects the argument's type before running the program, we retry with a string.
 *
 * We cannot look up the expected type, because only administrators can read a program's signature.
 */
async function withArguments<T>(args: Arguments, call: (parameters: Parameters) => Promise<T>): Promise<T> {
  const parameters = Object.fromEntries([...args].map(([parameter, { value }]) => [parameter, value]))
  try {
    return await call(parameters)
  } catch (error) {
    const parameter = mistypedParameter(error) ?? ''
    const text = args.get(parameter)?.text
    if (text === undefined || text === parameters[parameter]) throw error
    return withArguments(new Map(args).set(parameter, { value: text }), call).catch((second: unknown) => {
      // If the retry also fails with a type error for this parameter, report the original error.
      throw mistypedParameter(second) === parameter ? error : second
    })
  }
}

/**
 * If the server rejected an argument's type before running the program, returns the name of that parameter. Otherwise
 * returns undefined.
 */
function mistypedParameter(error: unknown): string | undefined {
  return error instanceof DecreeError && error.code === 'type_error' && error.outcome === 'none'
    ? error.subject
    : undefined
}
