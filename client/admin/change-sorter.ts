import { randomUUID } from 'node:crypto'
import { closeSync, openSync, readSync, unlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { compareKeys, sortsByCodeUnit } from '../../lang/value-operations.ts'
import { KeyChange } from '../../proto/gen/decree/v1/store.ts'
import { encodeToSharedBuffer } from '../../proto/wire/encode.ts'
import { WireReader } from '../../proto/wire/reader.ts'
import { DecreeError } from '../errors.ts'
import { Output } from '../wire/output.ts'
import { systemReason } from './words.ts'

/** Changes move to a temporary file when they occupy this much memory. */
const HELD_BYTES_MAX = 24 * 2 ** 20
/** The memory that a key needs besides its text. */
const KEY_BYTES = 80
const BLOCK_BYTES = 64 * 1024
/**
 * This many runs are merged into one, because each needs a descriptor, and a block while it is read. Merged runs are not merged
 * again: that would block the process for minutes, and a node closes a connection that is silent for so long.
 */
const RUNS_MAX = 32

/** Returns the next change in key order, or undefined at the end. */
export type Cursor = () => KeyChange | undefined

export class TemporaryFileError extends DecreeError {
  constructor(cause: unknown) {
    const remedy = 'free up disk space there, or set TMPDIR to another directory'
    const message = `a temporary file in ${tmpdir()} cannot be used: ${systemReason(cause)}; ${remedy}`
    super('invalid_argument', message, { cause })
  }
}

/** An external sort that keeps the last change to each key. Methods and cursors can throw `TemporaryFileError`. */
export class ChangeSorter {
  readonly #heldBytesMax: number
  /** Oldest first. */
  readonly #runs: Run[] = []
  readonly #held = new Output()
  /** Where each key's last change begins in `#held`. */
  readonly #offsets = new Map<string, number>()
  #sorted: readonly number[] | undefined
  #keyBytes = 0

  constructor(heldBytesMax = HELD_BYTES_MAX) {
    this.#heldBytesMax = heldBytesMax
  }

  /** Copies the change. Must not be called after `cursor`. */
  add(change: KeyChange): void {
    const { size } = this.#offsets
    if (this.#offsets.set(change.key, this.#held.length).size > size) this.#keyBytes += KEY_BYTES + change.key.length
    this.#held.append(encodeChange(change))
    if (this.#held.length + this.#keyBytes >= this.#heldBytesMax) this.#spill()
  }

  /** Starts reading. Several cursors can be in use at the same time. */
  cursor(): Cursor {
    this.#sorted ??= this.#sort()
    const offsets = this.#sorted.values()
    const reader = new WireReader(this.#held.bytes)
    const held: Cursor = () => {
      const { value } = offsets.next()
      if (value === undefined) return undefined
      reader.pos = value
      return KeyChange.decode(reader, reader.uint32())
    }
    return mergeCursors([...this.#runs.map((run) => run.cursor()), held])
  }

  *[Symbol.iterator](): Generator<KeyChange> {
    const next = this.cursor()
    for (let change = next(); change; change = next()) yield change
  }

  close(): void {
    for (const run of this.#runs) run.close()
  }

  #sort(): readonly number[] {
    const keys = [...this.#offsets.keys()]
    keys.sort(keys.every(sortsByCodeUnit) ? undefined : compareKeys)
    const offsets = keys.map((key) => this.#offsets.get(key) ?? 0)
    this.#offsets.clear()
    return offsets
  }

  #spill(): void {
    const reader = new WireReader(this.#held.bytes)
    let run = this.#addRun(0)
    for (const offset of this.#sort()) {
      reader.pos = offset
      run.append(reader.source.subarray(offset, reader.partEnd(this.#held.length)))
    }
    run.flush()
    this.#held.length = this.#keyBytes = 0
    if (this.#runs.at(-RUNS_MAX)?.level === run.level) {
      const next = mergeCursors(this.#runs.slice(-RUNS_MAX).map((each) => each.cursor()))
      run = this.#addRun(run.level + 1)
      for (let change = next(); change; change = next()) run.append(encodeChange(change))
      run.flush()
      for (const merged of this.#runs.splice(-1 - RUNS_MAX, RUNS_MAX)) merged.close()
    }
  }

  #addRun(level: number): Run {
    const run = new Run(level)
    this.#runs.push(run)
    return run
  }
}

/** If several cursors have the same key, the last one wins. */
export function mergeCursors(cursors: readonly Cursor[]): Cursor {
  if (cursors.length <= 1) return cursors[0] ?? (() => undefined)
  const half = cursors.length >> 1
  const nextOlder = mergeCursors(cursors.slice(0, half))
  const nextNewer = mergeCursors(cursors.slice(half))
  let older = nextOlder()
  let newer = nextNewer()
  return () => {
    const order = older === undefined ? 1 : newer === undefined ? -1 : compareKeys(older.key, newer.key)
    const first = order < 0 ? older : newer
    if (order <= 0) older = nextOlder()
    if (order >= 0) newer = nextNewer()
    return first
  }
}

function encodeChange(change: KeyChange): Uint8Array {
  return encodeToSharedBuffer((writer) => KeyChange.encode(change, writer.fork()).join())
}

/** Sorted changes in a file that has no name, so that the system frees it even if the process is killed. */
class Run {
  readonly level: number
  readonly #block = new Output()
  readonly #blockLengths: number[] = []
  #descriptor: number

  constructor(level: number) {
    this.level = level
    const path = join(tmpdir(), `decree-${randomUUID()}`)
    this.#descriptor = explainFailure(() => openSync(path, 'wx+', 0o600))
    explainFailure(() => unlinkSync(path))
  }

  append(encoded: Uint8Array): void {
    if (this.#block.length >= BLOCK_BYTES) this.flush()
    this.#block.append(encoded)
  }

  flush(): void {
    const { bytes, length } = this.#block
    explainFailure(() => writeFileSync(this.#descriptor, bytes.subarray(0, length)))
    this.#blockLengths.push(length)
    this.#block.clear()
  }

  cursor(): Cursor {
    let index = 0
    let position = 0
    let reader = new WireReader(Buffer.alloc(0))
    return () => {
      if (reader.pos === reader.len) {
        const length = this.#blockLengths[index++]
        if (length === undefined) return undefined
        const block = Buffer.allocUnsafe(length)
        if (explainFailure(() => readSync(this.#descriptor, block, 0, length, position)) < length)
          throw new TemporaryFileError('it is truncated')
        position += length
        reader = new WireReader(block)
      }
      return KeyChange.decode(reader, reader.uint32())
    }
  }

  close(): void {
    if (this.#descriptor >= 0) closeSync(this.#descriptor)
    // A remaining cursor must fail, because another file can get the same number.
    this.#descriptor = -1
  }
}

function explainFailure<T>(access: () => T): T {
  try {
    return access()
  } catch (error) {
    throw new TemporaryFileError(error)
  }
}
