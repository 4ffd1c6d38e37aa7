import type { BackupFile } from '../../admin/backup/reader.ts'
import { openBackupAt, type RecoveryPoint, type Selection } from '../../admin/backup/recovery.ts'
import { confirm, NO_PROGRESS, progressFor } from '../command-result.ts'
import type { Meter } from '../meter.ts'
import type { SharedOptions, Streams } from '../shared-options.ts'
import { parsePoint } from './point.ts'

export const AT_OPTION = [
  '--at <point>',
  'use the state at this time, such as 2026-12-28T14:02:59Z, or at this revision',
  (text: string) => parsePoint(text, '--at'),
] as const

export const YES_OPTION = [
  '--yes',
  'with --from: accept an earlier state if the point was not recorded exactly',
] as const

type PointOptions = RecoveryPoint & Pick<SharedOptions, 'json' | 'verbose'> & { readonly yes?: boolean }

/** Returns the point that `--at` selects. Its `confirm` asks the user whether to `act`, unless `--yes` was given. */
export function pointOf(
  { at, yes, json = false }: PointOptions,
  act: string,
  streams: Streams,
  progress = NO_PROGRESS,
): Selection {
  const ask = (warning: string) => {
    progress.clear()
    if (yes) streams.stderr.write(`warning: ${warning}\n`)
    return yes ?? confirm(warning, act, json, streams)
  }
  const onPassedOver = (warning: string) => {
    progress.clear()
    streams.stderr.write(`warning: ${warning}\n`)
  }
  const meterShare = (meter: Meter) => (count: number, share: number) => meter(count, { share })
  const onReplayed = meterShare(progress.meter('change', 'sorted'))
  const onChecked = meterShare(progress.meter('entry', 'of the backup checked'))
  return { at, confirm: ask, onPassedOver, onReplayed, onChecked }
}

/** Opens the backup that `--from` names while `act` reads `prefix`. For a directory, prints the selected state. */
export async function withBackup<T>(
  path: string,
  prefix: string,
  given: PointOptions,
  streams: Streams,
  act: (backup: BackupFile) => Promise<T>,
): Promise<T> {
  const progress = progressFor(given, streams.stderr)
  const point = pointOf(given, 'read it', streams, progress)
  const backup = await openBackupAt(path, { ...point, prefix }).finally(progress.clear)
  const { recovered } = backup
  if (recovered) streams.stderr.write(`as of ${recovered.time.toISOString()}, revision ${recovered.revision}\n`)
  return act(backup).finally(backup.close)
}
