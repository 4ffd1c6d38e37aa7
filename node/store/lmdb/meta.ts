import { fstatSync, readSync } from 'node:fs'
import { isBadSector } from '../errors.ts'

// An LMDB file begins with two meta pages, to which commits alternate. The page with the higher commit number is current.

/** Releases up to 0.3.0 used the machine's page size, and later ones the first of these. */
export const PAGE_SIZES = [4096, 8192, 16_384, 32_768, 65_536] as const
export const META_PAGES = 2
export const MAGIC = 0xbeefc0de
export const VERSION = 2

/** The header of every page has the page's number, the commit that wrote it, its flags, and the bounds of its free space. */
export const HEADER = { number: 0, commit: 8, flags: 18, lower: 20, upper: 22, end: 24 } as const
export const PAGE_FLAGS = { branch: 1, leaf: 2, meta: 8 } as const
/** The offsets in a meta page. `freeList` and `catalog` describe trees, and the first begins with the page size. */
export const META = { magic: 24, version: 28, freeList: 48, catalog: 96, lastPage: 144, commit: 152, end: 160 } as const

export interface Meta {
  readonly pageBytes: number
  /** Describes the tree that lists the tables. */
  readonly catalog: Buffer
  readonly commit: bigint
}

/** Returns the current meta page, or a phrase that completes the sentence "The data file ...". */
export function currentMeta(descriptor: number): Meta | string {
  const first = metaAt(descriptor, 0)
  const second = first && metaAt(descriptor, first.pageBytes)
  const { size } = fstatSync(descriptor)
  if (size < META_PAGES * (first?.pageBytes ?? PAGE_SIZES[0])) return `is truncated: it has only ${size} bytes`
  if (first === null) return 'is not a Decree file, or its header is corrupt'
  const distance = first.commit - (second?.commit ?? 0n)
  const areSuccessive = (distance === 1n || distance === -1n) && first.commit % 2n === 0n
  if (second?.pageBytes !== first.pageBytes || !(areSuccessive || first.commit + second.commit === 0n))
    return 'is damaged: its first pages are inconsistent'
  return distance > 0n ? first : second
}

function metaAt(descriptor: number, position: number): Meta | null {
  const bytes = read(descriptor, position, META.end)
  if (bytes?.readUInt32LE(META.magic) !== MAGIC || bytes.readUInt32LE(META.version) !== VERSION) return null
  const pageBytes = PAGE_SIZES.find((size) => size === bytes.readUInt32LE(META.freeList))
  if (pageBytes === undefined) return null
  return { pageBytes, catalog: bytes.subarray(META.catalog, META.lastPage), commit: bytes.readBigUInt64LE(META.commit) }
}

/** Reads exactly `length` bytes. Returns null if the file is too short, or if a sector is unreadable. */
export function read(descriptor: number, position: number, length: number): Buffer | null {
  const bytes = Buffer.allocUnsafe(length)
  try {
    // A read stops short before a bad sector, and only the next read reports the error.
    for (let done = 0; done < length; ) {
      const count = readSync(descriptor, bytes, done, length - done, position + done)
      if (count === 0) return null
      done += count
    }
    return bytes
  } catch (thrown) {
    if (isBadSector(thrown)) return null
    throw thrown
  }
}
