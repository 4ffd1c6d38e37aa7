import type { Note } from '../diagnostics/notes.ts'
import { RULES, type Rule } from '../diagnostics/rules.ts'
import { checkTypes } from '../types/check.ts'
import { checkIndexes } from '../types/index-uses.ts'
import type { TypeObserver } from '../types/operations.ts'
import type { Value } from '../value.ts'
import { checkCalendarArguments } from './calendar-arguments.ts'
import type { CheckedProgram } from './check.ts'
import { findGrowingReads } from './growing-reads.ts'
import { findLargeLimits } from './large-limits.ts'
import type { ResolvedModule } from './resolve.ts'
import type { ModuleSource } from './source.ts'

/** A finding of the type checker, with its position. */
export interface ModuleFinding extends Note {
  readonly rule: Rule
  readonly severity: 'error' | 'warning'
  /** The release that introduced the rule. */
  readonly since: string
}

export interface Findings {
  /** The type checker's findings, in source order. */
  readonly findings: readonly ModuleFinding[]
  /** The findings that prevent a deployment. */
  readonly errors: readonly ModuleFinding[]
  /** The keys to compare with those of other modules, by name. A key on which `key-collision` is suppressed is absent. */
  readonly keyUses: ReadonlyMap<string, Pick<Note, 'position'> & { readonly isWritten: boolean }>
  /** The names of the indexes on which `optional-column` is suppressed. They are meant to leave records out. */
  readonly sparseIndexes: ReadonlySet<string>
}

/** Runs the type checker. */
export function findingsOf(
  module: ResolvedModule,
  programs: readonly CheckedProgram[],
  source: ModuleSource,
  literals: readonly Value[],
  observe?: TypeObserver,
): Findings {
  const suppressions = source.suppressions()
  const written = new Set<string>()
  const all = [
    ...checkTypes(programs, literals, observe, written),
    ...checkIndexes([...module.indexes.values()], programs),
    ...programs.flatMap((program) => checkCalendarArguments(program, literals, source)),
  ]
  const found = [...suppressions.filter(all), ...suppressions.mistakes].sort((a, b) => a.at - b.at)
  const findings = source.locate(found.map((finding) => ({ ...finding, ...RULES[finding.rule] })))
  const errors = findings.filter(({ severity }) => severity === 'error')
  const subjectTo = (rule: Rule, declarations: Iterable<{ readonly name: string; readonly at: number }>) =>
    suppressions.filter(Array.from(declarations, ({ name, at }) => ({ name, at, rule, sentence: '' })))
  const keys = source.locate(subjectTo('key-collision', module.keys.values()))
  const keyUses = new Map(keys.map(({ name, position }) => [name, { position, isWritten: written.has(name) }]))
  const sparseIndexes = new Set(module.indexes.keys())
  for (const { name } of subjectTo('optional-column', module.indexes.values())) sparseIndexes.delete(name)
  return { findings, errors, keyUses, sparseIndexes }
}

/** Finds the reads that will fail as the data grows. */
export function growthWarningsOf(
  programs: readonly CheckedProgram[],
  source: ModuleSource,
  literals: readonly Value[],
) {
  const all = [...findGrowingReads(programs.map((each) => each.declaration)), ...findLargeLimits(programs, literals)]
  const found = source.suppressions().filter(all.sort((a, b) => a.at - b.at))
  return source.locate(found.map((finding) => ({ ...finding, ...RULES[finding.rule] })))
}
