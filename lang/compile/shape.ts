import type { Tree } from '../ast.ts'
import { EntryPoint } from '../module/entry.ts'
import type { Frame } from '../runtime/frame.ts'
import { check, type Facts } from './check.ts'
import { compileBlock } from './compile.ts'

/**
 * A compiled shape, which all programs of that shape share: the facts about it, and the closures that run it. Nothing
 * in it depends on the values of literals.
 */
export interface Shape {
  readonly facts: Facts
  readonly perform: (frame: Frame) => void
  /** Absent for bare statements. */
  readonly entry?: EntryPoint
}

/** Checks and compiles the tree of a shape. Throws a TokenError. */
export function shapeOfTree(tree: Tree): Shape {
  if (tree.type === 'module') {
    const entry = new EntryPoint(tree)
    return { facts: entry.facts, perform: entry.perform, entry }
  }
  const facts = check(tree)
  return { facts, perform: compileBlock(tree.body, facts) }
}
