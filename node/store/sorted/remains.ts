import { isBadSector, StoreError } from '../errors.ts'
import { BlockReader, keyText, TOMBSTONE } from '../format/block.ts'
import type { Table } from '../tables.ts'
import { FileReader } from './file-reader.ts'
import { EXTENT_BYTES, extentIn } from './file-writer.ts'
import { type Files, readAll } from './files.ts'
import { hashKey, mayContain } from './filter.ts'
import { keyAfterPrefix, keyOf, keyOfText } from './key.ts'
import { type FileInfo, jobOf, newestList, type Run } from './list.ts'
import type { Settings } from './settings.ts'

/** A range of keys in a file that cannot be read. Both ends are included. */
interface Hole {
  readonly file: FileInfo
  readonly from: string
  to: string
}

interface StoredVersion {
  readonly key: string
  /** Null for a tombstone. */
  readonly value: Buffer | null
  readonly file: FileInfo
}

/** What remains of one key. */
export interface Remnant {
  readonly key: Buffer
  /** The values that may be the current one. With a list, there is exactly one. */
  readonly values: readonly Buffer[]
  /** Whether a newer version may be in a hole. */
  readonly isSuspect: boolean
}

/** Reads whatever is intact in a directory of sorted files, and changes nothing. The caller must call `close`. */
export class Remains {
  /** Without a list, the order of the files is unknown, and so is whether any are missing. */
  readonly hasList: boolean
  readonly #reader: FileReader
  /** Newest first. */
  readonly #runs: readonly Run[]
  /** The files whose filter is unreadable. */
  readonly #unfiltered = new Set<FileInfo>()

  constructor(files: Files, settings: Settings, sizeOf: (name: string) => number) {
    this.#reader = new FileReader(files, settings, { corrected: () => undefined, lost: () => undefined })
    const list = unlessCorrupt(() => newestList(files, () => undefined))
    this.hasList = list !== undefined
    const names = files.names().filter((name) => jobOf(name) !== undefined)
    this.#runs = list?.runs.toReversed() ?? packed(names.flatMap((name) => this.#describe(files, name, sizeOf(name))))
  }

  /** Yields a table's live keys in order. Calls `onHole` with the ends of each unreadable range, or null for no end. */
  *rows(table: Table, onHole?: (from: Buffer | null, to: Buffer | null) => void): Generator<Remnant> {
    const low = keyOf(table, new Uint8Array())
    const high = keyAfterPrefix(low).text
    const sources = this.#runs.map((run) => {
      const holes: Hole[] = []
      const versions = this.#versions(run, low.text, high, holes)
      return { holes, versions, next: versions.next().value, passed: 0 }
    })
    for (;;) {
      let key = high
      for (const { next } of sources) if (next !== undefined && next.key < key) key = next.key
      if (key === high) break
      const found: StoredVersion[] = []
      let isSuspect = false
      for (const source of sources) {
        // A source has recorded all holes before its next key.
        while ((source.holes[source.passed]?.to ?? key) < key) source.passed += 1
        if (found.length === 0 || !this.hasList) isSuspect ||= this.#mayHide(source.holes[source.passed], key)
        if (source.next?.key !== key) continue
        found.push(source.next)
        source.next = source.versions.next().value
      }
      // A later job has usually written a later version.
      if (!this.hasList) found.sort((a, b) => (jobOf(b.file.name) ?? 0) - (jobOf(a.file.name) ?? 0))
      if (found[0]?.value === null) continue
      const values = found.slice(0, this.hasList ? 1 : undefined).flatMap(({ value }) => value ?? [])
      yield { key: keyOfText(key.slice(1)).bytes, values, isSuspect }
    }
    const endOf = (key: string) => (key > low.text && key < high ? keyOfText(key.slice(1)).bytes : null)
    for (const { from, to } of sources.flatMap(({ holes }) => holes)) onHole?.(endOf(from), endOf(to))
  }

  close(): void {
    this.#reader.close()
  }

  *#versions(run: Run, low: string, high: string, holes: Hole[]): Generator<StoredVersion, undefined> {
    for (const file of run.filter(({ first, last }) => last >= low && first < high)) {
      const index = unlessCorrupt(() => this.#reader.read(file, file.index))
      if (index === undefined) holes.push({ file, from: file.first, to: file.last })
      let from = file.first
      let hole: Hole | undefined
      for (const blocks = index && new BlockReader().open(index); blocks?.next() && from < high; ) {
        const to = keyText(blocks)
        if (to < from) continue
        const block = to < low ? null : unlessCorrupt(() => this.#reader.read(file, extentIn(blocks)))
        if (block !== undefined) hole = undefined
        else if (hole !== undefined) hole.to = to
        else {
          hole = { file, from, to }
          holes.push(hole)
        }
        for (const row = block && new BlockReader().open(block); row?.next(); ) {
          const key = keyText(row)
          const value = row.kind === TOMBSTONE ? null : row.bytes.subarray(row.valueStart, row.valueEnd)
          if (key >= file.first && key >= low && key < high) yield { key, value, file }
        }
        from = to
      }
    }
  }

  #mayHide(hole: Hole | undefined, key: string): boolean {
    if (hole === undefined || key < hole.from) return false
    const filter = this.#unfiltered.has(hole.file) ? undefined : unlessCorrupt(() => this.#reader.filter(hole.file))
    if (filter === undefined) this.#unfiltered.add(hole.file)
    return filter === undefined || mayContain(filter, hashKey(keyOfText(key).bytes, key.length))
  }

  /** Describes a file from its footer. Returns nothing if the file is unfinished, or its footer or index is damaged. */
  #describe(files: Files, name: string, size: number): Run {
    const footer = Buffer.alloc(2 * EXTENT_BYTES)
    const opened = files.open(name)
    try {
      readAll(opened, footer, Math.max(0, size - footer.length))
    } catch (thrown) {
      if (isBadSector(thrown)) return []
      throw thrown
    } finally {
      opened.close()
    }
    const index = extentIn({ bytes: footer, valueStart: 0 })
    const filter = extentIn({ bytes: footer, valueStart: EXTENT_BYTES })
    const offset = filter.offset + filter.length
    if (index.length === 0 || index.offset + index.length !== filter.offset || offset > size) return []
    const parity = { offset, length: size - offset, checksum: 0 }
    const file = { name, first: '', last: '', rowBytes: 0, tombstones: 0, index, filter, parity }
    const blocks = unlessCorrupt(() => new BlockReader().open(this.#reader.read(file, index)))
    if (!blocks?.next()) return []
    const firstRow = unlessCorrupt(() => new BlockReader().open(this.#reader.read(file, extentIn(blocks))))
    blocks.last()
    return [{ ...file, first: firstRow?.next() ? keyText(firstRow) : '', last: keyText(blocks) }]
  }
}

/** Distributes files over few runs. */
function packed(files: Run): readonly Run[] {
  const runs: FileInfo[][] = []
  for (const file of files.toSorted((a, b) => (a.first < b.first ? -1 : 1))) {
    const run = runs.find((each) => (each.at(-1) as FileInfo).last < file.first)
    if (run === undefined) runs.push([file])
    else run.push(file)
  }
  return runs
}

function unlessCorrupt<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (thrown) {
    if (thrown instanceof StoreError && thrown.code === 'corrupt') return undefined
    throw thrown
  }
}
