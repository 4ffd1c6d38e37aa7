import type { CheckerName } from '../check/verdict.ts'

/** The names of the checks that can fail in a simulation run. */
export type Checker =
  | CheckerName
  | 'invariants'
  | 'final state'
  | 'assertion'
  | 'client'
  | 'liveness'
  | 'comparison'
  | 'watches'
  | 'live queries'
  | 'history'
  | 'access'
  | 'modules'
  | 'indexes'
  | 'damage'

/** A safety or liveness violation. */
export class Failure extends Error {
  readonly checker: Checker

  constructor(checker: Checker, message: string) {
    super(message)
    this.checker = checker
  }
}
