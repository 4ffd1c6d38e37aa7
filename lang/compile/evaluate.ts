import type { Declaration, Expression } from '../ast.ts'
import type { Frame } from '../runtime/frame.ts'
import type { Value } from '../value.ts'
import type { Facts } from './check.ts'

/** Evaluates an expression in a frame. Throws a TokenError. */
export type Evaluate = (frame: Frame) => Value

/** Like `Evaluate`, for an expression of a fixed type. */
export type EvaluateBool = (frame: Frame) => boolean
export type EvaluateKey = (frame: Frame) => string

/** Compiles a part of an expression. */
export type Compile = (part: Expression) => Evaluate

/** A compiled program of a module. */
export interface Routine {
  readonly declaration: Declaration
  /** The total number of the program's parameters and variables. */
  readonly slots: number
  /**
   * Runs the program and returns its result. The arguments must have the declared types. The `args` array is reused to
   * store the program's variables.
   */
  run(frame: Frame, args: Value[]): Value
}

/** What the compiler knows about the program that it is compiling. Bare statements have neither of the optional fields. */
export interface Scope extends Facts {
  readonly declaration?: Declaration
  /** Contains every program that this one calls. */
  readonly routines?: ReadonlyMap<string, Routine>
}
