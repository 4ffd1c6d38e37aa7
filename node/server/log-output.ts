import { constants, fstatSync, openSync, writeSync } from 'node:fs'

/**
 * Writes `bytes`, starting at `offset`, and returns the number of bytes written. Throws the system error on failure.
 */
export type WriteBytes = (bytes: Uint8Array, offset: number) => number

/** If the output pipe is full, a write waits up to this many ms for space. After that, the line is dropped. */
const WAIT_MS_MAX = 100
const WAIT_MS = 5
/** The delay between attempts to report the number of dropped log lines. */
const REPORT_RETRY_MS = 1_000

/**
 * The destination of log lines. Each line is either written synchronously or dropped, so that a full disk, a closed
 * pipe or a hung reader cannot stop a healthy node.
 */
export class LogOutput {
  /** Called when output recovers, with the number of dropped lines and the reason for the last failed write. */
  onResumed: (lost: number, why: string) => void = () => {}
  readonly #writeBytes: WriteBytes
  #lost = 0
  #lastErrorCode = ''
  /** Whether the last line was written only in part. */
  #hasPartialLine = false
  /** Whether the last write failed. If so, the next write does not wait for a slow reader. */
  #hasFailed = false
  #timer: NodeJS.Timeout | undefined

  constructor(writeBytes: WriteBytes = writerTo()) {
    this.#writeBytes = writeBytes
  }

  write(line: string): void {
    if (!this.#tryWrite(line)) this.#lost += 1
    else if (this.#lost > 0) this.#reportDropped()
    if (this.#lost > 0) this.#timer ??= setTimeout(() => this.#reportDropped(), REPORT_RETRY_MS).unref()
  }

  /** Reports how many lines were dropped. Retries later if the report is dropped too. */
  #reportDropped(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    const lost = this.#lost
    this.#lost = 0
    this.onResumed(lost, this.#lastErrorCode)
    if (this.#lost > 0) this.#lost = lost
  }

  #tryWrite(line: string): boolean {
    const bytes = Buffer.from(this.#hasPartialLine ? `\n${line}` : line)
    let written = 0
    try {
      while (written < bytes.length) written += this.#writeSome(bytes, written)
      this.#hasPartialLine = false
      this.#hasFailed = false
      return true
    } catch (thrown) {
      this.#hasPartialLine ||= written > 0
      this.#hasFailed = true
      this.#lastErrorCode = (thrown as NodeJS.ErrnoException).code ?? String(thrown)
      return false
    }
  }

  #writeSome(bytes: Uint8Array, offset: number): number {
    for (let waitedMs = 0; ; waitedMs += WAIT_MS) {
      try {
        return this.#writeBytes(bytes, offset)
      } catch (thrown) {
        const isFullPipe = (thrown as NodeJS.ErrnoException).code === 'EAGAIN'
        if (!isFullPipe || this.#hasFailed || waitedMs >= WAIT_MS_MAX) throw thrown
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, WAIT_MS)
      }
    }
  }
}

const STANDARD_OUTPUT = 1

/**
 * Returns a non-blocking writer for standard output or another descriptor. Writes fail with `EAGAIN` if a pipe is full
 * or a terminal is stopped.
 */
export function writerTo(descriptor = STANDARD_OUTPUT): WriteBytes {
  const own = reopenNonBlocking(descriptor)
  return (bytes, offset) => writeSync(own, bytes, offset)
}

/**
 * Returns a non-blocking descriptor for the same output. A pipe or terminal is reopened, because other processes, such
 * as a shell, may share the original and expect it to block. A regular file's descriptor is returned unchanged: it
 * never blocks on a reader, and reopening it would lose the file position.
 */
function reopenNonBlocking(descriptor: number): number {
  if (fstatSync(descriptor).isFile()) return descriptor
  try {
    return openSync(`/dev/fd/${descriptor}`, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY)
  } catch {
    // Reopening fails for sockets (e.g. systemd's journal) and for other users' pipes. As a fallback, access
    // `process.stdout`, which causes Node.js to make standard output non-blocking until the process exits.
    void process.stdout
    return descriptor
  }
}
