import { describeError, describeNotes, describeResponse } from '../../client/cli/output.ts'
import { parseParameters } from '../../client/cli/parameters.ts'
import { DecreeError } from '../../client/errors.ts'
import { formatValue } from '../../client/json/value.ts'
import { notesIn } from '../../client/program/notes.ts'
import { encodeProgram, mayWrite, type Parameters } from '../../client/program/program.ts'
import type { Session } from '../../client/session/session.ts'
import { type Block, cellsOf } from './blocks.ts'

/** A program from a table row, and its expected result. */
export interface Example {
  readonly line: number
  readonly text: string
  readonly expected: string
}

/** The result of running a program. */
export interface Outcome {
  readonly status: 'committed' | 'aborted' | 'failed'
  /** The lines that the REPL would print. The `result` line is omitted if the result is empty. */
  readonly lines: readonly string[]
  /** A summary of the outcome: the returned value (prefixed with `aborted: ` after an abort), or the error code. */
  readonly brief: string
}

const PARAMETER_LINE = /^\/\/ (\$\w+ = .*)$/

/**
 * Parses the parameters in a program's leading comments: `// $from = "ann", $amount = 5`. Values are JSON, as for the
 * client's `--param`.
 */
export function parametersOf(text: string): Parameters {
  const lines = text.split('\n')
  const end = lines.findIndex((line) => !PARAMETER_LINE.test(line))
  const given = lines.slice(0, end < 0 ? undefined : end).flatMap((line) => {
    const pairs = PARAMETER_LINE.exec(line)?.[1] ?? ''
    return pairs.split(/, (?=\$\w+ = )/)
  })
  return parseParameters({ param: given.map((pair) => pair.replace(' = ', '=')) })
}

export async function runExample(session: Session, text: string, timeoutMs = 30_000): Promise<Outcome> {
  try {
    const program = encodeProgram(text, parametersOf(text))
    const answer = await session.execute(program, mayWrite(text), { timeoutMs })
    const notes = describeNotes(notesIn(answer.value), text).flatMap((note) => note.split('\n'))
    const lines = [...describeResponse(answer).filter((line) => line !== 'result: {}'), ...notes]
    const value = formatValue(answer.value.value, 'spaced')
    const isCommitted = answer.$case === 'committed'
    return { status: answer.$case, lines, brief: isCommitted ? value : `aborted: ${value}` }
  } catch (thrown) {
    const error = DecreeError.from(thrown)
    return { status: 'failed', lines: describeError(error, text).split('\n'), brief: error.code }
  }
}

/** Whether `actual` matches the output in the manual (`shown`), where `…` stands for any non-empty text. */
export function isAsShown(shown: string, actual: string): boolean {
  const parts = shown.split('…').map((part) => part.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'))
  return new RegExp(`^${parts.join('.+')}$`, 's').test(actual)
}

/** Matches the header of a table of examples: a column of code followed by a column of results. */
const EXAMPLE_TABLE_HEADER = /^\| .*\b(expression|Decree) \| returns \|/

/** Whether the block is a table of examples. */
export function isExampleTable({ language, text }: Block): boolean {
  return language === 'table' && EXAMPLE_TABLE_HEADER.test(text)
}

/**
 * Extracts the examples from a table. A column titled `expression` contains expressions, and a column titled `Decree`
 * contains whole programs. Rows with prose in place of a program are skipped. An empty cell in the `returns`
 * column means null.
 */
export function examplesOf({ text, line }: Block): readonly Example[] {
  const [head = '', , ...rows] = text.split('\n')
  const resultColumn = cellsOf(head).indexOf('returns')
  const isExpression = cellsOf(head)[resultColumn - 1] === 'expression'
  return rows.flatMap((row, index) => {
    const cells = cellsOf(row)
    const code = codeOf(cells[resultColumn - 1] ?? '')
    if (code === null && isExpression) throw new Error(`line ${line + 2 + index}: the row has no expression: ${row}`)
    if (code === null) return []
    const example = isExpression ? `return ${code};` : code
    return [{ line: line + 2 + index, text: example, expected: codeOf(cells[resultColumn] ?? '') ?? 'null' }]
  })
}

/**
 * Extracts the code from a table cell, removing the backticks and converting `<br>` to line breaks. Returns null if the
 * cell contains anything other than code.
 */
function codeOf(cell: string): string | null {
  const parts = cell.split('<br>').map((part) => /^(`+)(.*)\1$/s.exec(part.trim())?.[2])
  return parts.some((part) => part === undefined || part.includes('`')) ? null : parts.join('\n').replaceAll('\\|', '|')
}
