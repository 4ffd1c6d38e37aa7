import { formatNames } from '../../../lang/diagnostics/abbreviate.ts'
import { declarationsOf } from '../../../lang/module/borrow.ts'
import type { Module } from '../../../lang/module/module.ts'
import { FILE_MARKER, filesIn } from '../../../lang/source.ts'

/** Describes the exports and indexes that a single file would remove from a deployed directory, if there are any. */
export function describeMissingFiles(deployed: string, next: Module, source: string): string | undefined {
  const files = filesIn(deployed)
  if (files.length === 1 || source.startsWith(FILE_MARKER)) return undefined
  const kept = new Set([...next.programs, ...next.indexes].map(({ name }) => name))
  const lost = declarationsOf(deployed)
    .filter(({ kind, hasModifier }) => kind === 'index' || hasModifier)
    .map(({ name }) => name)
    .filter((name) => !kept.has(name))
  if (lost.length === 0) return undefined
  return `${next.name} was deployed from a directory of ${files.length} files, and this single file lacks ${formatNames(lost)}`
}
