import { systemReason } from '../admin/words.ts'

/**
 * Makes the process exit when standard output cannot be written. If the reader closed the pipe, as `… | head -1` does,
 * the process exits silently with status 0, unless the command has set another status because its output must be
 * complete. Any other error, such as a full disk, is reported on standard error with exit status 1.
 *
 * If standard error cannot be written, the messages are lost but the command continues.
 */
export function exitOnOutputError(): void {
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') process.exit()
    process.stderr.write(`error: standard output cannot be written: ${systemReason(error)}\n`)
    process.exit(1)
  })
  process.stderr.on('error', () => {})
}
