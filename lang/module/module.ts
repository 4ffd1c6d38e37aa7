import type { Declaration, DeclaredIndex, DeclaredKey, Type } from '../ast.ts'
import { bind } from '../compile/bind.ts'
import { withSourcePositions } from '../diagnostics/blame.ts'
import { type Note, notesOf } from '../diagnostics/notes.ts'
import { exceeded, TokenError } from '../errors.ts'
import { limits } from '../limits.ts'
import { parseIncrementally } from '../parse/incremental.ts'
import { treeOf } from '../parse/parse.ts'
import { scan } from '../parse/scan.ts'
import type { TypeObserver } from '../types/operations.ts'
import { flatten } from '../walk.ts'
import { type CheckedProgram, checkExports, checkModule, withCallees } from './check.ts'
import { type ConstantValue, constantValue } from './constants.ts'
import { fileEnds } from './files.ts'
import { type Findings, findingsOf, growthWarningsOf, type ModuleFinding } from './findings.ts'
import { type ModulePart, outline } from './outline.ts'
import { ResolvedModule } from './resolve.ts'
import type { Signature } from './signature.ts'
import { HEADER, ModuleSource, type TokenRange } from './source.ts'

/** A checked module, as plain data. */
export interface Module extends Findings {
  readonly name: string
  /** The text of the `///` comments before `module`. */
  readonly doc: string
  /** The lint notes, in source order. They prevent a deployment. */
  readonly notes: readonly Note[]
  /** The warnings that only `check`, `dev` and the editor show. They are not among `findings`. */
  readonly growthWarnings: readonly ModuleFinding[]
  readonly constants: readonly { readonly name: string; readonly doc: string; readonly value: ConstantValue }[]
  /** The named types. Each comes after the types that it refers to. `type` is the declaration's right-hand side. */
  readonly types: readonly { readonly name: string; readonly doc: string; readonly type: Type }[]
  readonly keys: readonly (DeclaredKey & { readonly doc: string })[]
  readonly indexes: readonly (DeclaredIndex & { readonly doc: string })[]
  readonly programs: readonly ExportedProgram[]
  /** Whether the programs' texts declare the unique indexes of their keys, so that a store can warn if it lacks one. */
  readonly carriesUniqueIndexes: boolean
  readonly parts: readonly ModulePart[]
  /** Whether the module uses something that the previous release cannot compile. */
  readonly needsLatestRelease: boolean
}

/** A program that can be called from outside its module. */
export interface ExportedProgram extends Signature {
  /** The text of the `///` comments before the program. */
  readonly doc: string
  /** Whether the program or any of its callees contains a write. */
  readonly canWrite: boolean
  /**
   * The module's source, stripped down to this program, its helpers, and their constants, keys, indexes and types. Each remaining token has
   * the same line and column as in the original source.
   */
  readonly text: string
}

/**
 * Checks a module's source and extracts a self-contained source text for each exported program. Throws a LanguageError
 * if the module is invalid. See `IncrementalOptions` for `isEditing`.
 */
export function compileModule(text: string, observe?: TypeObserver, isEditing = false): Module {
  return withSourcePositions(text, true, () => {
    const source = new ModuleSource(text)
    const options = { fileEnds: fileEnds(text), isEditing }
    const { shape, literals } = scan(text, source)
    const tree = treeOf(parseIncrementally(shape, options))
    if (tree.type !== 'module') throw new TokenError('syntax_error', 'a module must begin with "module NAME;"', 0)
    const module = new ResolvedModule(tree, literals, (token) => source.docBefore(token))
    const programs = checkModule(module)
    for (const { facts } of programs) bind(facts, literals)
    const exported = checkExports(module, programs)
    const lints = programs.flatMap(({ facts }) => facts.lints)
    return {
      name: tree.name,
      doc: source.docBefore(tree.at),
      notes: notesOf(text, lints, literals),
      ...findingsOf(module, programs, source, literals, observe),
      growthWarnings: growthWarningsOf(programs, source, literals),
      constants: Array.from(module.constants.values(), (constant) => ({
        name: constant.name,
        doc: source.docBefore(constant.at),
        value: constantValue(constant, literals),
      })),
      types: Array.from(module.types, ([{ name, at }, type]) => ({
        name,
        doc: source.docBefore(at),
        type: module.definitions.get(name) ?? type,
      })),
      keys: Array.from(module.keys.values(), (key) => ({ ...key, doc: source.docBefore(key.at) })),
      indexes: Array.from(module.indexes.values(), (index) => ({ ...index, doc: source.docBefore(index.at) })),
      ...extractAll(exported, module, source),
      parts: outline(module, programs, source, literals),
      needsLatestRelease: module.hasDefaults || module.tags.size > 0 || programs.some(callsNewFunction),
    }
  })
}

const NEW_FUNCTIONS = ['weekday', 'daysBetween', 'monthsBetween']

function callsNewFunction({ declaration, callees, keys, indexes }: CheckedProgram): boolean {
  const isNew = (name: string) => NEW_FUNCTIONS.includes(name) && ![callees, keys, indexes].some((own) => own.has(name))
  return flatten(declaration.body).some((node) => node.type === 'call' && isNew(node.name))
}

function extractAll(exported: readonly CheckedProgram[], module: ResolvedModule, source: ModuleSource) {
  const unique = [...module.indexes.values()].filter(({ isUnique }) => isUnique)
  try {
    const programs = exported.map((program) => extract(program, module, source, unique))
    return { programs, carriesUniqueIndexes: unique.length > 0 }
  } catch (error) {
    // The program may fit the limits without the indexes.
    if (!(error instanceof TokenError)) throw error
  }
  return { programs: exported.map((program) => extract(program, module, source, [])), carriesUniqueIndexes: false }
}

function extract(
  entry: CheckedProgram,
  module: ResolvedModule,
  source: ModuleSource,
  unique: readonly DeclaredIndex[],
): ExportedProgram {
  const { name, parameters, at } = entry.declaration
  const needed = withCallees(entry)
  const keys = new Set(needed.flatMap(({ facts }) => [...facts.builtKeys]))
  const indexes = new Set(needed.flatMap(({ facts }) => [...facts.readIndexes]))
  for (const index of unique) if (keys.has(index.key)) indexes.add(index)
  const types = module.typesUsedBy([...keys, ...needed.map(({ declaration }) => declaration)])
  const constants = module.constantsUsedBy([...types, ...keys, ...needed.map(({ declaration }) => declaration)])
  const ranges = [
    HEADER,
    ...[...constants, ...types, ...keys, ...indexes].map(({ at, end }): TokenRange => [at, end]),
    ...needed.map((program) => rangeOf(program.declaration, program === entry)),
  ].sort(([a], [b]) => a - b)
  const tokens = ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0)
  const what = `${name} with the programs that it calls${types.length > 0 ? ' and their types' : ''}`
  if (tokens > limits.programTokensMax) throw exceeded('programTokensMax', `${what}, ${tokens} tokens,`, tokens, at)
  const text = source.keepOnly(ranges)
  const bytes = Buffer.byteLength(text)
  if (bytes > limits.programBytesMax) throw exceeded('programBytesMax', `${what}, ${bytes} bytes,`, bytes, at)
  const canWrite = needed.some(({ facts }) => facts.canWrite)
  return { name, parameters, result: resultOf(entry.declaration), doc: source.docBefore(at), canWrite, text }
}

/**
 * Returns a declaration's token range for `extract`. The extracted source must export only its entry point, so we skip
 * the `export` keyword on all other declarations.
 */
function rangeOf({ at, end, isExported }: Declaration, isEntry: boolean): TokenRange {
  return [isExported && !isEntry ? at + 1 : at, end]
}

function resultOf({ result, body }: Declaration): Type | null {
  const returnsValue = flatten(body).some((node) => node.type === 'return' && node.value !== null)
  return result ?? (returnsValue ? { kind: 'any' } : null)
}
