import { dirname, join, sep } from 'node:path'
import type { Rule } from '../../../lang/diagnostics/rules.ts'
import { LanguageError } from '../../../lang/errors.ts'
import type { Module } from '../../../lang/module/module.ts'
import { isModule } from '../../../lang/parse/header.ts'
import {
  comparePositions,
  excerptAt,
  filesIn,
  type Line,
  offsetAt,
  type Position,
  withoutPosition,
} from '../../../lang/source.ts'
import { escapeInvisible } from '../../../lang/tools/visible.ts'
import { DecreeError } from '../../errors.ts'
import { isDirectory, readSourceWith } from '../../program/module-files.ts'
import type { Streams } from '../shared-options.ts'
import { readText } from '../text-input.ts'
import { siblingsOf } from './siblings.ts'

/** An error, a warning or a note about a file. */
export interface Problem extends Position {
  readonly file: string
  readonly severity: 'error' | 'warning' | 'note'
  readonly message: string
  /** The name by which a comment can suppress the problem. Absent if the file does not compile. */
  readonly rule?: Rule
  /** The release that introduced a finding of the type checker. */
  readonly since?: string
  /** The source line, with a caret underneath marking the column. */
  readonly excerpt?: string
}

export interface CompiledFile {
  /** The compiled module. Present only if the file contains a module and no problem prevents its deployment. */
  readonly module?: Module & { readonly source: string }
  readonly problems: readonly Problem[]
}

/** Like `readModule`, but throws `UsageError` if a file cannot be read. */
export function readSource(path: string, encoding?: string): string {
  return readSourceWith(path, (file) => readText(file, encoding).text)
}

/** Warns if a command was given one file of a module that has several. */
export function partialModuleWarnings(file: string, text: string): readonly Problem[] {
  return siblingsOf(file, text)
    .slice(0, 1)
    .map(({ name }) => ({
      ...fileError(file, `${name} declares the same module; to include it, pass the directory ${dirname(file)}${sep}`),
      severity: 'warning',
    }))
}

/**
 * Compiles a module's file or directory, or a plain program. For a module, compiler notes are treated as errors.
 * See `moduleProblems` for `isStrict`. Throws `UsageError` if the file cannot be read.
 */
export async function compileFile(file: string, encoding?: string, isStrict = false): Promise<CompiledFile> {
  // Import the parser lazily, because it is slow to load and most commands do not need it.
  const { compile } = await import('../../../lang/index.ts')
  const { compileCached } = await import('../../admin/modules/compile-cache.ts')
  let text = ''
  try {
    text = readSource(file, encoding)
    if (!isModule(text)) return { problems: locate(file, text, 'note', compile(text).notes) }
    const module = compileCached(text)
    const problems = moduleProblems(file, text, module, isStrict)
    return module.notes.length + module.errors.length > 0
      ? { problems }
      : { module: { ...module, source: text }, problems }
  } catch (error) {
    if (!(error instanceof LanguageError || error instanceof DecreeError)) throw error
    return { problems: [...locate(file, text, 'error', [error]), ...partialModuleWarnings(file, text)] }
  }
}

/** Returns the errors and warnings of a compiled module, in source order. Growing reads are included only if `isStrict`. */
export function moduleProblems(file: string, text: string, module: Module, isStrict: boolean): readonly Problem[] {
  const { notes, errors } = module
  const findings = isStrict ? [...module.findings, ...module.growthWarnings] : module.findings
  return [
    ...locate(file, text, 'error', [...notes, ...errors]),
    ...locate(
      file,
      text,
      'warning',
      findings.filter(({ severity }) => severity === 'warning'),
    ),
  ].sort(comparePositions)
}

export function isError({ severity }: Problem): boolean {
  return severity === 'error'
}

/** An error about a file as a whole. */
export function fileError(file: string, message: string): Problem {
  return { file, line: 1, column: 1, severity: 'error', message }
}

/**
 * Prints problems as `file:line:column: …`, or as a JSON object if `json` is set. `fields` holds extra properties to
 * add to that object. Returns exit status 1 if any problem is an error, and 0 otherwise.
 */
export function reportProblems(
  problems: readonly Problem[],
  json: boolean | undefined,
  { stdout, stderr }: Pick<Streams, 'stdout' | 'stderr'>,
  fields: object = {},
): 0 | 1 {
  const hasErrors = problems.some(isError)
  if (json)
    stdout.write(`${escapeInvisible(JSON.stringify({ status: hasErrors ? 'error' : 'ok', problems, ...fields }))}\n`)
  else for (const problem of problems) stderr.write(`${escapeInvisible(formatProblem(problem))}\n`)
  return hasErrors ? 1 : 0
}

function formatProblem({ file, line, column, severity, message, rule, excerpt }: Problem): string {
  return `${file}:${line}:${column}: ${severity}: ${message}${rule === undefined ? '' : ` [${rule}]`}${excerpt === undefined ? '' : `\n${excerpt}`}`
}

/** Converts the compiler's messages about `text` to problems. */
export function locate(
  file: string,
  text: string,
  severity: Problem['severity'],
  found: readonly (Partial<Pick<DecreeError, 'position'>> & Pick<Problem, 'message' | 'rule' | 'since'>)[],
): readonly Problem[] {
  const lines = new Map(filesIn(text).map(({ name, start, end }) => [name, text.slice(start, end).split(/\r\n|\r|\n/)]))
  return found.map(({ message, position, rule, since }) => {
    if (position === undefined) return fileError(file, message)
    // `Problem` has separate fields for the position and the source excerpt, so strip both from the end of the message.
    const [sentence = message] = withoutPosition(message).split('\n')
    const line = lines.get(position.file)?.[position.line - 1]
    const excerpt = line !== undefined && {
      excerpt: excerptAt(line, offsetAt(line, { line: 1, column: position.column }) ?? 0),
    }
    const place = { file: pathOf(file, position), line: position.line, column: position.column }
    return { ...place, severity, message: sentence, ...(rule && { rule }), ...(since && { since }), ...excerpt }
  })
}

/** Returns the path of the file that contains a line. `path` is the module's file or directory. */
export function pathOf(path: string, { file }: Line): string {
  return file !== undefined && isDirectory(path) ? join(path, file) : (file ?? path)
}
