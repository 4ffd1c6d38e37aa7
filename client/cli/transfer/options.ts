import type { SharedOptions } from '../shared-options.ts'
import type { CellOptions } from './columns.ts'

export const IMPORT_FORMATS = ['json', 'jsonl', 'csv', 'tsv', 'etcd', 'consul'] as const
export type ImportFormat = (typeof IMPORT_FORMATS)[number]

export const EXPORT_FORMATS = ['jsonl', 'json', 'csv', 'tsv'] as const
export type ExportFormat = (typeof EXPORT_FORMATS)[number]

export interface ReadOptions extends CellOptions {
  readonly format?: ImportFormat | undefined
  /** The column or field with the key. */
  readonly key?: string | undefined
  /** Applies to files without a byte-order mark. */
  readonly encoding?: string | undefined
}

export interface ImportCommandOptions extends SharedOptions, Partial<Omit<ReadOptions, keyof SharedOptions>> {
  readonly prefix?: string
  readonly rejects?: string
  readonly resume?: boolean
}

export interface ExportCommandOptions extends SharedOptions {
  readonly from?: string
  readonly format: ExportFormat
  /** The fields to export as separate columns. If undefined, one column holds the whole value. */
  readonly columns?: readonly string[]
  /**
   * Leaves text unquoted even if a spreadsheet would evaluate it as a formula, which is what other applications expect.
   */
  readonly plain?: boolean
}
