import { systemReason } from '../admin/words.ts'

/**
 * Makes the process exit when a write to standard output fails.
 *
 * A closed pipe is normal, as in `… | head -1`, so we exit silently. A command can treat that as a failure by setting
 * `process.exitCode` before it writes. For any other error, we print a message and exit with status 1.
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
