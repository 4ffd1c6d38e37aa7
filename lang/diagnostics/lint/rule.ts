import type { Declaration, Expression } from '../../ast.ts'
import type { Value } from '../../value.ts'
import type { Source } from './source.ts'

/**
 * Reports likely mistakes in one program text. Lint rules see only the syntax tree, which is shared by texts that
 * differ only in literals, so they defer anything that depends on literal values to a `Check`. Checks run for every new
 * text and must be fast when there is nothing to report.
 */
export type Check = (source: Source) => void

/** A program of a module, and the programs that it can call. */
export interface ModuleScope {
  readonly declaration: Declaration
  readonly programs: ReadonlyMap<string, Declaration>
}

/** What a rule knows about the program. */
export interface Context {
  /** The enclosing module, or undefined for a program outside a module. */
  readonly scope: ModuleScope | undefined
  /** The values assigned to each variable. Null stands for an argument, an element in a loop, or a partial change. */
  readonly variables: ReadonlyMap<string, readonly (Expression | null)[]>
  /** The variables that are indexed or iterated over. */
  readonly containers: ReadonlySet<string>
  /** Adds a check for the token `at`. `describe` returns the note, or undefined if the text is fine. */
  suspect(at: number, describe: (literals: readonly Value[], source: Source) => string | undefined): void
}

/** The name of the built-in function that the expression calls, unless a program of the module shadows it. */
export function calledBuiltin(expression: Expression, scope: ModuleScope | undefined): string | undefined {
  return expression.type === 'call' && !scope?.programs.has(expression.name) ? expression.name : undefined
}
