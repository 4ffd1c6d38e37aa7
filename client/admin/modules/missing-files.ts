import { formatNames } from '../../../lang/diagnostics/abbreviate.ts'
import type { Module } from '../../../lang/module/module.ts'
import { splitDeclarations } from '../../../lang/parse/declarations.ts'
import { scan } from '../../../lang/parse/scan.ts'
import { FILE_MARKER, filesIn } from '../../../lang/source.ts'

/** If a single file would replace a module of several files, and lacks some of its exports or indexes, describes that. */
export function describeMissingFiles(deployed: string, next: Module, source: string): string | undefined {
  const files = filesIn(deployed)
  if (files.length === 1 || source.startsWith(FILE_MARKER)) return undefined
  const tokens: string[] = []
  scan(deployed, { token: (start, end) => tokens.push(deployed.slice(start, end)) })
  const kept = new Set([...next.programs, ...next.indexes].map(({ name }) => name))
  const lost = splitDeclarations(tokens)
    .filter(({ kind, hasModifier }) => kind === 'index' || hasModifier)
    .map(({ nameAt }) => tokens[nameAt] ?? '')
    .filter((name) => !kept.has(name))
  if (lost.length === 0) return undefined
  return `${next.name} was deployed from a directory of ${files.length} files, and this single file lacks ${formatNames(lost)}`
}
