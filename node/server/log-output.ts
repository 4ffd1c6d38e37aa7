import { constants, fstatSync, openSync, writeSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'

/**
 * Writes `bytes`, starting at `offset`, and returns the number of bytes written. Throws the system error on failure.
 */
export type WriteBytes = (bytes: Uint8Array, offset: number) => number

/** If the output pipe is full, a write waits up to this many ms for space. After that, the line is dropped. */
const WAIT_MS_MAX = 100
const WAIT_MS = 5
/** The delay between attempts to report the number of dropped log lines. */
const REPORT_RETRY_MS = 1_000
/** A pipe accepts a write of up to this size either completely or not at all. */
const ATOMIC_BYTES_MAX = 4_096
/** How many log lines can wait while the audit log is using the output. */
const QUEUED_LINES_MAX = 10_000

/**
 * The destination of log lines. Each line is either written synchronously or dropped, so that a full disk, a closed
 * pipe or a hung reader cannot stop a healthy node. A partly written line is completed before the next line begins.
 */
export class LogOutput {
  /** Called when output recovers, with the number of dropped lines and the reason for the last failed write. */
  onResumed: (lost: number, why: string) => void = () => {}
  /** When a line was last dropped, in ms since 1970; 0 if none was. */
  droppedMs = 0
  readonly #writeBytes: WriteBytes
  #lost = 0
  #lastErrorCode = ''
  /** The bytes that remain to be written. Each buffer ends with a line break. */
  #queue: Buffer[] = []
  #isAppending = false
  /** Whether the last line was written only in part. */
  #hasPartialLine = false
  /** Whether the last write failed. If so, the next write does not wait for a slow reader. */
  #hasFailed = false
  #timer: NodeJS.Timeout | undefined

  constructor(writeBytes: WriteBytes = writerTo()) {
    this.#writeBytes = writeBytes
  }

  write(line: string): void {
    if (!this.#tryWrite(line)) {
      this.#lost += 1
      this.droppedMs = Date.now()
    } else if (this.#lost > 0) this.#reportDropped()
    if (this.#lost > 0) this.#timer ??= setTimeout(() => this.#reportDropped(), REPORT_RETRY_MS).unref()
  }

  /** Writes audit lines, waiting in the background while the pipe is full. Log lines queue after them meanwhile. */
  async append(text: string): Promise<void> {
    this.#queue.push(Buffer.from(text))
    this.#isAppending = true
    while (!this.#drain(this.#writeBytes) && this.#lastErrorCode === 'EAGAIN')
      await pause(WAIT_MS, null, { ref: false })
    this.#isAppending = false
    if (this.#queue.length === 0) return
    this.#discardWholeLines()
    throw new Error(this.#lastErrorCode)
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
    if (this.#queue.length >= QUEUED_LINES_MAX) return false
    this.#queue.push(Buffer.from(line))
    if (this.#isAppending || this.#drain((bytes, offset) => this.#writeSome(bytes, offset))) return true
    this.#discardWholeLines()
    return false
  }

  #discardWholeLines(): void {
    const [first] = this.#queue
    this.#queue = first && this.#hasPartialLine ? [first.subarray(0, first.indexOf('\n') + 1)] : []
  }

  /** Writes the queue, and returns false if a write fails. */
  #drain(write: WriteBytes): boolean {
    try {
      for (let bytes = this.#queue[0]; bytes !== undefined; bytes = this.#queue[0]) {
        const end = bytes.lastIndexOf('\n', ATOMIC_BYTES_MAX - 1) + 1 || bytes.indexOf('\n') + 1 || bytes.length
        const written = write(bytes.subarray(0, end), 0)
        this.#hasPartialLine = written < end
        if (written < bytes.length) this.#queue[0] = bytes.subarray(written)
        else this.#queue.shift()
      }
      this.#hasFailed = false
      return true
    } catch (thrown) {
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
let shared: LogOutput | undefined

/** Returns the process's only writer to standard output. */
export function standardOutput(): LogOutput {
  shared ??= new LogOutput()
  return shared
}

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
