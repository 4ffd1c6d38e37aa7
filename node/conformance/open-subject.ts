import assert from 'node:assert/strict'
import type { LogPosition, OpenStorage, Row, RowChange, Storage, Table, WriteAheadLog } from '../store/index.ts'
import { withTimeout } from './until.ts'

const STORE_ID = new Uint8Array(16).fill(7)

/** A promise-based wrapper around the callback API of `OpenStorage`. */
export class OpenSubject {
  readonly opened: OpenStorage
  /** Rejects when the storage reports that it has failed. */
  readonly #failed: Promise<never>
  #log: WriteAheadLog | null = null

  static async open(storage: Storage): Promise<OpenSubject> {
    let fail: (failure: unknown) => void = () => undefined
    const failed = new Promise<never>((_, reject) => {
      fail = reject
    })
    // Avoid an unhandled rejection if the storage fails while no operation is in progress.
    failed.catch(() => undefined)
    const opened = await withTimeout(storage.open(fail), 'the storage is not open')
    await withTimeout(Promise.resolve(opened.begin?.()), 'the storage does not begin')
    return new OpenSubject(opened, failed)
  }

  private constructor(opened: OpenStorage, failed: Promise<never>) {
    this.opened = opened
    this.#failed = failed
  }

  get log(): WriteAheadLog {
    assert.ok(this.#log !== null, 'the test has not opened the log')
    return this.#log
  }

  /** Creates a new log and returns its start position. */
  async begin(): Promise<LogPosition> {
    const begun = new Promise<WriteAheadLog>((resolve) => this.opened.log.begin(STORE_ID, resolve))
    this.#log = await this.withTimeout(begun, 'the new log is not ready')
    return this.#log.position
  }

  /** Reads the log after `from` and reopens it for appending. Returns the records read. */
  async resume(from: LogPosition): Promise<readonly Uint8Array[]> {
    const reading = this.opened.log.read(STORE_ID, from)
    const records = [...reading.records()].map((record) => Uint8Array.from(record))
    const resumed = new Promise<WriteAheadLog>((resolve) => reading.resume(resolve))
    this.#log = await this.withTimeout(resumed, 'the log is not ready')
    return records
  }

  /** Resolves when the record is durable. */
  append(record: Uint8Array): Promise<void> {
    return this.#write('a record', 'append', (done) => this.log.append(record, () => done(null)))
  }

  /** Resolves when the changes are durable. */
  commit(changes: readonly RowChange[]): Promise<void> {
    return this.#write('a commit', 'commit', (done) => this.opened.tables.commit(changes, done))
  }

  #write(what: string, method: string, begin: (done: (failure: unknown) => void) => void): Promise<void> {
    const durable = new Promise<void>((resolve, reject) => {
      let hasReturned = false
      begin((failure) => {
        if (!hasReturned) reject(new Error(`${what} is reported before \`${method}\` has returned`))
        else if (failure !== null) reject(failure)
        else resolve()
      })
      hasReturned = true
    })
    return this.withTimeout(durable, `${what} is not reported as durable`)
  }

  /** All rows of a table as text. */
  rows(table: Table): readonly string[] {
    return textsOf(this.opened.tables.scan(table, new Uint8Array(), new Uint8Array()))
  }

  close(): Promise<void> {
    return withTimeout(this.opened.close(false), 'the storage does not close')
  }

  /** Resolves with the result of `work`. Rejects if the storage fails or `work` times out. */
  withTimeout<T>(work: Promise<T>, timeoutMessage: string): Promise<T> {
    return withTimeout(Promise.race([work, this.#failed]), timeoutMessage)
  }
}

export function bytesOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'latin1'))
}

/** Formats each row as `key=value`. */
export function textsOf(rows: Iterable<Row>): readonly string[] {
  return Array.from(rows, ({ key, value }) => `${latin1Of(key)}=${latin1Of(value)}`)
}

export function latin1Of(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1')
}

/** Builds a row change, by default for the `entries` table. */
export function put(key: string, value: string | null, table: Table = 'entries'): RowChange {
  return { table, key: bytesOf(key), value: value === null ? null : bytesOf(value) }
}
