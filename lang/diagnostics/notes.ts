import { TokenError } from '../errors.ts'
import { scan } from '../parse/scan.ts'
import type { Position } from '../source.ts'
import type { Value } from '../value.ts'
import { languageError } from './blame.ts'
import type { Check } from './lint/rule.ts'
import { Source } from './lint/source.ts'
import type { Rule } from './rules.ts'
import { Suppressions } from './suppressions.ts'

/** A warning about valid code that is probably a mistake. It does not change what the program does. */
export interface Note {
  /** The warning text: a single sentence that ends with the line and column. */
  readonly message: string
  readonly position: Position
  /** Absent from a note that is produced at run time. */
  readonly rule?: Rule
  /** Set if an index did not apply to a write. */
  readonly isIndexGap?: boolean | undefined
}

/** Runs the lint checks on a program text. Returns the first `NOTES_MAX` notes, in source order. */
export function notesOf(text: string, checks: readonly Check[], literals: readonly Value[]): readonly Note[] {
  const source = new Source(text, literals)
  for (const check of checks) check(source)
  floorDivision(source)
  if (source.findings.length === 0) return NO_NOTES
  const suppressions = new Suppressions(text)
  const first = suppressions
    .filter(source.findings)
    .toSorted((a, b) => a.at - b.at)
    .slice(0, NOTES_MAX)
  return first.flatMap(({ at, rule, sentence }) => {
    const { message, position } = languageError(new TokenError('syntax_error', sentence, at), text, false)
    return position === undefined ? [] : [{ message, position, rule }]
  })
}

/**
 * Warns about Python-style floor division, such as `n // 2`. In Decree, `//` starts a comment.
 *
 * This check cannot be cached with the compiled program, because programs that differ only in their comments share a
 * cache entry.
 */
function floorDivision(source: Source): void {
  const { text } = source
  if (!text.includes('//') || !FLOOR_DIVISION.test(text)) return
  let at = -1
  scan(text, {
    token: () => at++,
    comment(start, end) {
      if (FLOOR_DIVISION.test(text.slice(start - 2, end)))
        source.report(at, '// begins a comment; write / to divide', 'operator-misuse')
    },
  })
}

const FLOOR_DIVISION = /[\w)\]] ?\/\/ ?\d+;?[ \t]*$/m

const NO_NOTES: readonly Note[] = []

/** The maximum number of notes per program. In a longer list, individual notes would be overlooked. */
const NOTES_MAX = 10
