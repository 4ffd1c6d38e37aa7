import { systemReason } from '../admin/words.ts'

/**
 * Makes the process exit when a write to standard output fails, usually with an error message and status 1.
 *
 * A closed pipe is normal, as in `… | head -1`, so in that case we exit silently. To treat a closed pipe as a failure,
 * a command can set `process.exitCode` before it writes.
 *
 * Failed writes to standard error are ignored.
 */
export function exitOnOutputError(): void {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit()
    process.stderr.write(`error: standard output cannot be written: ${systemReason(error)}\n`)
    process.exit(1)
  })
  process.stderr.on('error', () => {})
}
