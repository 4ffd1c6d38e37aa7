import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { DATA_FILE } from '../../node/store/directory/directory.ts'
import { BlockReader, keyText } from '../../node/store/format/block.ts'
import { EXTENT_BYTES, extentIn } from '../../node/store/sorted/file-writer.ts'
import { decodeList, type Extent, type FileInfo, LIST_FILES } from '../../node/store/sorted/list.ts'
import { TABLES } from '../../node/store/tables.ts'

/** The unit in which a disk loses or misplaces data. */
export const PAGE_BYTES = 4096
const FOOTER_BYTES = 2 * EXTENT_BYTES

/** The contents of a data directory, by relative path. */
export type Files = ReadonlyMap<string, Buffer>

/** The bytes of a file from `start` (inclusive) to `end` (exclusive). */
export interface Region {
  readonly file: string
  readonly start: number
  readonly end: number
  /** What the bytes hold, such as `index` or `log tail`. */
  readonly part: string
  readonly table?: string
  /** The range of the engine's keys that cannot be read without these bytes. */
  readonly keys?: Pick<FileInfo, 'first' | 'last'>
}

/** Reads a data directory, except for the files that the node has set aside. */
export function readFiles(directory: string): Files {
  const files = new Map<string, Buffer>()
  for (const name of readdirSync(directory, { recursive: true }).map(String).sort()) {
    const path = join(directory, name)
    try {
      if (!name.startsWith('damaged/') && statSync(path).isFile()) files.set(name, readFileSync(path))
    } catch (error) {
      // A running node renames its log segments, and deletes merged files.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
  return files
}

/** Returns the stub, both lists, and each part of the files in the newer list. The sorted files must be intact. */
export function tableRegions(files: Files): readonly Region[] {
  const contentOf = (file: string) => files.get(file) ?? Buffer.alloc(0)
  const whole = (file: string, part: string): Region => ({ file, start: 0, end: contentOf(file).length, part })
  const lists = LIST_FILES.flatMap((file) => decodeList(contentOf(file), file) ?? [])
  const [newest] = lists.sort((a, b) => b.sequence - a.sequence)
  const parts = newest?.runs.flat().flatMap((file) => partsOf(file, contentOf(file.name))) ?? []
  // An earlier trial may have emptied the stub, which only a start rewrites.
  return [whole(DATA_FILE, 'stub'), ...LIST_FILES.map((file) => whole(file, 'list')), ...parts].filter(
    ({ end }) => end > 0,
  )
}

function partsOf({ name, first, last, index, filter, parity }: FileInfo, bytes: Buffer): readonly Region[] {
  const region = (part: string, { offset, length }: Omit<Extent, 'checksum'>): Region => ({
    file: name,
    start: offset,
    end: offset + length,
    part,
  })
  const blocks: Region[] = []
  for (const row = new BlockReader().open(bytes.subarray(index.offset, filter.offset)); row.next(); ) {
    const keys = { first: blocks.at(-1)?.keys?.last ?? first, last: keyText(row) }
    blocks.push({ ...region('block', extentIn(row)), table: TABLES[keys.first.charCodeAt(0)]!, keys })
  }
  const footerStart = parity.offset + parity.length - FOOTER_BYTES
  return [
    ...blocks,
    { ...region('index', index), keys: { first, last } },
    region('filter', filter),
    region('parity', { offset: parity.offset, length: footerStart - parity.offset }),
    region('footer', { offset: footerStart, length: FOOTER_BYTES }),
  ]
}

/**
 * Returns the bytes of the log that were written since `checkpointed` was read, which recovery must replay. Comparing
 * the files, instead of parsing them, works with the log format of any release.
 */
export function logRegions(files: Files, checkpointed: Files): readonly Region[] {
  return [...files].flatMap(([file, bytes]) => {
    if (!/^journal-\d+$/.test(file)) return []
    const before = checkpointed.get(file) ?? Buffer.alloc(bytes.length)
    const regions: Region[] = []
    for (let page = 0; page < bytes.length; page += PAGE_BYTES) {
      let start = page
      let end = Math.min(page + PAGE_BYTES, bytes.length)
      if (bytes.subarray(start, end).equals(before.subarray(start, end))) continue
      while (start < end && bytes[start] === before[start]) start += 1
      while (start < end && bytes[end - 1] === before[end - 1]) end -= 1
      regions.push({ file, start, end, part: page === 0 ? 'log header' : 'log frames' })
    }
    return regions.map((one) =>
      one === regions.at(-1) && one.start >= PAGE_BYTES ? { ...one, part: 'log tail' } : one,
    )
  })
}
