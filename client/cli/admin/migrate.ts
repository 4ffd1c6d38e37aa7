import { quoted } from '../../../lang/tools/visible.ts'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { withCluster } from '../../admin/diagnosis.ts'
import { createMigrator, type Migration } from '../../admin/migration/migrate.ts'
import { countText } from '../../admin/words.ts'
import { NO_PROGRESS, type Progress, runAndReport, withRevisionBefore } from '../command-result.ts'
import { readSource } from '../modules/check-file.ts'
import { describeWrites } from '../output.ts'
import { clusterOf, type Define, explicitTimeoutOf, type SharedOptions, type Streams } from '../shared-options.ts'
import { reportOnSignal } from '../signals.ts'
import { checkArgument } from '../text-input.ts'

const BAR_COLUMNS = 24
const CHANGED = 'the program has changed since the previous run; keys that were migrated then are not visited again'
const PERMANENT = 'the program removes an expiry time or owner; to keep it, write "put … ttl keep"'

export function addMigrateCommand(define: Define, streams: Streams): void {
  define<SharedOptions & { readonly progressKey?: string }>(
    'migrate <prefix> <file>',
    "calls a module's program once for each key that starts with PREFIX; resumes if it was interrupted",
    (given, [text = '', file = '']) => {
      const { dryRun, progressKey } = given
      const [prefix, source] = [checkArgument(text, 'the prefix'), readSource(file, given.encoding)]
      return runAndReport(given, streams, async (progress) => {
        const { onProgress, onCounted } = createDisplay(progress, streams)
        const changes: KeyChange[] = []
        const migrate = createMigrator(({ timeoutMs }, act) => withCluster(clusterOf(given), timeoutMs, act), {
          onCounted: progress === NO_PROGRESS ? undefined : onCounted,
          onWrite: (change) => changes.push(change),
          reportOnExit: reportOnSignal(streams),
        })
        const done = await migrate(prefix, source, {
          dryRun,
          progressKey,
          onProgress,
          timeoutMs: explicitTimeoutOf(given),
        })
        const diff = done.writes === undefined ? [] : describeWrites(changes, done.writes.count)
        const result = { text: [summaryOf(done, prefix), ...diff].join('\n'), fields: done }
        return withRevisionBefore(result, done.wasFinished ? undefined : done.revisionBefore)
      })
    },
  ).option('--progress-key <key>', 'the key that records the progress (default: migration/MODULE)')
}

/** Shows a progress bar, and prints each warning as soon as it applies. */
function createDisplay(progress: Progress, { stderr }: Streams) {
  const printed = new Set<string>()
  let all = 1
  const warn = (warning: string): void => {
    if (printed.has(warning)) return
    printed.add(warning)
    progress.clear()
    stderr.write(`warning: ${warning}\n`)
  }
  return {
    onCounted(count: number): void {
      all = Math.max(1, count)
    },
    onProgress({ keys, skipped, madePermanent, hasProgramChanged, wasFinished }: Migration): void {
      if (hasProgramChanged) warn(CHANGED)
      if (madePermanent > 0 && !wasFinished) warn(PERMANENT)
      const share = Math.min(1, (keys + skipped) / all)
      const bar = '#'.repeat(Math.floor(BAR_COLUMNS * share)).padEnd(BAR_COLUMNS, '.')
      progress.show(`[${bar}] ${Math.floor(100 * share)} %, ${countText(keys, 'key')}`)
    },
  }
}

function summaryOf({ keys, skipped, madePermanent, wasFinished, wroteNothing }: Migration, prefix: string): string {
  const visited = `${countText(keys, 'key')} of ${quoted(prefix)} visited`
  if (wasFinished) return `nothing to do: the migration has already finished, with ${visited}`
  return [
    visited,
    ...(wroteNothing ? ['the program wrote nothing'] : []),
    ...(skipped > 0 ? [`${countText(skipped, 'newer key')} skipped`] : []),
    ...(madePermanent > 0 ? [`${countText(madePermanent, 'key')} made permanent`] : []),
  ].join('; ')
}
