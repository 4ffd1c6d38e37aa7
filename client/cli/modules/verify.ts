import { escapeInvisible } from '../../../lang/tools/visible.ts'
import { describeOmission } from '../../admin/modules/omissions.ts'
import { modulesOf } from '../../admin/modules/transports.ts'
import { describeKeyVerification } from '../../admin/modules/verify.ts'
import { asIncomplete, type Progress, runAndReport } from '../command-result.ts'
import { clusterOf, type Define, explicitTimeoutOf, type SharedOptions, type Streams } from '../shared-options.ts'
import { checkArgument } from '../text-input.ts'
import { readSource } from './check-file.ts'
import { describeIndexVerification, showIndexProgress } from './indexes.ts'

interface VerifyCommandOptions extends SharedOptions {
  readonly previous?: string
  readonly prefix?: string
  readonly rebuild?: string
}

export function addVerifyCommand(define: Define, streams: Streams): void {
  const description = "checks the stored records against a module's declared keys and indexes"
  define<VerifyCommandOptions>('verify <file>', description, async (given, [file = '']) => {
    const source = readSource(file, given.encoding)
    const previous = given.previous === undefined ? undefined : readSource(given.previous, given.encoding)
    const prefix = checkArgument(given.prefix ?? '', '--prefix')
    return runAndReport({ ...given, verbose: true }, streams, async (progress) => {
      const options = { previous, prefix, timeoutMs: explicitTimeoutOf(given), onProgress: showChecked(progress) }
      const found = await modulesOf(clusterOf(given)).verify(source, {
        ...options,
        rebuild: given.rebuild,
        onIndexProgress: showIndexProgress(progress),
      })
      const { misfits, keys, indexes = [], omissions = [] } = found
      const hasMisfits = misfits > 0 || indexes.some(({ faults }) => faults > 0)
      const isIncomplete = indexes.some(({ state }) => state !== 'ready' && state !== 'new')
      const omittedBy = (name: string) =>
        omissions.filter(({ index }) => index === name).map((omission) => `  ${describeOmission(omission)}`)
      const lines = [
        ...keys.flatMap(describeKeyVerification),
        ...indexes.flatMap((index) => [...describeIndexVerification(index), ...omittedBy(index.name)]),
      ]
      const text =
        escapeInvisible(lines.join('\n')) || `no declaration has changed${prefix === '' ? '' : ' under this prefix'}`
      if (hasMisfits) return { text, fields: { status: 'misfits', ...found }, exitStatus: 1 }
      return isIncomplete ? asIncomplete({ text, fields: found }) : { text, fields: found }
    })
  })
    .option('--previous <file>', 'the version in use; report only the records that the change makes unreadable')
    .option('--prefix <text>', 'check only the keys with this prefix, and no indexes')
    .option(
      '--rebuild <index>',
      'add the missing entries of this index and delete its outdated ones, while it stays in use',
    )
}

export function showChecked(progress: Progress): (records: number, recordsMax?: number) => void {
  const meter = progress.meter('record', 'checked')
  return (records, recordsMax) => meter(records, recordsMax === undefined ? undefined : { atMost: recordsMax })
}
