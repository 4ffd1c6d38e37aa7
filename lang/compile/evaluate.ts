import type { Expression } from '../ast.ts'
import type { Frame } from '../runtime/frame.ts'
import type { Value } from '../value.ts'

/** Evaluates an expression in a frame. Throws a TokenError. */
export type Evaluate = (frame: Frame) => Value

/** Like `Evaluate`, for an expression of a fixed type. */
export type EvaluateBool = (frame: Frame) => boolean
export type EvaluateKey = (frame: Frame) => string

/** Compiles a part of an expression. */
export type Compile = (part: Expression) => Evaluate
