import type { DeclaredKey } from '../../../lang/ast.ts'
import type { SharedOptions } from '../shared-options.ts'
import type { CellOptions } from './columns.ts'
import type { Loss } from './record.ts'

export const IMPORT_FORMATS = ['json', 'jsonl', 'csv', 'tsv', 'postgres-csv', 'etcd', 'consul'] as const
export type ImportFormat = (typeof IMPORT_FORMATS)[number]

export const EXPORT_FORMATS = ['jsonl', 'json', 'csv', 'tsv', 'postgres-csv'] as const
export type ExportFormat = (typeof EXPORT_FORMATS)[number]

export interface ReadOptions extends CellOptions {
  readonly format?: ImportFormat | undefined
  /** The losses that do not cause the rejection of a line. */
  readonly allow?: readonly Loss[] | undefined
  /** The name of the column or field that contains the key. */
  readonly key?: string | undefined
  /** The text encoding to assume for files without a byte-order mark. */
  readonly encoding?: string | undefined
  /** Identifies the key declarations in use, so that an import cannot be resumed with different ones. */
  readonly declarations?: readonly string[]
  /** For `postgres-csv`: the declaration that `--as` names, and the columns with its parts. */
  readonly target?: { readonly declared: DeclaredKey; readonly columns: readonly string[] }
  /** For `postgres-csv`: the zone of timestamps without an offset. */
  readonly timeZone?: string | undefined
}

export interface ImportCommandOptions extends SharedOptions, Partial<Omit<ReadOptions, keyof SharedOptions>> {
  readonly prefix?: string
  readonly module?: string
  readonly as?: string
  readonly rejects?: string
  readonly resume?: boolean
}

export interface ExportCommandOptions extends SharedOptions {
  readonly from?: string
  readonly module?: string
  readonly as?: string
  /** The declared ints to write as timestamps. */
  readonly timestamps?: readonly string[]
  /** The zone in which `timestamps` are written. Default UTC. */
  readonly timeZone?: string
  /** The declared ints to write in UTC whatever `timeZone` is, because `import` reads a date as midnight UTC. */
  readonly dates?: readonly string[]
  /** The declared fields to write as JSON, whatever their type. */
  readonly jsonb?: readonly string[]
  readonly format: ExportFormat
  /** The fields to export as separate columns. If undefined, one column holds the whole value. */
  readonly columns?: readonly string[]
  /**
   * Disables formula escaping. By default, we add literal quotation marks to text such as `=A1`, so that a spreadsheet
   * does not run it as a formula.
   */
  readonly plain?: boolean
  /** Accepts that the export does not record owners. */
  readonly withoutOwners?: boolean
}
