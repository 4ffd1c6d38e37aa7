import type { Value } from '../../lang/value.ts'
import { StoredModule } from '../../proto/gen/decree/v1/store.ts'
import { MODULE_KEY_PREFIX, SYNTAX_MARKERS } from '../../proto/wire/entries-format.ts'

// A module is stored as two entries, a small summary and the full module, which are updated in the same transaction.
// Calls and listings read the summary. The full module is read only to compile a program or to show the source.

export const SUMMARY_PREFIX = `${MODULE_KEY_PREFIX}/`
/**
 * The key prefix for a module's full contents.
 *
 * The cleanup after an incomplete restore finds modules through their summaries, so the summaries must be restored
 * first. This prefix must therefore sort after `SUMMARY_PREFIX`.
 */
export const FULL_MODULE_PREFIX = `${MODULE_KEY_PREFIX}:`

/**
 * Written when a token is granted permission to call stored programs, which raises the formats to those of modules. Its
 * value records the latest removals of modules (see `removalsIn`).
 */
export const GRANTS_KEY = `${MODULE_KEY_PREFIX} grants`

export function keysOfModule(name: string): readonly [summary: string, whole: string] {
  return [SUMMARY_PREFIX + name, FULL_MODULE_PREFIX + name]
}

export function summaryOf(module: StoredModule): StoredModule {
  const programs = module.programs.map((program) => ({ ...program, text: '' }))
  return { ...module, programs, source: '', description: '', packed: undefined }
}

export function encodeModule(module: StoredModule): Uint8Array {
  return StoredModule.encode(module).finish()
}

/** Decodes a module's summary entry or its full entry. Throws an Error if the value is malformed. */
export function decodeModule(value: Value): StoredModule {
  if (!(value instanceof Uint8Array)) throw new Error('the entry of a module does not contain bytes')
  return StoredModule.decode(value)
}

/**
 * Whether an entry from a backup holds a valid module whose name matches the key.
 * A marker's value is not checked.
 */
export function isValidModuleEntry(key: string, value: Value): boolean {
  return key === GRANTS_KEY || SYNTAX_MARKERS.has(key) || decodeIfValid(key, value) !== undefined
}

/** Returns undefined if the value is malformed, or if the module's name does not match the key. */
export function decodeIfValid(key: string, value: Value): StoredModule | undefined {
  try {
    const module = decodeModule(value)
    return keysOfModule(module.name).includes(key) ? module : undefined
  } catch {
    return undefined
  }
}
