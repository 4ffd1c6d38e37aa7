import type { ModuleNode, Tree } from '../ast.ts'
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
  /** Whether a module's declarations contain a string literal. Other texts then cannot share the code. */
  readonly dependsOnLiterals?: boolean
}

/** Returns the code for a text with these literals. Throws a TokenError if the text is an invalid module. */
export type ShapeFactory = (literals: readonly Value[]) => Shape

/**
 * Checks and compiles a plain program immediately, and throws a TokenError if it is invalid. A module is checked and
 * compiled when the factory is called, because the checks and their messages need the strings in its declarations.
 */
export function shapeFactoryOf(tree: Tree): ShapeFactory {
  if (tree.type === 'module') return moduleFactory(tree)
  const facts = check(tree)
  const shape = { facts, perform: compileBlock(tree.body, facts) }
  return () => shape
}

function moduleFactory(tree: ModuleNode): ShapeFactory {
  let shared: Shape | undefined
  return (literals) => {
    if (shared !== undefined) return shared
    const module = new ResolvedModule(tree, literals)
    const entry = new EntryPoint(module)
    const shape = { facts: entry.facts, perform: entry.perform, entry, dependsOnLiterals: module.hasLiterals }
    if (!shape.dependsOnLiterals) shared = shape
    return shape
  }
}
