import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** The unit in which a disk loses or misplaces data. */
export const PAGE_BYTES = 4096
const DATA_FILE = 'data.mdb'

/** The contents of a data directory, by relative path. */
export type Files = ReadonlyMap<string, Buffer>

/** The bytes of a file from `start` (inclusive) to `end` (exclusive). */
export interface Region {
  readonly file: string
  readonly start: number
  readonly end: number
  /** What the bytes hold, such as `key` or `log tail`. */
  readonly part: string
  readonly table?: string
}

/** Reads a data directory, except for the files that the node has set aside. */
export function readFiles(directory: string): Files {
  const files = new Map<string, Buffer>()
  for (const name of readdirSync(directory, { recursive: true }).map(String).sort()) {
    const path = join(directory, name)
    try {
      if (!name.startsWith('damaged/') && statSync(path).isFile()) files.set(name, readFileSync(path))
    } catch (error) {
      // A running node renames its log segments.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
    }
  }
  return files
}

// The layout of LMDB's pages on 64-bit little-endian machines. The names in comments are those in mdb.c.
const PAGE = { flags: 18, pointerBytes: 20, header: 24, isBranch: 1 } // MDB_page_header
const META = { mapBytes: 40, pageBytes: 48, freeRoot: 88, catalogRoot: 136, lastPage: 144, commit: 152, end: 168 } // MDB_meta
const NODE = { flags: 4, keyBytes: 6, header: 8, isOverflow: 1, isTable: 2, overflowBytes: 24 } // MDB_node
const TABLE_ROOT = 40 // MDB_db

/** Returns the bytes of the data file that are reachable from its newest meta page. */
export function tableRegions(files: Files): readonly Region[] {
  const bytes = files.get(DATA_FILE) ?? Buffer.alloc(0)
  const regions: Region[] = []
  const visited = new Set<number>()
  const numberAt = (offset: number) => Number(bytes.readBigUInt64LE(offset))
  const pageBytes = bytes.readUInt32LE(META.pageBytes)
  const visit = (number: number, table: string, isInternal: boolean): void => {
    const page = number * pageBytes
    // The root of an empty tree is beyond the file. The other checks skip harmless damage from earlier trials.
    if (page + pageBytes > bytes.length || visited.has(number)) return
    visited.add(number)
    const add = (part: string, start: number, length: number) => {
      if (length === 0 || start + length > bytes.length) return
      regions.push({ file: DATA_FILE, start, end: start + length, ...(isInternal ? { part: table } : { part, table }) })
    }
    const isBranch = (bytes.readUInt16LE(page + PAGE.flags) & PAGE.isBranch) !== 0
    const pointerBytes = bytes.readUInt16LE(page + PAGE.pointerBytes)
    if (PAGE.header + pointerBytes > pageBytes) return
    add(isBranch ? 'branch' : 'leaf header', page, PAGE.header + pointerBytes)
    for (let pointer = 0; pointer < pointerBytes; pointer += 2) {
      const node = page + PAGE.header + bytes.readUInt16LE(page + PAGE.header + pointer)
      const key = node + NODE.header
      if (key > page + pageBytes) continue
      const value = key + bytes.readUInt16LE(node + NODE.keyBytes)
      if (value > page + pageBytes) continue
      if (isBranch) {
        add('branch', node, value - node)
        visit(bytes.readUIntLE(node, 6), table, isInternal)
        continue
      }
      const flags = bytes.readUInt16LE(node + NODE.flags)
      add('row header', node, NODE.header)
      add('key', key, value - key)
      add('value', value, flags & NODE.isOverflow ? NODE.overflowBytes : bytes.readUInt32LE(node))
      if (flags & NODE.isOverflow) add('overflow', numberAt(value) * pageBytes, PAGE.header + bytes.readUInt32LE(node))
      if (table === 'free list' && !(flags & NODE.isOverflow)) {
        // Damage to the lowest byte turns a page number into another plausible one.
        const end = Math.min(value + bytes.readUInt32LE(node), page + pageBytes)
        for (let start = value + 8; start < end; start += 8)
          regions.push({ file: DATA_FILE, start, end: start + 1, part: 'free page number' })
      }
      if (flags & NODE.isTable && table === 'catalog') {
        visit(numberAt(value + TABLE_ROOT), bytes.toString('latin1', key, value).replaceAll('\0', ''), false)
      }
    }
  }
  const meta = numberAt(META.commit) > numberAt(pageBytes + META.commit) ? 0 : pageBytes
  regions.push({ file: DATA_FILE, start: meta, end: meta + META.end, part: 'meta page' })
  for (const field of [META.mapBytes, META.pageBytes, META.freeRoot, META.catalogRoot, META.lastPage, META.commit])
    regions.push({ file: DATA_FILE, start: meta + field, end: meta + field + 4, part: 'meta field' })
  visit(numberAt(meta + META.freeRoot), 'free list', true)
  visit(numberAt(meta + META.catalogRoot), 'catalog', true)
  return regions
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
