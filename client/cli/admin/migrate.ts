import { programName } from '../../../lang/module/names.ts'
import { quoted } from '../../../lang/tools/visible.ts'
import type { KeyChange } from '../../../proto/gen/decree/v1/store.ts'
import { withCluster } from '../../admin/diagnosis.ts'
import { PROGRESS_PREFIX } from '../../admin/migration/batch-program.ts'
import { createMigrator, type MigrateOptions, type Migration } from '../../admin/migration/migrate.ts'
import { describeUnreadableWrites } from '../../admin/migration/readability.ts'
import { modulesOf } from '../../admin/modules/transports.ts'
import { countText } from '../../admin/words.ts'
import { confirm, NO_PROGRESS, type Progress, runAndReport, withRevisionBefore } from '../command-result.ts'
import { readSource } from '../modules/check-file.ts'
import { describeLogs, describeWrites } from '../output.ts'
import { clusterOf, type Define, explicitTimeoutOf, type SharedOptions, type Streams } from '../shared-options.ts'
import { reportOnSignal } from '../signals.ts'
import { checkArgument } from '../text-input.ts'

const CHANGED = 'the program has changed since the previous run; keys that were migrated then are not visited again'

interface MigrateCommandOptions extends SharedOptions {
  readonly progressKey?: string
  readonly allowPermanent?: boolean
  readonly allowPartial?: boolean
  readonly yes?: boolean
}

export function addMigrateCommand(define: Define, streams: Streams): void {
  define<MigrateCommandOptions>(
    'migrate <prefix> <file>',
    "calls a module's program once for each key that starts with PREFIX; resumes if it was interrupted",
    (given, [text = '', file = '']) => {
      const { dryRun, progressKey, allowPermanent, allowPartial, yes: allowUnreadable } = given
      const prefix = checkArgument(text, 'the prefix')
      const source = readSource(file, given.encoding)
      const module = given.module === undefined ? undefined : readSource(given.module, given.encoding)
      return runAndReport(given, streams, async (progress) => {
        const { onProgress, onCounted, onTried, warn } = createDisplay(progress, streams)
        const changes: KeyChange[] = []
        const access = clusterOf(given)
        const migrate = createMigrator(({ timeoutMs }, act) => withCluster(access, timeoutMs, act), modulesOf(access), {
          onCounted: progress === NO_PROGRESS ? undefined : onCounted,
          onTried,
          onWrite: (change) => changes.push(change),
          reportOnExit: reportOnSignal(streams),
        })
        const isAccepted = dryRun || allowUnreadable
        const onUnreadable: MigrateOptions['onUnreadable'] = async (examples) => {
          warn(describeUnreadableWrites(examples))
          if (!isAccepted) await confirm('Calls that read these records will fail.', 'migrate', false, streams)
        }
        const done = await migrate(prefix, source, {
          dryRun,
          progressKey,
          onProgress,
          module,
          allowPermanent,
          allowPartial,
          allowUnreadable,
          onUnreadable: isAccepted || (streams.stdin.isTTY && !given.json) ? onUnreadable : undefined,
          timeoutMs: explicitTimeoutOf(given),
        })
        const diff = done.writes === undefined ? [] : describeWrites(changes, done.writes.count)
        const at = progressKey ?? PROGRESS_PREFIX + (programName(source)?.split('.')[0] ?? 'MODULE')
        const result = {
          text: [summaryOf(done, prefix, at), ...describeLogs(done.logs), ...diff].join('\n'),
          fields: done,
        }
        return withRevisionBefore(result, done.wasFinished ? undefined : done.revisionBefore)
      })
    },
  )
    .option('--progress-key <key>', 'the key that records the progress (default: migration/MODULE)')
    .option('--module <file>', 'let the migration use the types, keys and indexes of this module (a file or directory)')
    .option('--allow-permanent', "accept writes that remove a key's expiry time or owner")
    .option('--allow-partial', 'accept that the migration misses archived records')
    .option('--yes', 'accept records that a deployed module cannot read')
}

/** Shows the progress, and prints each warning as soon as it applies. */
function createDisplay(progress: Progress, { stderr }: Streams) {
  const printed = new Set<string>()
  const meter = progress.meter('key', 'visited')
  const trial = progress.meter('key', 'tried')
  let all: number | undefined
  const warn = (warning: string): void => {
    if (printed.has(warning)) return
    printed.add(warning)
    progress.clear()
    stderr.write(`warning: ${warning}\n`)
  }
  return {
    warn,
    onCounted(count: number): void {
      all = count
    },
    onTried: ({ keys, skipped }: Migration) => trial(keys + skipped),
    onProgress({ keys, skipped, hasProgramChanged }: Migration): void {
      if (hasProgramChanged) warn(CHANGED)
      meter(keys + skipped, all)
    },
  }
}

function summaryOf(done: Migration, prefix: string, progressKey: string): string {
  const { keys, skipped, madePermanent, wasFinished, wroteNothing } = done
  const visited = `${countText(keys, 'key')} of ${quoted(prefix)} visited`
  const advice = `To run a corrected migration on all keys, delete the key ${quoted(progressKey)}, or pass a new --progress-key.`
  if (wasFinished) return `nothing to do: the migration has already finished, with ${visited}\n${advice}`
  return [
    visited,
    ...(wroteNothing ? ['the program wrote nothing'] : []),
    ...(skipped > 0 ? [`${countText(skipped, 'newer key')} skipped`] : []),
    ...(madePermanent > 0 ? [`${countText(madePermanent, 'key')} made permanent`] : []),
  ].join('; ')
}
