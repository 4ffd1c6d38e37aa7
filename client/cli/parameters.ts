import { abbreviate } from '../../lang/diagnostics/abbreviate.ts'
import { DecreeError } from '../errors.ts'
import { parseValue } from '../json/value.ts'
import type { Parameters } from '../program/program.ts'
import { encodeValue, type Input } from '../value.ts'
import type { SharedOptions } from './shared-options.ts'
import { checkArgument, readText } from './text-input.ts'
import { UsageError } from './usage.ts'

/**
 * Parses the `name=value` arguments of `--param` and `--text`. Throws `UsageError` if an argument is invalid or a name
 * is repeated.
 */
export function parseParameters({
  param = [],
  text = [],
  encoding,
}: Pick<SharedOptions, 'param' | 'text' | 'encoding'>): Parameters {
  const pairs = [
    ...param.map((each): [string, Input] => {
      const [name, written] = splitAssignment(each, '--param')
      return [name, readValue(name, written, { from: '--param', asString: '--text passes it as a string', encoding })]
    }),
    ...text.map((each) => splitAssignment(each, '--text')),
  ]
  const names = new Set<string>()
  for (const [name] of pairs) {
    if (names.has(name)) throw new UsageError(`a parameter is given twice: ${abbreviate(name)}.`)
    names.add(name)
  }
  return Object.fromEntries(pairs)
}

/** Where a value comes from, for error messages. */
interface ValueSource {
  readonly from: string
  /** Advice on how to pass the value as a plain string. Shown if the text is JSON that Decree cannot store. */
  readonly asString: string
  readonly encoding?: string | undefined
}

/**
 * Parses a parameter's value as JSON. Text that is not valid JSON is treated as a string. `@FILE` stands for the
 * contents of a file. Throws `UsageError` if the value cannot be used.
 */
export function readValue(name: string, written: string, { from, asString, encoding }: ValueSource): Input {
  const file = /^@(.+)$/s.exec(written)?.[1]
  const text = file === undefined ? written : readText(file, encoding).text
  try {
    const value = parseValue(text)
    encodeValue(value, `$${name}`)
    return value
  } catch (error) {
    if (error instanceof DecreeError)
      throw new UsageError(`${from} ${abbreviate(name)}: ${error.message}; ${asString}.`)
    if (!(error instanceof SyntaxError)) throw error
    // A `.json` file is meant to contain JSON, so report the syntax error instead of silently treating the contents as
    // a string.
    if (file?.endsWith('.json')) {
      throw new UsageError(
        `${from} ${abbreviate(name)}: ${file} is not valid JSON: ${error.message.replace(/\s+/g, ' ')}.`,
      )
    }
    return text
  }
}

/** Splits `name=value`. If the text has a different form, throws a `UsageError` that mentions `option`. */
export function splitAssignment(text: string, option: string): [name: string, value: string] {
  const match = /^\$?([A-Za-z_][A-Za-z0-9_]*)=(.*)$/s.exec(text)
  if (match?.[1] === undefined)
    throw new UsageError(`${option} takes name=value, not ${JSON.stringify(abbreviate(text))}.`)
  return [match[1], checkArgument(match[2] ?? '', `${option} ${match[1]}`)]
}
