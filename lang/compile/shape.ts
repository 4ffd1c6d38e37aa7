import type { Tree } from '../ast.ts'
import { EntryPoint } from '../module/entry.ts'
import type { Frame } from '../runtime/frame.ts'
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
}

/** Checks and compiles a syntax tree. Throws a TokenError if a static check fails. */
export function shapeOfTree(tree: Tree): Shape {
  if (tree.type === 'module') {
    const entry = new EntryPoint(tree)
    return { facts: entry.facts, perform: entry.perform, entry }
  }
  const facts = check(tree)
  return { facts, perform: compileBlock(tree.body, facts) }
}
