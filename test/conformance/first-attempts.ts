import type { Case } from './case.ts'
import { parseCases } from './parse-cases.ts'

/** A new user's incorrect attempts at one task, together with the correct program. */
export interface Lesson {
  /** The correct program and its expected effects. */
  readonly learned: Case
  /** The incorrect programs that the user tried first. */
  readonly attempts: readonly string[]
}

/** Reads first-attempts.txt. README.md explains its format. */
export function parseLessons(text: string, file: string): readonly Lesson[] {
  const attempts = text
    .split(/^# /m)
    .slice(1)
    .map((part) => Array.from(part.matchAll(ATTEMPT), ([, program = '']) => program.trimEnd().replace(/^ {4}/gm, '')))
  return parseCases(text.replace(ATTEMPT, ''), file).map((learned, index) => {
    const line = text.slice(0, text.indexOf(`# ${learned.title}`)).split('\n').length
    return { learned: { ...learned, place: `${file}:${line}` }, attempts: attempts[index] ?? [] }
  })
}

/**
 * Regenerates the expected output in `text`, the content of first-attempts.txt. Calls `outputOf` to get the current
 * output of each incorrect program, and returns the updated text.
 */
export function recordLessons(text: string, outputOf: (attempt: string, learned: Case) => string): string {
  const outputs = parseLessons(text, '').flatMap(({ attempts, learned }) =>
    attempts.map((each) => outputOf(each, learned)),
  )
  return text.replace(ATTEMPT, (_, program: string) => {
    const lines = (outputs.shift() ?? '').split('\n')
    return program + lines.map((line) => `${`| ${line}`.trimEnd()}\n`).join('')
  })
}

/** Matches a program and its recorded output. */
const ATTEMPT = /((?:^ {4}.*\n)+)(?:^\|.*\n)+/gm
