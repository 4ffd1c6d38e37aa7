import { Option } from 'commander'
import type { RecoveryPoint } from '../../admin/backup/recovery.ts'
import { AT_OPTION, YES_OPTION } from '../admin/recovery.ts'
import { createConnector } from '../connect-with-progress.ts'
import { type Define, explicitTimeoutOf, rejectOptions, type Streams, timeoutOf } from '../shared-options.ts'
import { checkArgument } from '../text-input.ts'
import { UsageError } from '../usage.ts'
import { EXPORT_FORMATS, type ExportCommandOptions, IMPORT_FORMATS, type ImportCommandOptions } from './options.ts'
import { LOSSES } from './record.ts'

// These commands are loaded lazily, so that other commands start faster.

/**
 * Default timeout per import transaction, in ms. It is generous because the cluster may have to elect a leader first.
 */
const IMPORT_TIMEOUT_MS = 60_000

export function addTransferCommands(define: Define, streams: Streams): void {
  const names = (text: string) => text.split(',').map((name) => name.trim())
  define<ImportCommandOptions>(
    'import <files...>',
    'imports entries from files: JSON, JSON lines, CSV or TSV with a header (-: standard input)',
    async (given, files) => {
      const { key, format, encoding, timeZone, allow, strings = [], decimalComma = false, decimalPoint } = given
      if (decimalComma && decimalPoint)
        throw new UsageError('--decimal-comma and --decimal-point cannot be used together.')
      if (allow?.some((loss) => !LOSSES.includes(loss))) throw new UsageError(`--allow takes ${LOSSES.join(', ')}.`)
      if (given.as !== undefined && given.module === undefined) throw new UsageError('--as needs --module.')
      if (timeZone !== undefined && (format !== 'postgres-csv' || given.as === undefined))
        throw new UsageError('--time-zone needs --format postgres-csv and --as.')
      if (format === 'postgres-csv' && (decimalComma || strings.length > 0))
        throw new UsageError('--format postgres-csv takes its types from --as; omit --strings and --decimal-comma.')
      const { importByModule } = await import('./declared.ts')
      const declared = given.module === undefined ? undefined : await importByModule(given.module, given)
      const options = {
        ...given,
        reading: { key, format, encoding, strings, decimalComma, decimalPoint, timeZone, allow, ...declared?.reading },
        convert: declared?.convert,
        prefix: checkArgument(given.prefix ?? '', '--prefix'),
        timeoutMs: explicitTimeoutOf(given) ?? IMPORT_TIMEOUT_MS,
      }
      const { importFiles } = await import('./import.ts')
      return importFiles(files, options, createConnector(given, streams), streams)
    },
  )
    .option('--key <name>', 'the column or field with the key (default: key); with --as, one for each part of the key')
    .option('--prefix <text>', 'prepend this to each key')
    .option('--module <file>', "reject the entries that do not fit this module's declared keys")
    .option('--as <name>', 'with --module: build each key by this declaration, from the columns named like its parts')
    .addOption(
      new Option('--format <name>', 'input format (default: detected from the file name and content)').choices(
        IMPORT_FORMATS,
      ),
    )
    .option('--strings <names>', 'columns that stay text, even if they look like numbers; separated by commas', names)
    .option('--decimal-comma', 'read 12,5 and 12.000 in a table as 12.5 and 12000')
    .option('--decimal-point', 'read 12.000 as 12.0, even if semicolons separate the cells')
    .option('--allow <losses>', `import lines that cannot be stored as written: ${LOSSES.join(', ')}`, names)
    .option('--time-zone <name>', 'postgres-csv: the zone of timestamps that have none, such as UTC')
    .option('--rejects <file>', 'save the lines that are not imported')
    .option('--resume', 'continue an import of the same files that was interrupted')
  define<ExportCommandOptions & RecoveryPoint>(
    'export [prefix]',
    'prints all entries, or those whose keys start with PREFIX, in a form that import reads',
    async (given, [prefix = '']) => {
      if (given.json)
        throw new UsageError('export has no --json: it prints JSON lines, or the format given by --format.')
      rejectOptions('export', given, ['encoding'])
      const { format, from, columns, plain = false } = given
      // `--from` reads a backup file without connecting to a cluster, so connection options do not apply.
      if (from !== undefined && (given.serverIp ?? given.timeout) !== undefined) {
        throw new UsageError(`--from and --${given.serverIp ? 'server-ip' : 'timeout'} cannot be used together.`)
      }
      if (from === undefined && given.at !== undefined) throw new UsageError('--at needs --from.')
      if ((columns !== undefined || plain) && (format === 'json' || format === 'jsonl')) {
        throw new UsageError(`--${plain ? 'plain' : 'columns'} needs --format csv or tsv.`)
      }
      const isDeclared = given.module !== undefined && given.as !== undefined && format === 'postgres-csv'
      if ((given.module ?? given.as ?? given.timestamps ?? given.dates ?? given.jsonb) !== undefined && !isDeclared)
        throw new UsageError('an export by declaration needs --module, --as and --format postgres-csv.')
      if (given.timeZone !== undefined && given.timestamps === undefined)
        throw new UsageError('--time-zone needs --timestamps.')
      const { exportEntries } = await import('./export.ts')
      const { fromBackup, fromCluster } = await import('./export-source.ts')
      const source =
        from === undefined
          ? fromCluster(createConnector(given, streams), timeoutOf(given))
          : fromBackup(from, given, streams)
      return exportEntries(checkArgument(prefix, 'the prefix'), given, source, streams)
    },
  )
    .addOption(new Option('--format <name>', 'output format').choices(EXPORT_FORMATS).default('jsonl'))
    .option('--from <file>', 'read this backup or directory of backups, instead of a cluster')
    .option(...AT_OPTION)
    .option(...YES_OPTION)
    .option('--columns <names>', 'CSV and TSV: fields to export as separate columns, separated by commas', names)
    .option('--module <file>', 'postgres-csv: the module that declares the key of --as')
    .option('--as <name>', "export this declaration's records, with a column for each part and field")
    .option('--timestamps <names>', 'with --as: int columns to write as timestamps, separated by commas', names)
    .option('--time-zone <name>', 'the zone of --timestamps, as given to import (default: UTC); use --dates for dates')
    .option('--dates <names>', 'with --as: int columns to write for the type date, separated by commas', names)
    .option('--jsonb <names>', 'with --as: columns to write as JSON, separated by commas', names)
    .option('--plain', 'CSV and TSV: do not quote text that spreadsheets would run as formulas')
    .option('--without-owners', 'accept that the owners of keys are not exported')
}
