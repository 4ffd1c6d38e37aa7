import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import type { Readable } from 'node:stream'
import { reasonOf } from '../../../proto/util/reason.ts'
import { DecreeError } from '../../errors.ts'
import type { Input } from '../../value.ts'
import { UsageError } from '../usage.ts'
import { createRowParser } from './columns.ts'
import type { Convert } from './declared.ts'
import { readEtcd, readJson, readLines } from './json-reader.ts'
import { layoutOf } from './layout.ts'
import { withoutNullMarks } from './null-marks.ts'
import type { ReadOptions } from './options.ts'
import { splitRows } from './postgres-csv.ts'
import { readPostgresTable } from './postgres-import.ts'
import { createFieldWarner, type Entry, type ParsedRecord } from './record.ts'
import { readTable } from './table-reader.ts'
import { decodeStream } from './text-stream.ts'

/** The length of the text sample that is used to detect a file's format, in UTF-16 code units. */
const SAMPLE_UNITS = 2 ** 18
/** The maximum sample length for a file whose first line is longer than `SAMPLE_UNITS`. */
const LONG_SAMPLE_UNITS = 2 ** 23

/** The file name that denotes standard input. */
const STDIN = '-'

/** Where an entry came from: the file name and the parsed record. Used to report the entry if it is rejected. */
export interface Origin {
  readonly name: string
  readonly found: ParsedRecord
  /** The header row if the file is a table, otherwise empty. */
  readonly head: string
}

/** Creates a reader for the input files of an import. */
export function createSource(files: readonly string[], stdin: Readable, options: ReadOptions) {
  /** Bytes read so far. Files are read twice, first by `check` and then by `entries`; the count restarts in between. */
  let read = 0

  async function* bytesOf(file: string, onChunk?: (chunk: Uint8Array) => void): AsyncGenerator<Uint8Array> {
    const stream = file === STDIN ? stdin : createReadStream(file)
    try {
      for await (const chunk of stream as AsyncIterable<Uint8Array>) {
        read += chunk.length
        onChunk?.(chunk)
        yield chunk
      }
    } catch (error) {
      throw new UsageError(`${file} cannot be read: ${reasonOf(error)}.`)
    }
  }

  /**
   * Opens an input file. The caller can read it either as text (`texts`) or as entries (`found`). Throws `UsageError`
   * if the file as a whole is unreadable.
   *
   * @param onNote receives warnings about columns or fields that might be misinterpreted
   * @param onChunk receives the raw bytes as they are read
   */
  async function open(file: string, onNote: (text: string) => void, onChunk?: (chunk: Uint8Array) => void) {
    const name = file === STDIN ? 'standard input' : file
    const returnLines = new Set<number>()
    // Only `readTable` empties the set, and `check` does not run it.
    let tracksReturns = onChunk === undefined
    const returns =
      options.format === 'postgres-csv' ? 'keep' : (line: number) => tracksReturns && returnLines.add(line)
    const texts = decodeStream(bytesOf(file, onChunk), name, options.encoding, returns)
    let sample = ''
    while (sample.length < SAMPLE_UNITS || (sample.length < LONG_SAMPLE_UNITS && !sample.trimStart().includes('\n'))) {
      const { done, value } = await texts.next()
      if (done === true) break
      sample += value
    }
    const layout = layoutOf(sample, name, options)
    tracksReturns &&= layout.type === 'table'
    const whole = (async function* () {
      yield sample
      yield* texts
    })()
    const all = layout.type === 'table' ? withoutNullMarks(whole, name) : whole
    const note = createFieldWarner((text) => onNote(`${name}: ${text}`), options.allow)
    const reading = (): AsyncIterable<readonly ParsedRecord[]> => {
      switch (layout.type) {
        case 'table': {
          const { head } = layout
          const entryOf = createRowParser(head, options, `${name}:${head.line}`, note)
          return readTable(all, name, head, entryOf, returnLines)
        }
        case 'postgres':
          return readPostgresTable(all, name, layout.head.raw, options, note)
        case 'lines':
          return readLines(all, name, note, options.key)
        case 'json':
          if (layout.mayBeConsul)
            note('field', 'value', 'looks like base64, and is stored as it is; to decode it, use --format consul')
          return readJson(all, name, layout, note, options.key)
        case 'etcd':
          return readEtcd(all, name, note)
      }
    }
    return { name, head: 'head' in layout ? layout.head.raw : '', texts: all, note, found: reading() }
  }

  return {
    get bytes(): number {
      return read
    },
    /** Whether the files can be read a second time. */
    isRepeatable: !files.includes(STDIN),
    /**
     * Makes a first pass over the files without parsing their entries. Throws `UsageError` if a file is unreadable,
     * e.g. because of its encoding.
     *
     * Returns the total size and a hash that identifies the import. The hash covers the file contents, the options and
     * `purpose`, which is the key prefix.
     */
    async check(purpose: string, onProgress: () => void): Promise<{ readonly bytes: number; readonly hash: string }> {
      const hash = createHash('sha256').update(
        JSON.stringify([{ ...options, target: options.target?.columns }, purpose]),
      )
      for (const file of files) {
        const each = createHash('sha256')
        const onChunk = (chunk: Uint8Array) => each.update(chunk)
        const { texts } = await open(file, () => {}, onChunk)
        for await (const _ of options.format === 'postgres-csv' ? splitRows(texts, file) : texts) onProgress()
        hash.update(each.digest())
      }
      const bytes = read
      read = 0
      return { bytes, hash: hash.digest('hex') }
    },
    /**
     * Reads the entries of all files, prepending `prefix` to each key, and applies `convert`. `onFault` receives each invalid record and the
     * reason. `onNote` receives warnings about possibly misinterpreted values.
     */
    async *entries(
      prefix: string,
      onFault: (origin: Origin, why: string) => void,
      onNote: (text: string) => void,
      convert: Convert = (entry) => entry,
    ): AsyncGenerator<readonly [key: string, value: Input, origin: Origin, expiresMs: number | null]> {
      for (const file of files) {
        const { name, head, note, found } = await open(file, onNote)
        for await (const all of found) {
          for (const each of all) {
            const entry = converted(each.entry, prefix, (given) => convert(given, note, each))
            const origin = { name, found: each, head }
            if (typeof entry === 'string') onFault(origin, entry)
            else yield [entry[0], entry[1], origin, entry[2]]
          }
        }
      }
    },
  }
}

function converted(entry: Entry | string, prefix: string, convert: (entry: Entry) => Entry | string): Entry | string {
  try {
    return typeof entry === 'string' ? entry : convert([prefix + entry[0], entry[1], entry[2]])
  } catch (error) {
    // The value cannot be encoded.
    if (error instanceof DecreeError) return error.message
    throw error
  }
}

export type Source = ReturnType<typeof createSource>
