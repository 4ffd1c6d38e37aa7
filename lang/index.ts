/** The compiler and runtime for Decree's transaction language. This module does not depend on the rest of Decree. */
export { hasUsedTimeZones, loadTimeZones } from './builtins/time-zones.ts'
export { type CacheStats, moduleProgramBytes, ProgramCache } from './cache.ts'
export type { Note } from './diagnostics/notes.ts'
export { LanguageError, type LanguageErrorCode, type LimitDetails } from './errors.ts'
export { type Limit, limits } from './limits.ts'
export { Lru } from './lru.ts'
export { compileModule, type ExportedProgram, type Module } from './module/module.ts'
export { calledName } from './module/names.ts'
export { parseReusingDeclarations } from './parse/incremental.ts'
export { type ParseJob, type ParseOutcome, parseShape } from './parse/parse.ts'
export { withoutLiterals } from './parse/without-literals.ts'
export { reservedWords } from './parse/words.ts'
export { compile, type Program } from './program.ts'
export { LOST, orLost } from './runtime/lost.ts'
export type { Profile } from './runtime/profiler.ts'
export type {
  Guard,
  ProgramView,
  RunOptions,
  RunOutcome,
  RunReport,
  RunResult,
  RunUsage,
  ScanRange,
  ViewEntry,
  Written,
} from './runtime/run.ts'
export { valueBytes } from './size.ts'
export type { LogLine, Position } from './source.ts'
export type { Value } from './value.ts'
export { compareKeys, equalValues } from './value-operations.ts'
