import { LanguageError } from '../../lang/errors.ts'
import type { Explanation } from '../../lang/tools/explain.ts'
import { invalid } from '../arguments.ts'
import { DecreeError } from '../errors.ts'
import type { Program } from './program.ts'

export type { Explanation, Measure } from '../../lang/tools/explain.ts'
export type { CostEstimate, CostReason } from '../../lang/tools/explain-cost.ts'
export type { KeySet, KeySets } from '../../lang/tools/explain-keys.ts'

// The parser is imported on first use, because loading it takes several hundred milliseconds. Running a program does
// not need the parser, since the server does the compiling.

/**
 * Analyses a program without running it. Reports the keys it reads and writes, its parameters, whether it can write,
 * and its cost. The analysis is local, so a server running a different version may disagree about whether the program
 * is valid. Rejects with `DecreeError` if the program does not compile.
 */
export async function explain(program: string | Program): Promise<Explanation> {
  const text = textOf(program)
  const language = await import('../../lang/tools/explain.ts')
  return convertLanguageErrors(() => language.explain(text))
}

/**
 * Formats a program, preserving its comments and meaning. Rejects with `DecreeError` if the text is not a valid
 * program, or if the formatted text would exceed the program size limit.
 */
export async function format(program: string): Promise<string> {
  const text = textOf(program)
  const language = await import('../../lang/tools/format.ts')
  return convertLanguageErrors(() => language.format(text))
}

function textOf(program: string | Program): string {
  const text: unknown = typeof program === 'string' ? program : program?.text
  if (typeof text === 'string') return text
  throw invalid('a program must be text or a template')
}

/** Calls `act`, and converts a `LanguageError` to a `DecreeError`. */
export function convertLanguageErrors<T>(act: () => T): T {
  try {
    return act()
  } catch (error) {
    if (!(error instanceof LanguageError)) throw error
    throw new DecreeError(error.code, error.message, { position: error.position, subject: error.subject, cause: error })
  }
}
