import { fstatSync, readSync } from 'node:fs'
import { isBadSector } from '../../errors.ts'

// Validates the two meta pages at the start of an lmdb file. lmdb does not validate them itself, so a damaged meta page
// can make it crash or read pages that do not exist.
//
// lmdb alternates between the two pages when it commits. The page with the higher commit number is current.

/**
 * The page size of new data files. An existing file keeps its page size until it is copied.
 *
 * lmdb would use the machine's page size, but often fails to split larger pages. With this size and `paddedKey`, a
 * split cannot fail. See "Page splits" in docs/internals/formats.md.
 */
export const PAGE_BYTES = 4096

/** Releases up to 0.3.0 created files with the machine's page size. */
const PAGE_SIZES = [4096, 8192, 16_384, 32_768, 65_536] as const
const SAMPLED_PAGES = 1024

/** lmdb maps this much of the file at most. A much larger mapping would not fit into the address space. */
const MAP_BYTES_MAX = 2n ** 44n

/** Flags in the header of a page. */
export const BRANCH = 1
export const LEAF = 2
const META = 8

const MAGIC = 0xbeefc0de
const VERSION = 2

/** The root page number that denotes an empty tree. */
const NO_PAGE = 2n ** 64n - 1n
/** Number of meta pages at the start of the file. */
export const META_PAGES = 2

/**
 * Returns null if lmdb can safely open the data file. Otherwise, returns a phrase such as "is truncated", which
 * completes the sentence "The data file ...". An empty file is valid, because a process may be killed before its first
 * write.
 */
export function checkMetaPages(descriptor: number): string | null {
  const { size } = fstatSync(descriptor)
  if (size === 0) return null
  const first = metaAt(descriptor, 0)
  if (size < META_PAGES * PAGE_SIZES[0]) return `is truncated: it has only ${size} bytes`
  if (first === null) return UNREADABLE
  if (first.mark !== MAGIC) return 'is not a Decree file, or its header is corrupt'
  if (first.version !== VERSION) {
    return `is in version ${first.version} of lmdb's format; this node reads version ${VERSION}`
  }
  const { pageBytes } = first
  if (!PAGE_SIZES.some((size) => size === pageBytes)) return DAMAGED
  const second = metaAt(descriptor, pageBytes)
  if (size < META_PAGES * pageBytes) return `is truncated: it has only ${size} bytes`
  if (second === null) return UNREADABLE
  if (!areConsistent(first, second)) return DAMAGED
  const newest = first.commit > second.commit ? first : second
  // `checkStructure` checks the last page more closely. The stored size of the mapping is irrelevant, because the lmdb
  // package always overrides it.
  if ((newest.lastPage + 1n) * BigInt(pageBytes) > MAP_BYTES_MAX) return DAMAGED
  for (const root of newest.roots) {
    if (root === NO_PAGE) continue
    if (root < META_PAGES || root > newest.lastPage) return DAMAGED
    // The file can be rewritten without the free-page list, but not without the table catalog.
    if (root !== newest.roots[1]) continue
    const header = read(descriptor, Number(root) * pageBytes, HEADER_BYTES)
    if ((Number(root) + 1) * pageBytes > size)
      return `is truncated: it has only ${size} bytes, and page ${root} is missing`
    if (header === null) return UNREADABLE
    if (header.readBigUInt64LE(0) !== root || (header.readUInt16LE(FLAGS_OFFSET) & (BRANCH | LEAF)) === 0)
      return DAMAGED
  }
  return null
}

/** Returns the bytes of both meta pages that lmdb uses. An unreadable page is omitted. */
export function readHeader(descriptor: number, pageBytes: number): Buffer {
  return Buffer.concat([0, pageBytes].flatMap((at) => read(descriptor, at, HEADER_BYTES + META_BYTES) ?? []))
}

/** Returns the current meta page, or the other one if only that page is recognizable. */
export function newestMeta(descriptor: number, pageBytes: number): Meta | null {
  const recognize = (meta: Meta | null) => (meta?.mark === MAGIC && meta.pageBytes === pageBytes ? meta : null)
  const first = recognize(metaAt(descriptor, 0))
  const second = recognize(metaAt(descriptor, pageBytes))
  return second === null || (first !== null && first.commit > second.commit) ? first : second
}

/** Returns the file's page size, even if its meta pages are damaged. */
export function pageBytesOf(descriptor: number): number {
  const stated = PAGE_SIZES.find((size) => [0, size].every((at) => metaAt(descriptor, at)?.pageBytes === size))
  if (stated !== undefined) return stated
  // Most pages start with their own number. Choose the size for which this is true most often.
  const numbers = Array.from({ length: SAMPLED_PAGES }, (_, number) => number)
  const countMatches = (size: number): number =>
    numbers.filter((number) => read(descriptor, number * size, 8)?.readBigUInt64LE() === BigInt(number)).length
  return PAGE_SIZES.reduce((best, size) => (countMatches(size) > countMatches(best) ? size : best))
}

const UNREADABLE = 'is damaged: the disk cannot read its header'
const DAMAGED = 'is damaged: its first pages are inconsistent'

/**
 * Whether the two meta pages are consistent. They must come from successive commits, and agree on the fields that
 * commits never change.
 */
function areConsistent(first: Meta, second: Meta): boolean {
  const isNew = first.commit === 0n && second.commit === 0n
  const distance = first.commit - second.commit
  return (
    [first, second].every(
      ({ pageFlags, mark, version }) => pageFlags === META && mark === MAGIC && version === VERSION,
    ) &&
    first.pageBytes === second.pageBytes &&
    first.treeFlags === second.treeFlags &&
    (isNew || ((distance === 1n || distance === -1n) && first.commit % 2n === 0n))
  )
}

export const HEADER_BYTES = 24
export const FLAGS_OFFSET = 18
const META_BYTES = 144

export type Meta = NonNullable<ReturnType<typeof metaAt>>

/** Parses the meta page at `position`. Returns null if the page is truncated or unreadable. */
export function metaAt(descriptor: number, position: number) {
  const bytes = read(descriptor, position, HEADER_BYTES + META_BYTES)
  if (bytes === null) return null
  return {
    pageFlags: bytes.readUInt16LE(FLAGS_OFFSET),
    mark: bytes.readUInt32LE(24),
    version: bytes.readUInt32LE(28),
    pageBytes: bytes.readUInt32LE(48),
    /** Flags of lmdb's free-page list. They never change. */
    treeFlags: bytes.readUInt16LE(52),
    /** Root page numbers of the free-page list and the table catalog. */
    roots: [bytes.readBigUInt64LE(88), bytes.readBigUInt64LE(136)],
    /** The records that describe those two trees. */
    freeList: bytes.subarray(48, 96),
    catalog: bytes.subarray(96, 144),
    lastPage: bytes.readBigUInt64LE(144),
    commit: bytes.readBigUInt64LE(152),
  }
}

/**
 * Reads exactly `length` bytes at `position`. Returns null if the file is too short, or if a sector is unreadable. In
 * the second case, also calls `onBadSector`.
 */
export function read(
  descriptor: number,
  position: number,
  length: number,
  onBadSector?: () => void,
  bytes: Buffer = Buffer.allocUnsafe(length),
): Buffer | null {
  try {
    // A read stops short before a bad sector, and only the next read reports the error.
    for (let done = 0; done < length; ) {
      const count = readSync(descriptor, bytes, done, length - done, position + done)
      if (count === 0) return null
      done += count
    }
    return bytes
  } catch (thrown) {
    if (!isBadSector(thrown)) throw thrown
    onBadSector?.()
    return null
  }
}
