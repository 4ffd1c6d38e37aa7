import { credentialsOf } from '../../client/access.ts'
import { BackupWriter, type WriterOptions } from '../../client/cli/scheduled-backup/writer.ts'
import type { ScheduledBackup } from '../../client/cli/scheduled-backup/writer-state.ts'
import type { DecreeError } from '../../client/errors.ts'
import { waitFor } from './wait.ts'

/** Runs scheduled backups in this process. `next` removes the oldest of `events`, waiting for one if necessary. */
export function startWriter(
  address: string,
  directory: string,
  { token, ...options }: Partial<WriterOptions> & { readonly token?: string } = {},
) {
  const events: (ScheduledBackup | DecreeError)[] = []
  const access = async () => ({ servers: [address], credentials: credentialsOf({ token }) })
  const stopping = new AbortController()
  const warnings: string[] = []
  const all: WriterOptions = {
    everyMs: 3_600_000,
    keep: 48,
    report: (event) => events.push(event),
    warn: (warning) => warnings.push(warning),
    ...options,
  }
  const done = new BackupWriter(access, directory, all).run(stopping.signal)
  const stop = () => {
    stopping.abort()
    return done
  }
  return {
    events,
    warnings,
    done,
    stop,
    next: () => waitFor('a report', () => events.shift()),
    [Symbol.asyncDispose]: stop,
  }
}
