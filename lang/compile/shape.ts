import type { ProgramNode } from '../ast.ts'
import { check, type Facts } from './check.ts'
import { compileBlock, type Perform } from './compile.ts'

/**
 * A compiled shape, which all programs of that shape share: the facts about it, and the closures that run it. Nothing
 * in it depends on the values of literals.
 */
export interface Shape {
  readonly facts: Facts
  readonly perform: Perform
}

/** Checks and compiles the tree of a shape. Throws a TokenError. */
export function shapeOfTree(tree: ProgramNode): Shape {
  const facts = check(tree)
  return { facts, perform: compileBlock(tree.body, facts) }
}
