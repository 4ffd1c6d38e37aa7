import type { Value } from '../../lang/index.ts'
import type { Entry } from './case.ts'
import { expand, parseValue, readValue } from './notation.ts'

/** An incorrect program that a user might write. */
export interface Mistake {
  /** The line of the file on which this example starts, counting from 1. */
  readonly line: number
  readonly before: ReadonlyMap<string, Entry>
  readonly parameters: ReadonlyMap<string, Value>
  readonly program: string
}

/**
 * Parses a file of incorrect programs, with one program per paragraph. The syntax is the same as for conformance test
 * cases:
 * - `before` lines define the initial entries, and `given` lines define the parameters.
 * - The program follows, indented by four spaces.
 * - Lines that begin with `| ` contain the recorded output.
 * - All other lines are commentary.
 */
export function parseMistakes(text: string): readonly Mistake[] {
  const mistakes: Mistake[] = []
  mapParagraphs(text, (_, mistake) => {
    if (mistake !== null) mistakes.push(mistake)
    return []
  })
  return mistakes
}

/**
 * Regenerates the recorded output in a file of incorrect programs, and returns the new file contents. `tell` produces
 * the output for one program.
 */
export function record(text: string, tell: (mistake: Mistake) => string): string {
  return mapParagraphs(text, (lines, mistake) => {
    if (mistake === null) return lines
    const said = tell(mistake).split('\n')
    return [...lines.filter((line) => !line.startsWith('|')), ...said.map((line) => `| ${line}`.trimEnd())]
  })
}

function mapParagraphs(
  text: string,
  act: (lines: readonly string[], mistake: Mistake | null) => readonly string[],
): string {
  let line = 1
  const kept: string[] = []
  for (const paragraph of text.split('\n\n')) {
    const lines = paragraph.split('\n').filter((each) => each !== '')
    kept.push(act(lines, mistakeOf(lines, line)).join('\n'))
    line += paragraph.split('\n').length + 1
  }
  return `${kept.join('\n\n')}\n`
}

function mistakeOf(lines: readonly string[], line: number): Mistake | null {
  const program = lines.filter((each) => each.startsWith('    ')).map((each) => expand(each.slice(4)))
  if (program.length === 0) return null
  const before = new Map<string, Entry>()
  const parameters = new Map<string, Value>()
  for (const each of lines) {
    const [, keyword, rest = ''] = /^(before|given) (.*)$/.exec(each) ?? []
    if (keyword === 'before') {
      const [key, value] = readValue(expand(rest))
      before.set(String(key), { value: parseValue(value.slice(3)), version: 0, revision: 1 })
    } else if (keyword === 'given') {
      const [, name = '', value = ''] = /^\$(\w+) = (.*)$/.exec(expand(rest)) ?? []
      parameters.set(name, parseValue(value))
    } else if (!/^( {4}|\|)/.test(each))
      throw new Error(`test/conformance/messages.txt:${line}: unrecognized line: ${each}`)
  }
  return { line, before, parameters, program: program.join('\n') }
}
