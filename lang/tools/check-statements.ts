import { withSourcePositions } from '../diagnostics/blame.ts'
import type { Note } from '../diagnostics/notes.ts'
import { RULES, type Rule } from '../diagnostics/rules.ts'
import { LanguageError } from '../errors.ts'
import { parseIncrementally } from '../parse/incremental.ts'
import { treeOf } from '../parse/parse.ts'
import { scan } from '../parse/scan.ts'
import { type Explanation, explain } from './explain.ts'
import { prepareProgram, type SelectedModule } from './selected-module.ts'

/** The type checker's errors that cannot cause a wrong write. */
const HARMLESS: readonly Rule[] = ['unused-variable', 'always-null', 'leaked-field']

/** The earliest rules are the lints, which are only notes without a module too. */
function preventsWrites(rule: Rule): boolean {
  return RULES[rule].severity === 'error' && RULES[rule].since !== '0.2.0' && !HARMLESS.includes(rule)
}

/**
 * Explains statements as they would run with the selected module. `isError` marks the notes that prevent the run.
 * Positions refer to the typed text. Throws a LanguageError if the statements do not compile.
 */
export function explainStatements(typed: string, selected?: SelectedModule): Explanation {
  const { text, verbatim, parameterPrefix, locate } = prepareProgram(typed, selected)
  if (selected === undefined || verbatim === undefined) return explain(typed)
  try {
    // Renaming the parameters would make mistakes such as `order.$field` valid.
    withSourcePositions(verbatim, true, () => treeOf(parseIncrementally(scan(verbatim).shape)))
    const { module, notes, parameters, ...rest } = explain(text)
    // A key that is written out has no type. The checker reports that only if it sees the key's declaration.
    const keys = selected.declarations.flatMap(({ kind, name }) => (kind === 'key' ? name : []))
    const found = rest.canWrite ? explain(prepareProgram(typed, selected, keys).text).notes : notes
    return {
      ...rest,
      parameters: parameters.map((each) => ({ ...each, name: each.name.slice(parameterPrefix.length) })),
      notes: found.flatMap(({ rule, ...note }) => {
        // Of the findings outside the typed text, only this one concerns the statements.
        const { message, position = rule === 'too-complex' ? { line: 1, column: 1 } : undefined } = locate(note)
        return position && rule ? { message, position, rule, isError: rest.canWrite && preventsWrites(rule) } : []
      }),
    }
  } catch (error) {
    if (!(error instanceof LanguageError)) throw error
    const { message, position } = locate(error)
    throw new LanguageError(error.code, message, { limit: error.limit, ...(position && { position }) })
  }
}

/** Returns the notes of `explainStatements`. If `rejection` is present, the statements must not run. */
export function checkStatements(
  typed: string,
  selected?: SelectedModule,
): { notes: readonly Note[]; rejection?: string } {
  const found = explainStatements(typed, selected).notes
  const notes = found.map(({ message, position }) => ({ message, position }))
  const rules = [...new Set(found.flatMap(({ isError, rule }) => (isError ? rule : [])))].join(', ')
  if (rules === '') return { notes }
  const advice = `to run it anyway, end each such line with // decree-ignore(${rules})`
  return { notes, rejection: `the program was not run, because it writes and contains probable mistakes; ${advice}` }
}
