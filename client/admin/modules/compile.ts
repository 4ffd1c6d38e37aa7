import type { DeclaredKey } from '../../../lang/ast.ts'
import type { Module } from '../../../lang/module/module.ts'
import { MODULE_LIMITS } from '../../../proto/wire/modules.ts'
import { describeArgument, invalid } from '../../arguments.ts'
import { DecreeError } from '../../errors.ts'
import { convertLanguageErrors } from '../../program/tools.ts'
import type { DataModel } from './archives.ts'
import { storedFormOf } from './stored-form.ts'

export function normalizeSource(text: string): string {
  checkString(text, 'the source of a module')
  // Strip the byte order mark and normalize line endings, so that the module's hash and multi-line strings are the
  // same on every platform.
  return text.replace(/^\ufeff/, '').replaceAll('\r\n', '\n')
}

/** Compiles a module. Throws the compiler's error as a `DecreeError`. */
export async function compile(source: string): Promise<Module> {
  // Import the compiler lazily, because its parser is slow to load and most calls do not need it.
  const { compileCached } = await import('./compile-cache.ts')
  return convertLanguageErrors(() => compileCached(source))
}

/** Returns a stored module's keys and indexes. A source that does not compile has none, so that the module can still be replaced. */
export async function deployedModel(source: string): Promise<DataModel> {
  try {
    const { dataModelOf } = source.includes('key') ? await import('../../../lang/module/data-model.ts') : {}
    const model = convertLanguageErrors(() => dataModelOf?.(source))
    return { keys: [...(model?.keys.values() ?? [])], indexes: [...(model?.indexes.values() ?? [])] }
  } catch (error) {
    if (error instanceof DecreeError) return { keys: [], indexes: [] }
    throw error
  }
}

export async function deployedKeys(source: string): Promise<readonly DeclaredKey[]> {
  return (await deployedModel(source)).keys
}

/** Compiles a module, and rejects it if it contains probable mistakes. `purpose` completes "… was not". */
export async function compileChecked(source: string, purpose: 'deployed' | 'run'): Promise<Module> {
  const module = await compile(source)
  const { name, errors } = module
  const notes = [...module.notes, ...errors]
  const problem = deploymentProblem(module, source)
  if (problem !== undefined) throw invalid(problem)
  if (notes.length === 0) return module
  throw new DecreeError('invalid_argument', `${name} was not ${purpose}, because it contains probable mistakes`, {
    notes,
  })
}

/** Explains why a module that compiles cannot be deployed. Returns undefined if it can be. */
export function deploymentProblem(module: Module, source: string): string | undefined {
  const { name, programs, indexes } = module
  if (programs.length + indexes.length === 0)
    return `${name} exports no programs; write "export program" for those that clients call`
  const { bytes } = storedFormOf(module, source)
  if (bytes <= MODULE_LIMITS.storedBytesMax) return undefined
  return `${name} compiles to ${bytes} bytes, but the limit for a deployed module is ${MODULE_LIMITS.storedBytesMax}; split the module`
}

export function checkString(value: string, what: string): void {
  if (typeof value !== 'string') throw invalid(`${what} must be a string, not ${describeArgument(value)}`)
}
