import { compile, compileModule, LanguageError } from '../../../lang/index.ts'
import { isModule } from '../../../lang/parse/header.ts'
import { offsetAt } from '../../../lang/source.ts'
import type { Lexeme } from '../../../lang/tools/lexemes.ts'
import { locate, moduleProblems, type Problem } from '../modules/check-file.ts'
import { blank, isDot, type Section, type Source, scanError } from './source.ts'

export type Underline = Lexeme & Pick<Problem, 'severity' | 'message' | 'rule'>

/** Each invalid declaration costs another compilation. */
const ATTEMPTS_MAX = 5
const PROBLEMS_MAX = 200

/**
 * Finds the problems that `check` reports. The compiler stops at the first invalid declaration, so we remove that
 * declaration and everything that uses it, and check the rest.
 */
export function diagnose(source: Source, omitted: readonly Section[] = []): readonly Underline[] {
  const found: Underline[] = []
  let text = blank(source.text, ...omitted)
  const report = (problems: readonly Problem[]) => {
    for (const { severity, message, rule, file, ...position } of problems.slice(0, PROBLEMS_MAX - found.length)) {
      const start = offsetAt(text, { ...position, file: file || undefined }) ?? 0
      // A mistake in a field is reported at the dot, which is too small to underline alone.
      const end = source.sectionAt(start)?.tokens.find((token) => token.end > start && !isDot(token))?.end ?? start
      if (!found.some((each) => each.start === start && each.message === message))
        found.push({ start, end, severity, message, ...(rule && { rule }) })
    }
  }
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    try {
      if (!isModule(text)) report(locate('', text, 'note', compile(text).notes))
      else report(moduleProblems('', text, compileModule(upToScanError(source, text), undefined, true), true))
      break
    } catch (error) {
      if (!(error instanceof LanguageError)) throw error
      report(locate('', text, 'error', [error]))
      const invalid = source.sectionAt(found.at(-1)?.start ?? 0)
      if (invalid === undefined || invalid === source.sections[0] || !isModule(text)) break
      const rest = blank(
        text,
        ...source.reachable(invalid, (used, user) => user.kind !== 'other' && user.mentions.has(used.name?.text)),
      )
      if (rest === text) break
      text = rest
    }
  }
  return found.sort((a, b) => a.start - b.start)
}

/** Like `diagnose`, but omits the programs outside the range, unless the code in the range needs them. */
export function diagnoseRange(source: Source, { start, end }: Lexeme): readonly Underline[] {
  const programs = source.sections.filter(({ kind }) => kind === 'program')
  const needed = new Set(source.sections.filter((section) => section.end > start && section.start < end))
  for (const { mentions } of needed) for (const each of programs) if (mentions.has(each.name?.text)) needed.add(each)
  return diagnose(
    source,
    programs.filter((program) => !needed.has(program)),
  )
}

/** Drops the text after a declaration with an unclosed string, so that the error is reported in that declaration. */
function upToScanError({ isScannable, sections }: Source, text: string): string {
  if (isScannable) return text
  return text.slice(0, sections.find(({ start, end }) => scanError(`module m;${text.slice(start, end)}`))?.end)
}
