import type { Declaration, DeclaredIndex, DeclaredKey, Expression } from '../../ast.ts'
import type { Value } from '../../value.ts'
import type { Source } from './source.ts'

/**
 * The part of a lint rule that looks at literal values. It runs for every new program text, even if the syntax tree is
 * cached, so it must be fast when there is nothing to report.
 */
export type Check = (source: Source) => void

/** The declaration of the program being checked, and the programs, keys and indexes in its module that it can call. */
export interface ModuleScope {
  readonly declaration: Declaration
  readonly programs: ReadonlyMap<string, Declaration>
  readonly keys: ReadonlyMap<string, DeclaredKey>
  readonly indexes: ReadonlyMap<string, DeclaredIndex>
}

/** The information about a program that is available to lint rules. */
export interface Context {
  /** The enclosing module, or undefined for a program outside a module. */
  readonly scope: ModuleScope | undefined
  /**
   * The expressions assigned to each variable. A null element stands for a value that does not come from a plain
   * assignment: a parameter, a loop variable, or an update such as `x.a = 1` or `x += 1`.
   */
  readonly variables: ReadonlyMap<string, readonly (Expression | null)[]>
  /** The variables that are indexed or iterated over. */
  readonly containers: ReadonlySet<string>
  /**
   * Registers a possible warning at token `at`. `describe` is called later, when the program's literal values are
   * known. It must return the warning message, or undefined if no warning is needed.
   */
  suspect(at: number, describe: (literals: readonly Value[], source: Source) => string | undefined): void
}

/**
 * Returns the name of the built-in function that the expression calls. Returns undefined if the expression is not a
 * call, or if it calls a program, key or index in the module.
 */
export function calledBuiltin(expression: Expression, scope: ModuleScope | undefined): string | undefined {
  if (expression.type !== 'call') return undefined
  const { name } = expression
  return scope?.programs.has(name) || scope?.keys.has(name) || scope?.indexes.has(name) ? undefined : name
}
