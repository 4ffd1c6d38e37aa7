import type { Note } from '../diagnostics/notes.ts'
import { isBefore, LATEST, RELEASES, type Release, RULES, type Rule } from '../diagnostics/rules.ts'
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
  /** The release that introduced the finding. */
  readonly since: Release
}

export interface Findings {
  /** The type checker's findings, and the notes that earlier releases did not report, in source order. */
  readonly findings: readonly ModuleFinding[]
  /** The findings that prevent a deployment. */
  readonly errors: ReadonlySet<ModuleFinding>
  /** The keys to compare with those of other modules, by name. A key on which `key-collision` is suppressed is absent. */
  readonly keyUses: ReadonlyMap<string, Pick<Note, 'position'> & { readonly isWritten: boolean }>
  /** The names of the indexes on which `optional-column` is suppressed. They are meant to leave records out. */
  readonly sparseIndexes: ReadonlySet<string>
}

/**
 * Runs the type checker. A module that an earlier release could deploy must remain deployable, so an error prevents a
 * deployment only if every release since `first`, which introduced the module's syntax, reports it.
 */
export function findingsOf(
  module: ResolvedModule,
  first: Release,
  programs: readonly CheckedProgram[],
  source: ModuleSource,
  literals: readonly Value[],
  observe?: TypeObserver,
): Findings {
  const suppressions = source.suppressions()
  const written = new Set<string>()
  const calendar = programs.flatMap((program) => checkCalendarArguments(program, literals, source))
  const all = [
    ...checkTypes(programs, literals, observe, LATEST, written),
    ...checkIndexes([...module.indexes.values()], programs),
    ...calendar,
  ]
  const found = [...suppressions.filter(all), ...suppressions.mistakes]
  const dated = found
    .map((finding) => ({ ...finding, ...RULES[finding.rule], ...suppressions.dateOf(finding) }))
    .sort((a, b) => a.at - b.at)
  // An old rule finds more when the inference improves, so only an earlier release's check can date an error.
  let undated = dated.filter(({ severity }) => severity === 'error')
  let later = LATEST
  for (const release of RELEASES.slice(RELEASES.indexOf(first), -1).reverse()) {
    undated = undated.filter(({ since }) => !isBefore(release, since))
    if (undated.length === 0) break
    const reported = new Set(checkTypes(programs, literals, undefined, release).map(({ at }) => at))
    if (!isBefore(release, RULES['calendar-argument'].since)) for (const { at } of calendar) reported.add(at)
    for (const finding of undated) if (!reported.has(finding.at)) finding.since = later
    later = release
  }
  const findings = source.locate(dated)
  const errors = findings.filter(({ severity, since }) => severity === 'error' && !isBefore(first, since))
  const subjectTo = (rule: Rule, declarations: Iterable<{ readonly name: string; readonly at: number }>) =>
    suppressions.filter(Array.from(declarations, ({ name, at }) => ({ name, at, rule, sentence: '' })))
  const keys = source.locate(subjectTo('key-collision', module.keys.values()))
  const keyUses = new Map(keys.map(({ name, position }) => [name, { position, isWritten: written.has(name) }]))
  const sparseIndexes = new Set(module.indexes.keys())
  for (const { name } of subjectTo('optional-column', module.indexes.values())) sparseIndexes.delete(name)
  return { findings, errors: new Set(errors), keyUses, sparseIndexes }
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
