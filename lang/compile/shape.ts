import type { Tree } from '../ast.ts'
import { EntryPoint } from '../module/entry.ts'
import { ResolvedModule } from '../module/resolve.ts'
import type { Frame } from '../runtime/frame.ts'
import type { Value } from '../value.ts'
import { check, type Facts } from './check.ts'
import { compileBlock } from './compile.ts'

/**
 * The static analysis results and compiled code shared by all programs with the same shape, that is, programs that
 * differ only in their literal values.
 */
export interface Shape {
  readonly facts: Facts
  readonly perform: (frame: Frame) => void
  /** The module's entry point. Absent if the source text is not a module. */
  readonly entry?: EntryPoint
  /** Present if a type contains a string literal. Only the shape that this function returns may then be run. */
  readonly withLiterals?: (literals: readonly Value[]) => Shape
}

/** Checks and compiles a syntax tree. Throws a TokenError if a static check fails. */
export function shapeOfTree(tree: Tree): Shape {
  if (tree.type === 'module') {
    const module = new ResolvedModule(tree)
    const withLiterals = (literals: readonly Value[]) => shapeOfModule(new ResolvedModule(tree, literals))
    return { ...shapeOfModule(module), ...(module.hasLiterals && { withLiterals }) }
  }
  const facts = check(tree)
  return { facts, perform: compileBlock(tree.body, facts) }
}

function shapeOfModule(module: ResolvedModule): Shape {
  const entry = new EntryPoint(module)
  return { facts: entry.facts, perform: entry.perform, entry }
}
