import { closeSync, fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs'
import { arch, cpus, release, tmpdir, totalmem, type } from 'node:os'
import { join } from 'node:path'
import { VERSION } from '../../node/shared/version.ts'
import { percentile } from './statistics.ts'

/** A table of strings. The first `labels` columns contain text, and the rest contain numbers. */
export interface Table {
  readonly labels: number
  readonly heads: readonly string[]
  readonly rows: readonly (readonly string[])[]
}

/** A benchmark report that can be rendered as plain text or as Markdown. */
export interface Page {
  readonly title?: string
  readonly facts: readonly string[]
  /** The body of the report: tables, and the text that introduces them. */
  readonly parts: readonly (string | Table)[]
  /** Notes, written as complete sentences. */
  readonly notes: readonly string[]
}

export function asText({ facts, parts, notes }: Page): string {
  // Plain text does not need the Markdown heading marker.
  const blocks = parts.flatMap((part) => [
    '',
    ...(typeof part === 'string' ? [part.replace(/^## /, '')] : aligned(part)),
  ])
  return [...facts, ...blocks, '', ...notes].join('\n')
}

export function asMarkdown({ title, facts, parts, notes }: Page): string {
  const blocks = parts.flatMap((part) => ['', ...(typeof part === 'string' ? [part] : markdown(part))])
  const listed = (lines: readonly string[]) => lines.map((line) => `- ${line}`)
  const head = title === undefined ? [] : [`# ${title}`, '']
  return [...head, ...listed(facts), ...blocks, '', ...listed(notes), ''].join('\n')
}

/** Returns a one-line description of the machine. The description omits the host name and directory paths. */
export function machineLine(): string {
  const [first] = cpus()
  const memoryGiB = Math.round(totalmem() / 2 ** 30)
  const processors = `${cpus().length} cores (${first?.model.trim() ?? 'unknown'})`
  const disk = `a disk that syncs in ${syncMs().toFixed(2)} ms`
  return `${processors}, ${memoryGiB} GiB of memory, ${disk}, ${type()} ${release()} ${arch()}, Node ${process.versions.node}, Decree ${VERSION}`
}

/** The median time to overwrite and sync one block, on the file system that holds the servers' data. */
function syncMs(): number {
  const directory = mkdtempSync(join(tmpdir(), 'decree-disk-'))
  const file = openSync(join(directory, 'written'), 'w')
  try {
    const timesMs = Float64Array.from({ length: 51 }, () => {
      const fromMs = performance.now()
      writeSync(file, Buffer.alloc(4_096), 0, 4_096, 0)
      fdatasyncSync(file)
      return performance.now() - fromMs
    })
    return percentile(timesMs.sort(), 0.5)
  } finally {
    closeSync(file)
    rmSync(directory, { recursive: true })
  }
}

function aligned({ labels, heads, rows }: Table): readonly string[] {
  const all = [heads, ...rows]
  const widths = heads.map((_, column) => Math.max(...all.map((row) => row[column]?.length ?? 0)))
  return all.map((row) =>
    row
      .map((cell, column) => (column < labels ? cell.padEnd(widths[column] ?? 0) : cell.padStart(widths[column] ?? 0)))
      .join('  ')
      .trimEnd(),
  )
}

function markdown({ labels, heads, rows }: Table): readonly string[] {
  const line = (cells: readonly string[]) => `| ${cells.join(' | ')} |`
  return [line(heads), line(heads.map((_, column) => (column < labels ? '---' : '---:'))), ...rows.map(line)]
}
