import { join } from 'node:path'
import { escapeInvisible } from '../../lang/tools/visible.ts'
import type { DecodedText } from '../../proto/util/decode-text.ts'
import { systemReason } from '../admin/words.ts'
import { DecreeError } from '../errors.ts'
import { describeExplanation } from '../program/explain-text.ts'
import { isDirectory, requireSourceNames } from '../program/module-files.ts'
import { explain, format } from '../program/tools.ts'
import { describeError, reportCommandFailure } from './output.ts'
import { replaceFiles } from './replace-files.ts'
import type { SharedOptions, Streams } from './shared-options.ts'
import { readInput, readText } from './text-input.ts'
import { UsageError } from './usage.ts'

export interface FormatCommandOptions extends SharedOptions {
  readonly check?: boolean
  readonly write?: boolean
}

type Output = Pick<Streams, 'stdout' | 'stderr'>

/** A program to format. `name` is its file, or null for standard input and `-e`. */
interface NamedProgram extends DecodedText {
  readonly name: string | null
}

type FormatResult = (NamedProgram & { readonly formatted: string }) | (NamedProgram & { readonly error: DecreeError })

/**
 * Analyses a program without running it, and prints the report. Returns exit status 0 if the program compiles, and 1
 * otherwise.
 */
export async function explainCommand(text: string, json: boolean, output: Output): Promise<0 | 1> {
  try {
    const explanation = await explain(text)
    output.stdout.write(
      `${json ? escapeInvisible(JSON.stringify({ status: 'explained', ...explanation })) : describeExplanation(explanation)}\n`,
    )
    return 0
  } catch (error) {
    return reportCommandFailure(error, json, output, text)
  }
}

/**
 * Formats programs and prints the result. `--write` updates the files in place instead, and `--check` only lists the
 * unformatted files. Returns exit status 1 if a program is invalid or if `--check` finds an unformatted file. Throws
 * `UsageError` if the arguments conflict, or if a file cannot be read or written.
 */
export async function formatCommand(
  paths: readonly string[],
  given: FormatCommandOptions,
  { stdin, stdout, stderr }: Streams,
): Promise<0 | 1> {
  const { check, write, json, encoding, execute } = given
  const files = paths.flatMap((path) =>
    isDirectory(path) ? requireSourceNames(path).map((name) => join(path, name)) : path,
  )
  if (check && write) throw new UsageError('--check and --write cannot be used together.')
  if (write && files.length === 0) throw new UsageError('--write needs files.')
  if (execute !== undefined && files.length > 0) throw new UsageError('-e and files cannot be used together.')
  if (files.length > 1 && !check && !write) throw new UsageError('several files need --check or --write.')
  const programs: readonly NamedProgram[] =
    files.length > 0
      ? files.map((name) => ({ name, ...readText(name, encoding) }))
      : [{ name: null, text: execute ?? (await readInput(stdin, encoding)), encode: null }]
  const unwritable = write ? programs.find(({ encode }) => encode === null) : undefined
  if (unwritable !== undefined) {
    throw new UsageError(`${unwritable.name} is in ${encoding}, which --write cannot write; convert it to UTF-8 first.`)
  }
  const results = await Promise.all(programs.map(formatted))
  for (const result of results) if (write && isChanged(result)) writeProgram(result)
  if (json) stdout.write(`${formattedJson(results, given)}\n`)
  else for (const result of results) printFormatResult(result, given, { stdout, stderr })
  return results.some((result) => 'error' in result || (check && isChanged(result))) ? 1 : 0
}

function writeProgram({ name, formatted, encode }: Extract<FormatResult, { formatted: string }>): void {
  if (name === null || encode === null) return
  try {
    // Replace the file atomically, so that a full disk cannot destroy the original.
    replaceFiles([{ path: name, content: encode(formatted) }])
  } catch (error) {
    throw new UsageError(`${name} cannot be written: ${systemReason(error)}`)
  }
}

async function formatted(program: NamedProgram): Promise<FormatResult> {
  try {
    return { ...program, formatted: await formatKeepingCrlf(program.text) }
  } catch (error) {
    return { ...program, error: DecreeError.from(error) }
  }
}

/** Keeps CRLF if every line ends with it. With mixed line endings, converting could change a multi-line string. */
async function formatKeepingCrlf(text: string): Promise<string> {
  if (!text.includes('\r\n') || /(?<!\r)\n/.test(text)) return format(text)
  return (await format(text.replaceAll('\r\n', '\n'))).replaceAll('\n', '\r\n')
}

function isChanged(result: FormatResult): result is Extract<FormatResult, { formatted: string }> {
  return 'formatted' in result && result.formatted !== result.text
}

function printFormatResult(
  result: FormatResult,
  { check, write }: FormatCommandOptions,
  { stdout, stderr }: Output,
): void {
  const name = result.name ?? 'the program'
  if ('error' in result) {
    stderr.write(`${result.name === null ? '' : `${name}: `}${describeError(result.error, result.text)}\n`)
  } else if (!check && !write) stdout.write(result.formatted)
  else if (isChanged(result)) stdout.write(`${name} ${check ? 'is not formatted' : 'was formatted'}\n`)
}

function formattedJson(results: readonly FormatResult[], { check, write }: FormatCommandOptions): string {
  const programs = results.map((result) => {
    const file = result.name === null ? {} : { file: result.name }
    if ('error' in result) {
      const { code, message } = result.error
      return { ...file, code, message }
    }
    return { ...file, changed: isChanged(result), ...(check || write ? {} : { text: result.formatted }) }
  })
  const failed = results.some((result) => 'error' in result)
  return JSON.stringify({ status: failed ? 'error' : 'formatted', programs })
}
