import type { Declaration, DeclaredIndex, DeclaredKey, Expression } from '../ast.ts'
import type { Frame } from '../runtime/frame.ts'
import type { Value } from '../value.ts'
import type { Facts } from './check.ts'

/** Evaluates a compiled expression in a frame. Run-time errors are thrown as TokenErrors. */
export type Evaluate = (frame: Frame) => Value

/** Like `Evaluate`, for an expression of a fixed type. */
export type EvaluateBool = (frame: Frame) => boolean
export type EvaluateKey = (frame: Frame) => string

/** Compiles a subexpression. */
export type Compile = (part: Expression) => Evaluate

/** The compiled form of a program declared in a module. */
export interface Routine {
  readonly declaration: Declaration
  /** The total number of the program's parameters and variables. */
  readonly slots: number
  /**
   * Runs the program and returns its result. The arguments must have the declared types. The program stores its
   * variables in `args`, so the array is modified.
   */
  run(frame: Frame, args: Value[]): Value
}

/** Information about the program being compiled. `declaration` and `routines` are set only for programs in a module. */
export interface Scope extends Facts {
  readonly declaration?: Declaration
  /** The module's compiled programs, by name. Includes at least every program that the current program calls. */
  readonly routines?: ReadonlyMap<string, Routine>
  /** The module's declared keys and indexes, by name. */
  readonly keys?: ReadonlyMap<string, DeclaredKey>
  readonly indexes?: ReadonlyMap<string, DeclaredIndex>
}
