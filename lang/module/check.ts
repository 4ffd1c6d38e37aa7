import type { Declaration } from '../ast.ts'
import { check, type Facts } from '../compile/check.ts'
import { exceeded, TokenError } from '../errors.ts'
import { limits } from '../limits.ts'
import { checkDistinct, checkName, type ResolvedModule } from './resolve.ts'

/** A program that is declared in a module and has passed all static checks. */
export interface CheckedProgram {
  readonly declaration: Declaration
  /** The analysis of the program's own statements, excluding its callees. */
  readonly facts: Facts
  /** The program's direct callees, by name. */
  readonly callees: ReadonlyMap<string, CheckedProgram>
  /** All of the module's declared keys and indexes, by name. */
  readonly keys: ResolvedModule['keys']
  readonly indexes: ResolvedModule['indexes']
  readonly tags: ReadonlySet<string>
  /** The length of the longest call chain that starts at this program. A program without callees has depth 1. */
  readonly depth: number
  /** A bound on stack usage: the depth of this program's syntax tree, plus the largest `nesting` of its callees. */
  readonly nesting: number
}

/**
 * Checks a module's programs and the calls between them. Returns the programs in source order. Throws a TokenError if
 * the module is invalid.
 */
export function checkModule(module: ResolvedModule): readonly CheckedProgram[] {
  checkName(module)
  checkDistinct(module.programs, 'program')
  const programs = new Map(module.programs.map((declaration) => [declaration.name, declaration]))
  const { keys, indexes } = module
  const checked = new Map<Declaration, CheckedProgram>()

  const visit = (declaration: Declaration, callers: readonly string[]): CheckedProgram => {
    const known = checked.get(declaration)
    if (known !== undefined) return known
    checkProgramName(declaration)
    const facts = check(declaration, { declaration, programs, keys, indexes })
    const chain = [...callers, declaration.name]
    const callees = new Map<string, CheckedProgram>()
    const ownNesting = treeDepth(declaration.body)
    let nesting = ownNesting
    let depth = 1
    for (const [called, at] of facts.calls) {
      if (chain.includes(called.name)) throw recursionError(chain, called.name, at)
      checkDepth(chain.length + 1, at)
      const callee = visit(called, chain)
      callees.set(called.name, callee)
      depth = Math.max(depth, callee.depth + 1)
      checkDepth(depth, at)
      nesting = Math.max(nesting, ownNesting + callee.nesting)
      if (nesting > limits.callNestingMax) {
        throw exceeded('callNestingMax', `nesting ${nesting} levels deep in a chain of calls`, nesting, at)
      }
    }
    const program = { declaration, facts, callees, keys, indexes, tags: module.tags, depth, nesting }
    checked.set(declaration, program)
    return program
  }

  return module.programs.map((declaration) => visit(declaration, []))
}

/** Returns the exported programs. Throws a TokenError if there are too many. */
export function checkExports(module: ResolvedModule, programs: readonly CheckedProgram[]): readonly CheckedProgram[] {
  const exported = programs.filter(({ declaration }) => declaration.isExported)
  const { length } = exported
  if (length > limits.exportsMax) throw exceeded('exportsMax', `exporting ${length} programs`, length, module.at)
  return exported
}

/** Returns the program and all of its direct and indirect callees, in source order. */
export function withCallees(program: CheckedProgram): readonly CheckedProgram[] {
  const found = new Set([program])
  for (const { callees } of found) for (const callee of callees.values()) found.add(callee)
  return [...found].sort((a, b) => a.declaration.at - b.declaration.at)
}

/** Combines the static analysis results of the `entry` program and of every program that it calls. */
export function transactionFacts(entry: CheckedProgram): Facts {
  const all = withCallees(entry).map(({ facts }) => facts)
  const parameters = new Map(entry.declaration.parameters.map(({ name, at }) => [name, at]))
  return {
    ...entry.facts,
    parameters,
    parameterNames: new Set(parameters.keys()),
    keyLiterals: all.flatMap((facts) => facts.keyLiterals),
    prefixLiterals: all.flatMap((facts) => facts.prefixLiterals),
    keyUses: all.flatMap((facts) => facts.keyUses),
    declaredKeyUses: all.flatMap((facts) => facts.declaredKeyUses),
    computedKeys: new Set(all.flatMap((facts) => [...facts.computedKeys])),
    mapKeys: all.flatMap((facts) => facts.mapKeys),
    canWrite: all.some((facts) => facts.canWrite),
    usesExpiry: all.some((facts) => facts.usesExpiry),
    lints: all.flatMap((facts) => facts.lints),
  }
}

function checkProgramName(declaration: Declaration): void {
  checkName(declaration)
  if (declaration.name === 'expires') {
    throw new TokenError(
      'syntax_error',
      'a program cannot be named expires, because expires(k) reads a key',
      declaration.at,
    )
  }
}

function checkDepth(depth: number, at: number): void {
  if (depth > limits.callDepthMax) throw exceeded('callDepthMax', `a chain of ${depth} programs`, depth, at)
}

function treeDepth(part: unknown): number {
  if (typeof part !== 'object' || part === null) return 0
  let deepest = 0
  for (const child of Object.values(part)) deepest = Math.max(deepest, treeDepth(child))
  return 'type' in part ? deepest + 1 : deepest
}

function recursionError(chain: readonly string[], name: string, at: number): TokenError {
  const cycle = [...chain.slice(chain.indexOf(name)), name].join(' -> ')
  return new TokenError('syntax_error', `programs cannot be recursive: ${cycle}`, at)
}
