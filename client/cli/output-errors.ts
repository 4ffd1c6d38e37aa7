import { systemReason } from '../admin/words.ts'

/**
 * Makes the process exit when a write to standard output fails.
 *
 * If the reader closed the pipe, as `… | head -1` does, the process exits silently, by default with status 0. A command
 * can set another status in advance if truncated output should count as a failure. Any other error, such as a full
 * disk, is reported on standard error with exit status 1.
 *
 * If a write to standard error fails, the message is lost but the command continues.
 */
export function exitOnOutputError(): void {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit()
    process.stderr.write(`error: standard output cannot be written: ${systemReason(error)}\n`)
    process.exit(1)
  })
  process.stderr.on('error', () => {})
}
